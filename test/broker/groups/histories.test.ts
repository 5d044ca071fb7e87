// Simulated clients send random requests to a complete coordinator. Its log delays commits and refuses appends, and the
// coordinator is restarted, cleanly or after a crash. Invariants: no committed offset is lost. No response contains an
// offset whose commit was refused. No member commits after a seek (broker/groups/classic/seek.ts) has removed it. All
// members of a generation get their assignments from the same SyncGroup request of the leader. The number of a stored
// generation is never used again. Every waiting request is answered. Once the faults end, the clients make progress.
import * as fc from 'fast-check'
import { test } from 'tap'
import type { JoinResponse, SyncResponse } from '../../../broker/groups/classic/step-context.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { TestCoordinator } from './world.ts'

const CLIENTS = 5
const STATIC = 2
const PARTITIONS = 3
const NONE = 0
const MEMBER_ID_REQUIRED = 79
/** NOT_COORDINATOR and COORDINATOR_NOT_AVAILABLE. After these errors, it is unknown whether the offset was stored. */
const UNKNOWN_OUTCOMES = new Set([15, 16])

interface Model {
  readonly name: string
  readonly groupInstanceId: string | null
  memberId: string
  generationId: number
  isLeader: boolean
  members: string[]
  isBusy: boolean
  isStable: boolean
  /** The newest offset that any client had committed when this client last sent a JoinGroup request. */
  joinedAt: number
}

/** The offsets that a response may contain for one partition: the last acknowledged one, and each later one whose
 *  commit had an unknown outcome. */
interface Position {
  acked: number
  unknown: number[]
}

const action = fc.record({
  kind: fc.constantFrom(
    'go',
    'go',
    'go',
    'go',
    'heartbeat',
    'leave',
    'rejoin',
    'forget',
    'commit',
    'commit',
    'commit',
    'commit',
    'simple',
    'seek',
    'fetch',
    'fetch',
    'wait',
    'wait',
    'hold',
    'release',
    'release',
    'fail',
    'mend',
    'mend',
    'crash',
    'clean'
  ),
  client: fc.nat(CLIENTS - 1),
  partition: fc.nat(PARTITIONS - 1),
  ms: fc.constantFrom(10, 400, 3_000, 9_000, 40_000)
})
type Action = typeof action extends fc.Arbitrary<infer A> ? A : never

/** Counts events for which the invariants matter. The test fails if one of them never occurs, because the invariants
 *  would not have been tested. */
const seen = { synced: 0, committed: 0, sought: 0, fetched: 0, lost: 0 }

class History {
  readonly world = new TestCoordinator()
  readonly clients: Model[] = Array.from({ length: CLIENTS }, (_, i) => ({
    name: `c${i}`,
    groupInstanceId: i < STATIC ? `i${i}` : null,
    memberId: '',
    generationId: -1,
    isLeader: false,
    members: [],
    isBusy: false,
    isStable: false,
    joinedAt: 0
  }))
  readonly wrong: string[] = []
  readonly #positions: Position[] = Array.from({ length: PARTITIONS }, () => ({ acked: -1, unknown: [] }))
  /** The assignment by generation. It shows which SyncGroup request of the leader the coordinator used. */
  readonly #told = new Map<number, string>()
  #storedGeneration = 0
  /** The newest offset that an acknowledged seek has set. */
  #soughtAt = 0
  #open = 0
  #offsets = 0
  #assignments = 0

  async take({ kind, client, partition, ms }: Action): Promise<void> {
    const { world } = this
    const [log] = world.logs
    const model = this.clients[client]
    if (!log || !model) return
    switch (kind) {
      case 'go':
        for (const each of this.clients) this.#go(each)
        break
      case 'rejoin':
        if (!model.isBusy) this.#join(model)
        break
      case 'heartbeat':
        this.#heartbeat(model)
        break
      case 'leave':
        this.#leave(model)
        break
      case 'commit':
        this.#commit(model, partition)
        break
      case 'simple':
        this.#commit(null, partition)
        break
      case 'seek':
        this.#commit(null, partition, true)
        break
      case 'fetch':
        this.#fetch()
        break
      case 'wait':
        await world.clock.advance(ms)
        break
      case 'hold':
        log.isHeld = true
        break
      case 'release':
        log.isHeld = false
        log.commit()
        break
      case 'fail':
        log.failAppends = new MoldauError('ERR_NO_SPACE', 'the disk is full')
        break
      case 'mend':
        log.failAppends = null
        break
      case 'crash':
      case 'clean':
        await world.restart(kind)
        break
      default:
        // Simulates a new process of the member, which does not know its old member id.
        model.memberId = ''
        model.isStable = false
    }
    await world.clock.settle()
  }

