// Gives random inputs to the step function of a classic group. After each input the group is consistent, every request
// is answered exactly once, and generations only increase. Further tests cover cases that random inputs rarely reach.
import * as fc from 'fast-check'
import { test } from 'tap'
import { partitionFor } from '../../../broker/coordination/placement.ts'
import { type ClassicGroup, createGroup, earliestDeadline, groupFrom } from '../../../broker/groups/classic/group.ts'
import { step } from '../../../broker/groups/classic/step.ts'
import type { Effect, Input, JoinResponse } from '../../../broker/groups/classic/step-context.ts'
import { subscribedTopicsOf } from '../../../broker/groups/classic/subscription.ts'
import { Deadlines } from '../../../broker/groups/state/deadlines.ts'
import { HISTORY_MAX } from '../../../broker/groups/state/history.ts'
import { shows } from '../../harness/shows.ts'

const SETTINGS = { initialRebalanceDelayMs: 3_000, maxSize: 4 }
const CLIENTS = 6

/** Returns the invariants of a group that are violated now. */
function inconsistencies(group: ClassicGroup): string[] {
  const wrong: string[] = []
  const hold = (what: string, is: boolean): void => {
    if (!is) wrong.push(what)
  }
  const members = [...group.members.values()]
  hold('joinedCount', group.joinedCount === members.filter(each => each.join !== null).length)
  hold('leader', group.leaderId === null ? members.length === 0 : group.members.has(group.leaderId))
  hold('instances', members.filter(each => each.groupInstanceId !== null).length === group.instances.size)
  for (const [instance, memberId] of group.instances) {
    hold(`instance ${instance}`, group.members.get(memberId)?.groupInstanceId === instance)
  }
  for (const name of new Set(members.flatMap(each => each.protocols.map(one => one.name)))) {
    const supporting = members.filter(each => each.protocols.some(one => one.name === name)).length
    hold(`support of ${name}`, group.supportCounts.get(name) === supporting)
  }
  for (const memberId of group.pendingJoins.keys())
    hold('a pending member id is not a member yet', !group.members.has(memberId))
  for (const memberId of group.pendingSyncs) hold('a pending sync belongs to a member', group.members.has(memberId))
  hold('empty', group.state !== 'Empty' || members.length === 0)
  hold(
    'no sync is parked outside of CompletingRebalance',
    group.state === 'CompletingRebalance' || members.every(each => each.sync === null)
  )
  hold(
    'no join is parked in CompletingRebalance',
    group.state !== 'CompletingRebalance' || members.every(each => each.join === null)
  )
  hold('protocol', group.state === 'Empty' || group.state === 'PreparingRebalance' || group.protocolName !== null)
  hold('the wait for joins has a deadline', group.state !== 'PreparingRebalance' || group.joinDeadlineMs < Infinity)
  hold('the next check is not after the earliest deadline', group.checkAtMs <= earliestDeadline(group))
  hold('history', group.history.length <= HISTORY_MAX)
  return wrong
}

const action = fc.record({
  kind: fc.constantFrom(
    'join',
    'join',
    'join',
    'sync',
    'sync',
    'heartbeat',
    'leave',
    'tick',
    'tick',
    'stored',
    'store-failed',
    'offsets',
    'seek',
    'forget'
  ),
  client: fc.nat(CLIENTS - 1),
  ms: fc.constantFrom(1, 500, 3_000, 10_000, 60_000),
  protocols: fc.constantFrom(['range'], ['range', 'sticky'], ['sticky', 'range'], ['sticky']),
  version: fc.constantFrom(3, 9)
})

class Walk {
  readonly group = createGroup('g', 0)
  readonly #ids: string[] = Array(CLIENTS).fill('')
  readonly #asked = new Set<number>()
  readonly #tickets: number[] = []
  readonly wrong: string[] = []
  #clientOf = new Map<number, number>()
  #nowMs = 0
  #tokens = 0
  #newIds = 0
  #generation = 0

