// Runs a story, a text file with commands. Each line without indentation is a command, and the indented lines below it
// are the expected result. Actors are clients. Member ids are shown as name#n, in the order in which they were
// assigned. UPDATE=1 writes the actual results into the file. Review the results before you commit.
import { readFileSync, writeFileSync } from 'node:fs'
import type { JoinResponse, SyncResponse } from '../../../broker/groups/classic/step-context.ts'
import type { CommitRequest } from '../../../broker/groups/state/offset-requests.ts'
import { errorName } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { WALL_AT_START } from '../../harness/clock.ts'
import { TestCoordinator } from './world.ts'

interface Actor {
  readonly name: string
  memberId: string
  generationId: number
  instance: string | null
  group: string
}

type Options = ReadonlyMap<string, string>

/** Returns the text of the file, and the same text with the actual results. */
export async function runStory(file: string): Promise<{ expected: string; actual: string }> {
  const expected = readFileSync(file, 'utf8')
  const actual = await tell(expected)
  if (process.env.UPDATE && actual !== expected) writeFileSync(file, actual)
  return { expected: process.env.UPDATE ? actual : expected, actual }
}

async function tell(text: string): Promise<string> {
  const out: string[] = []
  let teller = new Teller()
  for (const line of text.split('\n')) {
    if (line.startsWith('  ')) continue
    out.push(line)
    if (line.startsWith('## ')) teller = new Teller()
    if (line === '' || line.startsWith('#')) continue
    for (const each of await teller.run(line)) out.push(`  ${each}`)
  }
  return out.join('\n')
}

class Teller {
  readonly #world = new TestCoordinator()
  readonly #actors = new Map<string, Actor>()
  #said: string[] = []
  #isStarted = false
  #linesSeen = 0

  /** Runs the commands in a line. Commands separated by `; ` arrive in the same turn of the event loop. */
  async run(line: string): Promise<string[]> {
    for (const one of line.split('; ')) {
      const [command = '', ...words] = one.split(' ')
      const plain = words.filter(word => !word.includes('=') || /^\w+:\d/.test(word))
      const options = new Map(words.filter(word => !plain.includes(word)).map(word => split(word, '=')))
      if (!this.#isStarted && command !== 'settings') {
        this.#isStarted = true
        await this.#world.start()
      }
      await this.#do(command, plain, options)
    }
    await this.#world.clock.settle()
    return this.#said.splice(0)
  }

