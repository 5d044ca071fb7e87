// The members of GroupClients.java as objects, and a producer that keeps them busy.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { kafkaJars, launchJava } from '../../../scripts/kafka/java-program.ts'
import { end, onLines } from '../../../scripts/kafka/process.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { createTopics } from '../frame/cluster-requests.ts'
import { type Checks, type Target, until } from '../frame/suite.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { callOf, noTools } from '../java/tools.ts'

export const PARTITIONS = 6
const LIMIT_MS = 60_000

/** Short intervals, so that the checks do not wait for heartbeats. */
export const groupSettings: Record<string, string> = {
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.consumer.min.heartbeat.interval.ms': '200',
  'group.consumer.heartbeat.interval.ms': '200',
  'group.consumer.assignment.interval.ms': '100',
  'group.share.min.heartbeat.interval.ms': '200',
  'group.share.heartbeat.interval.ms': '200',
  'group.share.assignment.interval.ms': '100'
}

export interface Reader {
  readonly values: string[]
}

export class Member implements Reader {
  readonly values: string[] = []
  /** The event lines that GroupClients.java has printed for this member, without the prefix `EVENT NAME`. */
  readonly events: string[] = []
  readonly owned = new Set<string>()
  readonly name: string

  constructor(name: string) {
    this.name = name
  }

  /** Returns the events that begin with `what`, without that prefix. */
  reported(what: string): string[] {
    return this.events.filter(each => each.startsWith(what)).map(each => each.slice(what.length + 1))
  }
}

/** The environment of one check. Its topic and its group are both called `name`. */
export class Scene {
  readonly target: Target
  readonly tools: Tools
  readonly call: ReturnType<typeof callOf>
  readonly name: string
  /** Exceptions of members, and partitions that had two owners. */
  readonly faults: string[] = []
  /** What the share consumers are about to do with records that have a key, in the order of time. */
  readonly decisions: { key: string; offset: number; isAccepted: boolean }[] = []
  readonly #child: ChildProcess
  readonly #members = new Map<string, Member>()

  constructor(target: Target, tools: Tools, child: ChildProcess, name: string) {
    this.target = target
    this.tools = tools
    this.call = callOf(target, tools)
    this.name = name
    this.#child = child
    onLines(child, line => this.#take(line))
  }

  start(kind: 'consume' | 'copy' | 'work', settings = '', topic: string = this.name): Member {
    const member = new Member(`${this.name}-${this.#members.size}`)
    this.#members.set(member.name, member)
    this.#child.stdin?.write(`${member.name} ${kind} ${topic} group.id=${this.name} ${settings}\n`)
    return member
  }

  /** Stops these members, by default all. */
  async stop(members: Member[] = [...this.#members.values()]): Promise<void> {
    for (const { name } of members) this.#child.stdin?.write(`${name} stop\n`)
    await this.until('the members have stopped', () => members.every(each => each.events.includes('stopped')))
  }

  /** Waits until the condition holds. Fails as soon as `faults` has an entry. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, LIMIT_MS, async () => {
      assert.deepEqual(this.faults, [])
      return (await holds()) || undefined
    })
  }

  /** Waits until each reader has got further records. */
  allRead(...readers: Reader[]): Promise<void> {
    const before = readers.map(each => each.values.length)
    return this.until('each member reads', () => readers.every((each, i) => each.values.length > (before[i] ?? 0)))
  }

  /** Writes different values to all partitions until `work` ends. Returns the values. */
  async underLoad(work: () => Promise<void>): Promise<string[]> {
    const producer = patientKafka(this.target.bootstrap).producer()
    const sent: string[] = []
    let isDone = false
    const produce = async (): Promise<void> => {
      await producer.connect()
      while (!isDone) {
        const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
          partition,
          value: String(sent.length + partition)
        }))
        // When kafkajs repeats a call, it skips the brokers that have responded, even if a failed partition has moved
        // to one of these brokers, and still reports success. So each call has one partition.
        await Promise.all(messages.map(message => producer.send({ topic: this.name, messages: [message] })))
        sent.push(...messages.map(each => each.value))
        await sleep(25)
      }
      await producer.disconnect()
    }
    const worked = work().finally(() => {
      isDone = true
    })
    await Promise.all([produce(), worked])
    return sent
  }

  /** Waits until the readers have received all values. Returns the number of duplicates. */
  async duplicatesOf(sent: readonly string[], readers: readonly Reader[]): Promise<number> {
    const read = (): string[] => readers.flatMap(each => each.values)
    await this.until(`all ${sent.length} records`, () => new Set(read()).size === sent.length)
    return read().length - sent.length
  }

  #take(line: string): void {
    const [, name = '', event = ''] = /^EVENT (\S+) (.*)/.exec(line) ?? []
    const member = this.#members.get(name)
    if (!member) return
    const [what, word = '', offset, type] = event.split(' ')
    member.events.push(event)
    if (what === 'read') member.values.push(word)
    if (what === 'decided') this.decisions.push({ key: word, offset: Number(offset), isAccepted: type === 'ACCEPT' })
    if (what === 'failed') this.faults.push(line)
    if (what === 'revoked') member.owned.delete(word)
    if (what !== 'assigned') return
    if ([...this.#members.values()].some(each => each.owned.has(word))) this.faults.push(`${word} has two owners`)
    member.owned.add(word)
  }
}

/** Checks by their titles. */
export type Plays = Record<string, (scene: Scene) => Promise<void>>

/** Runs the checks one after the other, with all members in one JVM. */
export async function playAll(target: Target, checks: Checks, plays: Plays): Promise<void> {
  const { tools, bootstrap, tag } = target
  if (tools === undefined) return checks.skip('all', noTools)
  const child = launchJava('GroupClients', await kafkaJars(tools), [bootstrap])
  child.stderr?.pipe(process.stderr)
  child.stdout?.setMaxListeners(0)
  for (const [index, [title, play]] of Object.entries(plays).entries()) {
    const scene = new Scene(target, tools, child, `${tag}-${index}`)
    const body = async (): Promise<void> => {
      await createTopics(bootstrap, [scene.name], PARTITIONS)
      await play(scene).finally(() => scene.stop())
    }
    await checks.check(title, body, { limitMs: 3 * LIMIT_MS })
  }
  end(child)
}

/** Kills and restarts each broker. The readers must continue after each restart. */
export async function killEachBroker(scene: Scene, readers: readonly Reader[]): Promise<void> {
  for (const node of scene.target.nodes) {
    await scene.allRead(...readers)
    await node.kill()
    await node.start()
  }
  await scene.allRead(...readers)
}