  take({ kind, client, ms, protocols, version }: typeof action extends fc.Arbitrary<infer A> ? A : never): void {
    const memberId = this.#ids[client] ?? ''
    const groupInstanceId = client < 2 ? `i${client}` : null
    const token = ++this.#tokens
    const who = { groupId: 'g', memberId, groupInstanceId, generationId: this.group.generationId }
    switch (kind) {
      case 'join': {
        const request = {
          ...who,
          sessionTimeoutMs: 10_000,
          rebalanceTimeoutMs: 30_000,
          protocolType: 'consumer',
          protocols: protocols.map(name => ({ name, metadata: Buffer.from([0, 0, 0, 0, 0, 0]) })),
          reason: null
        }
        const newMemberId = `m${++this.#newIds}`
        this.#ask(client, token, {
          kind,
          token,
          request,
          client: { clientId: 'c', clientHost: '/h', apiVersion: version },
          newMemberId
        })
        return
      }
      case 'sync': {
        const assignments = [...this.group.members.keys()].map(each => ({
          memberId: each,
          assignment: Buffer.from(each)
        }))
        this.#ask(client, token, {
          kind,
          token,
          request: { ...who, protocolType: null, protocolName: null, assignments }
        })
        return
      }
      case 'heartbeat':
        this.#ask(client, token, { kind, token, request: who })
        return
      case 'leave':
        this.#ask(client, token, { kind, token, members: [{ memberId, groupInstanceId, reason: null }] })
        return
      case 'stored':
      case 'store-failed': {
        const ticket = this.#tickets.shift()
        if (ticket === undefined) return
        this.#step(kind === 'stored' ? { kind, ticket } : { kind: 'store-failed', ticket, errorCode: 16 })
        return
      }
      case 'tick':
        this.#nowMs += ms
        this.#step({ kind: 'ticked' })
        return
      case 'seek':
        // A seek request for an empty group never reaches the step function, because the coordinator refuses it
        // earlier.
        if (this.group.state !== 'Empty') this.#ask(client, token, { kind, token, offsets: [] })
        return
      case 'offsets':
        this.#step({ kind: 'committed-offsets', memberId })
        return
      default:
        this.#ids[client] = ''
    }
  }

  /** Ends the run. Clients send nothing more, and everything that was written is stored. The group must then answer all
   *  open requests, at the latest when its timeouts expire. */
  end(): void {
    for (let i = 0; i < 60 && this.#asked.size > 0; i++) {
      for (const ticket of this.#tickets.splice(0)) this.#step({ kind: 'stored', ticket })
      this.#nowMs += 10_000
      this.#step({ kind: 'ticked' })
    }
    if (this.#asked.size > 0) this.wrong.push(`${this.#asked.size} requests were never answered`)
  }

  resign(): void {
    this.#step({ kind: 'resigned', errorCode: 16 })
    if (this.#asked.size > 0) this.wrong.push(`${this.#asked.size} requests were not answered at the end`)
  }

  #ask(client: number, token: number, input: Input): void {
    this.#asked.add(token)
    this.#clientOf.set(token, client)
    this.#step(input)
  }

  #step(input: Input): void {
    const effects = step(this.group, input, { wallMs: this.#nowMs, monotonicMs: this.#nowMs }, SETTINGS)
    for (const effect of effects) this.#perform(effect)
    if (this.group.generationId < this.#generation) this.wrong.push('the generation went back')
    this.#generation = this.group.generationId
    if (input.kind !== 'resigned') this.wrong.push(...inconsistencies(this.group).map(each => `${input.kind}: ${each}`))
  }

  #perform(effect: Effect): void {
    if (effect.kind === 'store') this.#tickets.push(effect.ticket)
    if (effect.kind !== 'response') return
    if (!this.#asked.delete(effect.token)) this.wrong.push('answered twice')
    const client = this.#clientOf.get(effect.token) ?? 0
    const { errorCode, memberId } = effect.response as JoinResponse
    if (memberId && (errorCode === 0 || errorCode === 79)) this.#ids[client] = memberId
    if (errorCode === 25 || errorCode === 82) this.#ids[client] = ''
  }
}

test('after random inputs a group is consistent, and every request has been answered exactly once', async t => {
  await fc.assert(
    fc.property(fc.array(action, { minLength: 5, maxLength: 80, size: 'max' }), fc.boolean(), (actions, resigns) => {
      const walk = new Walk()
      for (const each of actions) walk.take(each)
      if (resigns) walk.resign()
      else walk.end()
      if (walk.wrong.length > 0) throw new Error(walk.wrong.join('; '))
    }),
    { numRuns: Number(process.env.RUNS ?? 1_500) }
  )
  t.pass('all steps are consistent')
})

test('a group is restored from its stored record', async t => {
  const member = {
    memberId: 'm',
    groupInstanceId: 'i',
    clientId: 'c',
    clientHost: '/h',
    rebalanceTimeout: -1,
    sessionTimeout: 10_000,
    subscription: Buffer.from([0, 0, 0, 0, 0, 1, 0, 1, 116]),
    assignment: Buffer.from('a')
  }
  const stored = {
    protocolType: 'consumer',
    generation: 7,
    protocol: 'range',
    leader: 'm',
    currentStateTimestamp: 5,
    members: [member]
  }
  const group = groupFrom('g', stored)
  t.strictSame(inconsistencies(group), [])
  shows(t, group, { state: 'Stable', generationId: 7, protocolName: 'range', leaderId: 'm', stateTimestampMs: 5 })
  t.equal(
    group.members.get('m')?.rebalanceTimeoutMs,
    10_000,
    'a record without a rebalance timeout: the session timeout applies'
  )
  t.strictSame([...(group.subscribedTopics ?? [])], ['t'])
  const empty = groupFrom('g', { ...stored, protocol: null, leader: null, members: [] })
  shows(t, empty, { state: 'Empty', protocolType: 'consumer', leaderId: null })
})

test('if a subscription cannot be decoded, its topics count as unknown, and no error is thrown', async t => {
  t.strictSame(
    subscribedTopicsOf(Buffer.from([0, 3, 0, 0, 0, 1, 0, 1, 116, 9, 9])),
    ['t'],
    'the topics of a later version are read'
  )
  for (const bytes of [
    [],
    [0, 0, 0, 0, 0],
    [255, 255, 0, 0, 0, 0],
    [0, 0, 127, 255, 255, 255],
    [0, 0, 0, 0, 0, 1, 0, 9, 116],
    [0, 0, 0, 0, 0, 1, 255, 255]
  ]) {
    t.equal(subscribedTopicsOf(Buffer.from(bytes)), null)
  }
})

test('group ids map to the same partitions as in Java', async t => {
  // The values come from Kafka's own client: a group id, its partition if there are 50 partitions, and its partition if
  // there are 3.
  const known: [string, number, number][] = [
    ['', 0, 0],
    ['a', 47, 1],
    ['my-group', 12, 0],
    ['orders', 31, 0],
    ['polygenelubricants', 0, 0],
    ['žluť', 34, 1],
    ['馬🐴', 29, 1],
    ['app-333', 7, 0]
  ]
  for (const [id, of50, of3] of known) t.strictSame([partitionFor(id, 50), partitionFor(id, 3)], [of50, of3], id)
})

test('group deadlines expire in order, and a rescheduled deadline expires only once', async t => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(9), fc.oneof(fc.nat(100), fc.constant(Infinity))), { maxLength: 300, size: 'max' }),
      moves => {
        const deadlines = new Deadlines<number>()
        const model = new Map<number, number>()
        for (const [of, atMs] of moves) {
          deadlines.set(of, atMs)
          if (atMs === Infinity) model.delete(of)
          else model.set(of, atMs)
        }
        for (let nowMs = 0; nowMs <= 100; nowMs += 10) {
          const due = deadlines.takeDue(nowMs)
          const expected = [...model].filter(([, atMs]) => atMs <= nowMs).map(([of]) => of)
          for (const of of expected) model.delete(of)
          if (String(due.sort()) !== String(expected.sort())) throw new Error(`at ${nowMs}: ${due}, not ${expected}`)
        }
      }
    )
  )
  t.pass('the same order as the model')
})