  async #do(command: string, words: readonly string[], options: Options): Promise<void> {
    const { clock, logs, settings, coordinator } = this.#world
    const [log] = logs
    if (!log) return
    switch (command) {
      case 'settings':
        for (const [key, value] of options) Object.assign(settings, { [key]: Number(value) })
        return
      case 'join':
        this.#join(this.#actor(words[0]), options)
        return
      case 'sync':
        this.#sync(this.#actor(words[0]), options)
        return
      case 'heartbeat':
        this.#heartbeat(this.#actor(words[0]), options)
        return
      case 'leave':
        this.#leave(
          words.map(word => this.#actor(word)),
          options
        )
        return
      case 'commit':
        this.#commit(words, options)
        return
      case 'fetch':
        this.#fetch(words, options)
        return
      case 'delete-offsets':
        this.#deleteOffsets(words)
        return
      case 'wait':
        await clock.advance(durationOf(words[0]))
        return
      case 'stall':
        clock.stall(durationOf(words[0]))
        return
      case 'alive':
        await this.#alive(
          durationOf(words[0]),
          words.slice(1).map(word => this.#actor(word))
        )
        return
      case 'hold':
        log.isHeld = true
        return
      case 'release':
        log.isHeld = false
        log.commit()
        return
      case 'fail':
        log.failAppends = words[0] === 'no' ? null : new MoldauError('ERR_NO_SPACE', 'the disk is full')
        return
      case 'restart':
        await this.#world.restart(words[0] === 'crash' ? 'crash' : 'clean')
        return
      case 'forget':
        await Promise.race([
          coordinator.forgetTopics(words.map(name => ({ name, topicId: options.get('topic-id') ?? 'deleted' }))),
          clock.settle()
        ])
        return
      case 'new':
        this.#actors.delete(words[0] ?? '')
        return
      default:
        this.#show(command, words, options)
    }
  }

  #show(command: string, words: readonly string[], options: Options): void {
    const { coordinator } = this.#world
    const group = words[0] ?? 'g'
    switch (command) {
      case 'describe': {
        const [it] = coordinator.describeGroups([group], Number(options.get('version') ?? 5))
        if (!it) return
        this.#say(
          `${it.groupState || '-'} ${codeOf(it.errorCode)} type=${it.protocolType} protocol=${it.protocolData}${it.errorMessage ? ` "${it.errorMessage}"` : ''}`
        )
        for (const each of it.members)
          this.#say(
            `${this.#id(each.memberId)} ${each.groupInstanceId ?? '-'} ${each.clientId}@${each.clientHost} assignment=${each.memberAssignment}`
          )
        return
      }
      case 'list': {
        const lists = (key: string): string[] => options.get(key)?.split(',') ?? []
        const { errorCode, groups } = coordinator.listGroups({
          statesFilter: lists('states'),
          typesFilter: lists('types')
        })
        this.#say(
          `${codeOf(errorCode)} ${groups.map(each => `${each.groupId}(${each.groupState},${each.protocolType})`).join(' ')}`
        )
        return
      }
      case 'delete':
        void coordinator.deleteGroups(words).then(results => {
          for (const { groupId, errorCode } of results) this.#say(`${groupId} ${codeOf(errorCode)}`)
        })
        return
      case 'history':
        for (const { atMs, generationId, from, to, reason } of coordinator.historyOf(group)) {
          this.#say(`${atMs - WALL_AT_START}ms generation ${generationId} ${from} -> ${to}: ${this.#ids(reason)}`)
        }
        return
      case 'log':
        for (const { data, message } of this.#world.lines.slice(this.#linesSeen))
          this.#say(this.#ids(`${message} ${JSON.stringify(data)}`))
        this.#linesSeen = this.#world.lines.length
        return
      default:
        throw new Error(`no such command: ${command}`)
    }
  }

  #join(actor: Actor, options: Options): void {
    actor.instance = options.get('instance') ?? actor.instance
    actor.group = options.get('group') ?? actor.group
    const version = Number(options.get('version') ?? 9)
    const request = {
      groupId: actor.group,
      sessionTimeoutMs: Number(options.get('session') ?? 10_000),
      rebalanceTimeoutMs: Number(options.get('rebalance') ?? 60_000),
      memberId: options.get('member') ?? actor.memberId,
      groupInstanceId: actor.instance,
      protocolType: options.get('type') ?? 'consumer',
      protocols: (options.get('protocols') ?? 'range/t').split(',').map(protocolOf),
      reason: options.get('reason') ?? null
    }
    const client = { clientId: actor.name, clientHost: '/1.2.3.4', apiVersion: version }
    this.#answer(actor, 'joined', this.#world.coordinator.joinGroup(request, client), (response: JoinResponse) => {
      if (response.errorCode === 0 || response.errorCode === 79) actor.memberId = response.memberId
      if (response.errorCode === 0) actor.generationId = response.generationId
      if (response.errorCode !== 0) return `member=${this.#id(response.memberId)}`
      const members = response.members.map(each => this.#id(each.memberId)).join(' ')
      const skips = response.skipAssignment ? ' skip-assignment' : ''
      return `generation=${response.generationId} protocol=${response.protocolName} leader=${this.#id(response.leader)} member=${this.#id(response.memberId)} members=[${members}]${skips}`
    })
  }

  #sync(actor: Actor, options: Options): void {
    const assignments = (options.get('assign')?.split(',') ?? []).map(each => {
      const [name, what] = split(each, '/')
      return { memberId: this.#actor(name).memberId, assignment: Buffer.from(what) }
    })
    const request = {
      groupId: actor.group,
      generationId: Number(options.get('generation') ?? actor.generationId),
      memberId: options.get('member') ?? actor.memberId,
      groupInstanceId: actor.instance,
      protocolType: options.get('type') ?? null,
      protocolName: options.get('protocol') ?? null,
      assignments
    }
    this.#answer(actor, 'synced', this.#world.coordinator.syncGroup(request), (response: SyncResponse) =>
      response.errorCode === 0 ? `protocol=${response.protocolName} assignment=${response.assignment}` : ''
    )
  }

  #heartbeat(actor: Actor, options: Options): void {
    const request = {
      groupId: actor.group,
      generationId: Number(options.get('generation') ?? actor.generationId),
      memberId: options.get('member') ?? actor.memberId,
      groupInstanceId: actor.instance
    }
    this.#answer(actor, 'heartbeat', this.#world.coordinator.heartbeat(request), () => '')
  }

  #leave(actors: readonly Actor[], options: Options): void {
    const members = actors.map(({ memberId, instance }) => ({
      memberId: options.get('by') === 'instance' ? '' : memberId,
      groupInstanceId: instance,
      reason: options.get('reason') ?? null
    }))
    const [first] = actors
    if (!first) return
    this.#answer(first, 'left', this.#world.coordinator.leaveGroup(first.group, members), response =>
      response.members.map((each, i) => `${actors[i]?.name}:${codeOf(each.errorCode)}`).join(' ')
    )
  }

  /** `commit A t:0=5 t:1=6` commits as member A, and `commit - t:0=5 group=g` commits without a member. */
  #commit(words: readonly string[], options: Options): void {
    const [name = '-', ...offsets] = words
    const actor = name === '-' ? null : this.#actor(name)
    const byTopic = byTopicOf(offsets)
    const request: CommitRequest = {
      groupId: options.get('group') ?? actor?.group ?? 'g',
      generationIdOrMemberEpoch: Number(options.get('generation') ?? actor?.generationId ?? -1),
      memberId: options.get('member') ?? actor?.memberId ?? '',
      groupInstanceId: actor?.instance ?? null,
      retentionTimeMs: Number(options.get('retention') ?? -1),
      removeMembers: options.has('seek'),
      topics: [...byTopic].map(([topic, partitions]) => ({
        name: topic,
        topicId: options.get('topic-id') ?? ZERO_UUID,
        partitions: partitions.map(({ partition, offset }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedLeaderEpoch: 3,
          committedMetadata: options.has('note') ? 'x'.repeat(Number(options.get('note'))) : null
        }))
      }))
    }
    const response = this.#world.coordinator.commitOffsets(request, Number(options.get('version') ?? 9))
    void response.then(({ errorCode, response: topics }) => {
      const codes = (topics ?? []).flatMap(({ name: topic, partitions }) =>
        partitions.map(each => `${topic}:${each.partitionIndex} ${codeOf(each.errorCode)}`)
      )
      this.#say(`${name} committed ${topics ? codes.join(' ') : codeOf(errorCode)}`)
    })
  }

  #fetch(words: readonly string[], options: Options): void {
    const [groupId = 'g', ...names] = words
    const asked = byTopicOf(names)
    const topicId = options.get('topic-id') ?? ZERO_UUID
    const topics = [...asked].map(([name, each]) => ({
      name,
      topicId,
      partitionIndexes: each.map(one => one.partition)
    }))
    const request = { groupId, topics: names.length > 0 ? topics : null, requireStable: options.has('stable') }
    void this.#world.coordinator.fetchOffsets(request).then(({ errorCode, response }) => {
      const found = (response ?? []).flatMap(({ name, partitions }) =>
        partitions.map(
          each =>
            `${name}:${each.partitionIndex}=${each.errorCode === 0 ? each.committedOffset : codeOf(each.errorCode)}`
        )
      )
      this.#say(`${codeOf(errorCode)} ${found.join(' ')}`)
    })
  }

  #deleteOffsets(words: readonly string[]): void {
    const [groupId = 'g', ...names] = words
    const asked = byTopicOf(names)
    const topics = [...asked].map(([name, each]) => ({
      name,
      partitions: each.map(one => ({ partitionIndex: one.partition }))
    }))
    void this.#world.coordinator.deleteOffsets({ groupId, topics }).then(({ errorCode, response }) => {
      const codes = (response?.topics ?? []).flatMap(({ name, partitions }) =>
        partitions.map(each => `${name}:${each.partitionIndex} ${codeOf(each.errorCode)}`)
      )
      this.#say(`${codeOf(response?.errorCode ?? errorCode)} ${codes.join(' ')}`)
    })
  }

  /** Advances the clock. In the meantime, these members send a heartbeat every 3 s. */
  async #alive(forMs: number, actors: readonly Actor[]): Promise<void> {
    for (let passed = 0; passed < forMs; passed += 3_000) {
      for (const { group, generationId, memberId, instance } of actors) {
        void this.#world.coordinator.heartbeat({ groupId: group, generationId, memberId, groupInstanceId: instance })
      }
      await this.#world.clock.advance(Math.min(3_000, forMs - passed))
    }
  }

  #answer<T extends { errorCode: number }>(
    actor: Actor,
    what: string,
    response: T | Promise<T>,
    tell: (response: T) => string
  ): void {
    void Promise.resolve(response).then(it => {
      const said = tell(it)
      this.#say(`${actor.name} ${what} ${codeOf(it.errorCode)} ${said}`)
    })
  }

  #actor(name = 'A'): Actor {
    const known = this.#actors.get(name)
    if (known) return known
    const actor = { name, memberId: '', generationId: -1, instance: null, group: 'g' }
    this.#actors.set(name, actor)
    return actor
  }

  #say(text: string): void {
    this.#said.push(text.trimEnd())
  }

  #id(memberId: string): string {
    return this.#ids(memberId) || '-'
  }

  #ids(text: string): string {
    return text.replace(
      /-([0-9a-f]{8})-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g,
      (_, hex: string) => `#${Number.parseInt(hex, 16)}`
    )
  }
}