  /** Lets all clients act for some rounds. */
  async goOn(rounds: number): Promise<void> {
    for (let i = 0; i < rounds; i++) {
      for (const each of this.clients) {
        if (each.isStable) this.#heartbeat(each)
        else this.#go(each)
      }
      await this.world.clock.advance(1_000)
    }
  }

  /** Ends the faults. Within two minutes, all live members must be in the same generation, and every request must be
   *  answered. */
  async heal(): Promise<void> {
    const [log] = this.world.logs
    if (!log) return
    log.isHeld = false
    log.failAppends = null
    log.commit()
    await this.goOn(120)
    this.#fetch()
    await this.world.clock.settle()
    const generations = new Set(this.clients.map(each => each.generationId))
    if (generations.size > 1 || this.clients.some(each => !each.isStable)) {
      this.wrong.push(
        `the clients did not get on: ${this.clients.map(each => `${each.generationId}${each.isStable ? '' : '?'}`)}`
      )
    }
  }

  /** Lets time pass while the clients send nothing. */
  async silence(): Promise<void> {
    const [log] = this.world.logs
    if (!log) return
    log.isHeld = false
    log.failAppends = null
    log.commit()
    await this.world.clock.advance(700_000)
    if (this.#open > 0) this.wrong.push(`${this.#open} requests were never answered`)
    const [group] = this.world.coordinator.describeGroups(['g'], 5)
    if (group && group.members.length > 0) this.wrong.push('members outlive their sessions')
  }

  #go(model: Model): void {
    if (model.isBusy || model.isStable) return
    if (model.generationId === -1 || model.memberId === '') this.#join(model)
    else this.#sync(model)
  }