/** Parses name/topic+topic, a protocol of a consumer. `!` instead of the topics means invalid metadata. */
function protocolOf(text: string): { name: string; metadata: Buffer } {
  const [name, topics] = split(text, '/')
  if (topics === '!') return { name, metadata: Buffer.from([0]) }
  const names = topics.split('+').filter(each => each !== '')
  const parts = [Buffer.from([0, 0, 0, 0, 0, names.length])]
  for (const each of names) parts.push(Buffer.from([0, each.length]), Buffer.from(each))
  return { name, metadata: Buffer.concat([...parts, Buffer.from([255, 255, 255, 255])]) }
}

function byTopicOf(words: readonly string[]): Map<string, ReturnType<typeof parseOffset>[]> {
  const byTopic = new Map<string, ReturnType<typeof parseOffset>[]>()
  for (const each of words.map(parseOffset)) byTopic.set(each.topic, [...(byTopic.get(each.topic) ?? []), each])
  return byTopic
}

function parseOffset(text: string): { topic: string; partition: number; offset: number } {
  const [at, offset] = split(text, '=')
  const [topic, partition] = split(at, ':')
  return { topic, partition: Number(partition || 0), offset: Number(offset || 0) }
}

function durationOf(text = '0'): number {
  const [, number, unit] = /^([\d.]+)(ms|s|m|h|d)$/.exec(text) ?? []
  const factor = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }[unit ?? 'ms'] ?? 1
  return Number(number) * factor
}

function codeOf(errorCode: number): string {
  return errorCode === 0 ? 'ok' : errorName(errorCode)
}

function split(text: string, by: string): [string, string] {
  const at = text.indexOf(by)
  return at === -1 ? [text, ''] : [text.slice(0, at), text.slice(at + by.length)]
}