  #join(model: Model): void {
    model.isStable = false
    model.joinedAt = this.#offsets
    const request = {
      groupId: 'g',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 20_000,
      memberId: model.memberId,
      groupInstanceId: model.groupInstanceId,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.from([0, 0, 0, 0, 0, 0]) }],
      reason: null
    }
    const client = { clientId: model.name, clientHost: '/h', apiVersion: 9 }
    this.#await(model, this.world.coordinator.joinGroup(request, client), response => this.#joined(model, response))
  }

  #joined(model: Model, response: JoinResponse): void {
    if (response.errorCode === MEMBER_ID_REQUIRED) {
      model.memberId = response.memberId
      this.#join(model)
      return
    }
    if (response.errorCode !== NONE) {
      this.#lost(model, response.errorCode)
      return
    }
    if (response.generationId < this.#storedGeneration) {
      this.wrong.push(`generation ${response.generationId} after ${this.#storedGeneration} was stored`)
    }
    model.memberId = response.memberId
    model.generationId = response.generationId
    model.isLeader = response.leader === response.memberId && !response.skipAssignment
    model.members = response.members.map(each => each.memberId)
  }

  #sync(model: Model): void {
    const name = `${++this.#assignments}`
    const assignments = model.isLeader
      ? model.members.map(memberId => ({ memberId, assignment: Buffer.from(name) }))
      : []
    const { generationId } = model
    const { memberId, groupInstanceId } = model
    const request = {
      groupId: 'g',
      generationId,
      memberId,
      groupInstanceId,
      protocolType: null,
      protocolName: null,
      assignments
    }
    this.#await(model, this.world.coordinator.syncGroup(request), response =>
      this.#synced(model, generationId, response)
    )
  }

  #synced(model: Model, generationId: number, response: SyncResponse): void {
    if (response.errorCode !== NONE) {
      this.#lost(model, response.errorCode)
      return
    }
    seen.synced++
    const told = `${response.assignment}`
    const before = this.#told.get(generationId)
    if (before !== undefined && before !== told)
      this.wrong.push(`generation ${generationId} has assignments ${before} and ${told}`)
    this.#told.set(generationId, told)
    this.#storedGeneration = Math.max(this.#storedGeneration, generationId)
    model.isStable = true
  }

  #heartbeat(model: Model): void {
    if (!model.isStable) return
    const { memberId, generationId, groupInstanceId } = model
    const response = this.world.coordinator.heartbeat({ groupId: 'g', memberId, generationId, groupInstanceId })
    this.#count(response, ({ errorCode }) => {
      if (errorCode !== NONE && !model.isBusy) this.#lost(model, errorCode)
    })
  }

  #leave(model: Model): void {
    if (model.isBusy || model.memberId === '') return
    const { memberId, groupInstanceId } = model
    this.#count(this.world.coordinator.leaveGroup('g', [{ memberId, groupInstanceId, reason: null }]), () => {})
    this.#lost(model, 25)
  }

  #commit(model: Model | null, partition: number, removeMembers = false): void {
    const position = this.#positions[partition]
    if (!position || (model && !model.isStable)) return
    const offset = ++this.#offsets
    // Until the response arrives, it is unknown whether the offset is stored.
    position.unknown.push(offset)
    const isRemoved = model !== null && model.joinedAt < this.#soughtAt
    const request = {
      groupId: 'g',
      removeMembers,
      generationIdOrMemberEpoch: model?.generationId ?? -1,
      memberId: model?.memberId ?? '',
      groupInstanceId: model?.groupInstanceId ?? null,
      retentionTimeMs: -1,
      topics: [
        {
          name: 't',
          topicId: ZERO_UUID,
          partitions: [
            { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: 0, committedMetadata: null }
          ]
        }
      ]
    }
    this.#count(this.world.coordinator.commitOffsets(request, 9), ({ errorCode, response }) => {
      if (response) seen.committed++
      if (response && removeMembers) {
        seen.sought++
        this.#soughtAt = Math.max(this.#soughtAt, offset)
      }
      if (response && isRemoved) this.wrong.push(`${model.name} committed ${offset} after a seek had removed it`)
      if (response) this.#settled(position, offset)
      else if (!UNKNOWN_OUTCOMES.has(errorCode)) position.unknown = position.unknown.filter(each => each !== offset)
    })
  }

  /** Called when it is certain that this offset was stored. Offsets that were sent earlier cannot be the committed one
   *  any more. */
  #settled(position: Position, offset: number): void {
    if (offset > position.acked) position.acked = offset
    position.unknown = position.unknown.filter(each => each > position.acked)
  }

  #fetch(): void {
    const known = this.#positions.map(({ acked }) => acked)
    const newest = this.#offsets
    this.#count(
      this.world.coordinator.fetchOffsets({ groupId: 'g', topics: null, requireStable: false }),
      ({ response }) => {
        if (!response) return
        seen.fetched++
        const found = new Map(
          response.flatMap(({ partitions }) => partitions).map(each => [each.partitionIndex, each.committedOffset])
        )
        this.#positions.forEach((position, partition) => {
          const offset = found.get(partition) ?? -1
          if (offset < (known[partition] ?? -1))
            this.wrong.push(`partition ${partition}: ${offset} is read, ${known[partition]} was acked`)
          else if (offset > newest) this.wrong.push(`partition ${partition}: ${offset} is from the future`)
          else if (offset !== position.acked && offset > position.acked && !position.unknown.includes(offset)) {
            this.wrong.push(`partition ${partition}: ${offset} is read, which was refused`)
          } else if (offset > position.acked) this.#settled(position, offset)
        })
      }
    )
  }

  #lost(model: Model, errorCode: number): void {
    seen.lost++
    model.isStable = false
    model.generationId = -1
    // After UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID, the client joins as a new member.
    if (errorCode === 25 || errorCode === 82) model.memberId = ''
  }

  #await<T>(model: Model, response: T | Promise<T>, then: (response: T) => void): void {
    model.isBusy = true
    this.#count(response, it => {
      model.isBusy = false
      then(it)
    })
  }

  #count<T>(response: T | Promise<T>, then: (response: T) => void): void {
    this.#open++
    void Promise.resolve(response).then(it => {
      this.#open--
      then(it)
    })
  }
}

/** The members expire while the log refuses appends. Their removal is not stored, so the next coordinator loads them
 *  from the log again. */
const expiredUnstored: readonly Partial<Action>[] = [
  { kind: 'fail' },
  { kind: 'wait', ms: 40_000 },
  { kind: 'mend' },
  { kind: 'seek' },
  { kind: 'crash' },
  { kind: 'commit' }
]

test('a coordinator keeps its guarantees in random histories of clients, failures and restarts', async t => {
  const example = expiredUnstored.map(each => ({ kind: 'go', client: 0, partition: 0, ms: 10, ...each }) as Action)
  await fc.assert(
    fc.property(
      fc.array(action, { minLength: 10, maxLength: 80, size: 'max' }),
      fc.boolean(),
      async (actions, heals) => {
        const history = new History()
        await history.world.start()
        await history.goOn(8)
        for (const each of actions) await history.take(each)
        if (heals) await history.heal()
        await history.silence()
        if (history.wrong.length > 0) throw new Error(history.wrong.join('; '))
      }
    ),
    { numRuns: Number(process.env.RUNS ?? 120), examples: [[example, false]] }
  )
  for (const [what, times] of Object.entries(seen)) t.ok(times > 20, `${what} ${times} times`)
})
