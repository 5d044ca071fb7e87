// Tests the failover of the group coordinator. Followers apply committed records. An elected coordinator responds as
// soon as the end of its log is committed. A coordinator that loses its leadership answers every waiting request, and
// reverts what was not committed. The first tests are about single cases. The last test makes random changes. It checks
// that every later coordinator returns all acknowledged offsets, and none that was reverted.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import { lastOffset } from '../../../protocol/records/batch.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { SimulatedClock } from '../../harness/clock.ts'
import { type MemoryLog, TestCoordinator } from './world.ts'

/** Several brokers, each with a replica of the same partition. */
class CoordinatorReplicas {
  readonly clock = new SimulatedClock()
  readonly brokers: readonly TestCoordinator[]
  leader = 0
  epoch = 0

  constructor(count = 3) {
    this.brokers = Array.from({ length: count }, () => new TestCoordinator(1, this.clock))
    for (const { log } of this.all()) log.isHeld = true
  }

  *all(): Generator<{ id: number; world: TestCoordinator; log: MemoryLog }> {
    for (const [id, world] of this.brokers.entries()) yield { id, world, log: world.logs[0]! }
  }

  log(id: number): MemoryLog {
    return this.brokers[id]?.logs[0] ?? assert.fail('no broker')
  }

  coordinator(id: number) {
    return this.brokers[id]?.coordinator ?? assert.fail('no broker')
  }

  /** Makes broker `id` the leader. The other brokers follow it, and truncate their logs to match its log. */
  elect(id: number): void {
    this.leader = id
    this.epoch++
    for (const { id: each, world, log } of this.all()) {
      log.leaderEpoch = this.epoch - 1
      if (each === id) void world.coordinator.electPartition(0, log.lead())
      else this.#follow(each)
    }
  }

  #follow(id: number): void {
    const log = this.log(id)
    const leading = this.log(this.leader)
    this.coordinator(id).resignPartition(0)
    const same = log.batches.findIndex((batch, at) => !leading.batches[at]?.equals(batch))
    if (same >= 0) log.batches.splice(same)
    log.highWatermark = Math.min(log.highWatermark, log.logEndOffset)
    log.leaderEpoch = this.epoch - 1
    this.coordinator(id).followPartition(0, log.lead())
  }

  /** Restarts a broker. It loses the state in its memory, but keeps its log. */
  async reboot(id: number): Promise<void> {
    const world = this.brokers[id]!
    world.coordinator.dropPartition(0)
    world.reboot()
    if (id === this.leader) this.elect(id)
    else this.#follow(id)
    await this.clock.settle()
  }

  /** Copies all records and the high watermark from the leader to this broker. */
  fetch(id: number): void {
    const log = this.log(id)
    const leading = this.log(this.leader)
    for (const batch of leading.batches.slice(log.batches.length)) log.batches.push(Buffer.from(batch))
    log.commit(leading.highWatermark)
  }

  /** Commits the records that all these replicas have. */
  commit(members: readonly number[] = this.brokers.map((_, id) => id)): void {
    this.log(this.leader).commit(Math.min(...members.map(id => this.log(id).logEndOffset)))
  }

  /** Replicates everything to all followers. */
  async spread(): Promise<void> {
    for (let round = 0; round < 2; round++) {
      for (const { id } of this.all()) if (id !== this.leader) this.fetch(id)
      this.commit()
      await this.clock.settle()
    }
  }
}

function commit(on: CoordinatorReplicas, id: number, group: string, partition: number, committedOffset: number) {
  const partitions = [{ partitionIndex: partition, committedOffset, committedLeaderEpoch: 0, committedMetadata: null }]
  const request = {
    groupId: group,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1,
    topics: [{ name: 't', topicId: ZERO_UUID, partitions }]
  }
  return on.coordinator(id).commitOffsets(request, 9)
}

/** Returns the committed offsets of a group as text, or the name of the error. Returns null if the coordinator does not
 *  respond yet. */
async function fetched(on: CoordinatorReplicas, id: number, groupId: string): Promise<string | null> {
  await on.clock.settle()
  let shown: string | null = null
  const fetching = on.coordinator(id).fetchOffsets({ groupId, topics: null, requireStable: false })
  void fetching.then(({ errorCode, response }) => {
    const all = (response ?? []).flatMap(each => each.partitions)
    shown = response
      ? all
          .map(each => `${each.partitionIndex}=${each.committedOffset}`)
          .sort()
          .join(' ')
      : errorName(errorCode)
  })
  await on.clock.settle()
  return shown
}

async function answered<T>(on: CoordinatorReplicas, response: T | Promise<T>): Promise<T | null> {
  let got: T | null = null
  void Promise.resolve(response).then(each => {
    got = each
  })
  await on.clock.settle()
  return got
}

test("a follower keeps the groups' state current, and becomes coordinator without reading the log again", async t => {
  const on = new CoordinatorReplicas()
  on.elect(0)
  await on.clock.settle()
  for (let i = 0; i < 20; i++) {
    void commit(on, 0, `g${i % 3}`, i % 4, i)
    await on.spread()
  }
  t.equal(await fetched(on, 1, 'g1'), 'NOT_COORDINATOR')
  t.equal(on.coordinator(1).isCoordinatorOf('g1'), false)
  t.strictSame(on.coordinator(1).listGroups({ statesFilter: [], typesFilter: [] }), { errorCode: 0, groups: [] })
  const { reads } = on.log(1)
  t.equal(reads, 20)
  on.elect(1)
  t.equal(on.coordinator(1).isCoordinatorOf('g1'), true)
  t.equal(await fetched(on, 1, 'g1'), '0=16 1=13 2=10 3=19')
  t.equal(await fetched(on, 0, 'g1'), 'NOT_COORDINATOR')
  t.equal(on.log(1).reads, reads, 'the new leader does not read the log again')
  on.elect(0)
  t.equal(await fetched(on, 0, 'g1'), '0=16 1=13 2=10 3=19')
  t.equal(on.log(0).reads, 0, 'a former leader does not read its log again either')
})

test('a new coordinator answers when the end of its log is committed, and returns all committed offsets', async t => {
  const on = new CoordinatorReplicas()
  on.elect(0)
  await on.clock.settle()
  void commit(on, 0, 'g', 0, 1)
  await on.spread()
  const second = commit(on, 0, 'g', 0, 2)
  on.fetch(1)
  await on.clock.settle()
  on.elect(1)
  t.equal(
    errorName((await second).errorCode),
    'NOT_COORDINATOR',
    'requests that wait for the load are answered at once'
  )
  for (const groupId of ['g', 'h']) t.equal(await fetched(on, 1, groupId), 'COORDINATOR_LOAD_IN_PROGRESS')
  const member = { groupId: 'g', memberId: 'a', generationId: 1, groupInstanceId: null }
  const synced = await on
    .coordinator(1)
    .syncGroup({ ...member, protocolType: null, protocolName: null, assignments: [] })
  t.equal(errorName(synced.errorCode), 'REBALANCE_IN_PROGRESS', "Java's consumer does not retry a load in SyncGroup")
  on.fetch(2)
  on.commit([1, 2])
  t.equal(await fetched(on, 1, 'g'), '0=2', 'the offset is there once the earlier record is committed')
})

test('waiting group requests are answered at once when the coordinator loses its leadership', async t => {
  const on = new CoordinatorReplicas()
  on.elect(0)
  await on.clock.settle()
  const protocols = [{ name: 'range', metadata: Buffer.alloc(4) }]
  const join = (memberId: string) =>
    on.coordinator(0).joinGroup(
      {
        groupId: 'g',
        memberId,
        groupInstanceId: null,
        protocolType: 'consumer',
        protocols,
        reason: null,
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 10_000
      },
      { clientId: 'c', clientHost: '/', apiVersion: 3 }
    )
  const joining = join('')
  t.equal(await answered(on, joining), null, 'the join waits for other members')
  const write = commit(on, 0, 'other', 0, 1)
  t.equal(await answered(on, write), null)
  on.elect(1)
  t.equal(errorName((await joining).errorCode), 'NOT_COORDINATOR')
  t.equal(errorName((await write).errorCode), 'NOT_COORDINATOR')
  const beat = on.coordinator(0).heartbeat({ groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null })
  t.equal(errorName((await answered(on, beat))?.errorCode ?? 0), 'NOT_COORDINATOR')
  await on.clock.settle()
  t.equal(await fetched(on, 1, 'other'), '')
  t.equal(on.clock.timerCount - on.brokers.length < 2, true, 'no timers of the former coordinator remain')
})

test('a coordinator that loses its leadership while it loads the log stops loading, and returns errors', async t => {
  const on = new CoordinatorReplicas()
  on.elect(0)
  await on.clock.settle()
  void commit(on, 0, 'g', 0, 1)
  const loading = on.coordinator(0).electPartition(0, on.log(0).lead())
  t.equal(
    await answered(
      on,
      loading.then(() => 'over')
    ),
    null
  )
  on.elect(1)
  t.equal(
    await answered(
      on,
      loading.then(() => 'over')
    ),
    'over'
  )
  t.equal(await fetched(on, 0, 'g'), 'NOT_COORDINATOR')
})

test('a coordinator that loses its leadership reverts changes that were not committed', async t => {
  const on = new CoordinatorReplicas()
  on.elect(0)
  await on.clock.settle()
  void commit(on, 0, 'g', 0, 1)
  await on.spread()
  void commit(on, 0, 'g', 0, 666)
  void commit(on, 0, 'ghost', 0, 666)
  await on.clock.settle()
  on.elect(1)
  await on.clock.settle()
  void commit(on, 1, 'g', 1, 7)
  await on.spread()
  on.elect(0)
  t.equal(await fetched(on, 0, 'g'), '0=1 1=7')
  t.equal(await fetched(on, 0, 'ghost'), '')
  t.equal(on.log(0).reads, 1, 'only new batches are read')
})

test('the coordinator reads its log again if the log was replaced, or truncated below the applied offset', async t => {
  const on = new CoordinatorReplicas(2)
  on.elect(0)
  await on.clock.settle()
  for (const value of [1, 2, 3]) void commit(on, 0, 'g', 0, value)
  await on.spread()
  const cut = on.log(1)
  cut.batches.splice(1)
  cut.highWatermark = cut.logEndOffset
  on.brokers[0]?.coordinator.dropPartition(0)
  on.elect(1)
  await on.clock.settle()
  t.equal(await fetched(on, 1, 'g'), '0=1', "after an unclean election the state matches the new leader's log")
  t.ok(on.brokers[1]?.lines.some(each => each.message === 'coordinator-log-read-again'))
  void commit(on, 1, 'g', 0, 9)
  on.log(1).commit()
  await on.clock.settle()
  t.equal(await fetched(on, 1, 'g'), '0=9')
  const other = on.log(1)
  other.topicId = 'BAAAAAAAAAAAAAAAAAAAAQ'
  other.batches = other.batches.slice(0, 1)
  other.highWatermark = 1
  on.elect(1)
  t.equal(await fetched(on, 1, 'g'), '0=1', 'the state belongs to the new topic of the same name')
})

test("followers write snapshots of the groups' state too", async t => {
  const on = new CoordinatorReplicas(2)
  on.elect(0)
  await on.clock.settle()
  for (let i = 0; i < 1_100; i++) {
    void commit(on, 0, `g${i % 7}`, i % 3, i)
    if (i % 50 === 49) await on.spread()
  }
  await on.spread()
  t.ok(on.brokers[1]?.snapshots.entries.has('groups/0'))
  on.log(1).reads = 0
  await on.reboot(1)
  t.ok(on.log(1).reads < 200, `${on.log(1).reads} batches read`)
  on.elect(1)
  t.equal(
    await fetched(on, 1, 'g0'),
    await (async () => {
      on.elect(0)
      return await fetched(on, 0, 'g0')
    })()
  )
})

interface Move {
  readonly what: number
  readonly who: number
  readonly key: number
}

async function simulate(moves: readonly Move[]): Promise<void> {
  const on = new CoordinatorReplicas()
  on.elect(0)
  await on.clock.settle()
  const acked = new Map<string, number>()
  /** For each partition, all offsets that clients have tried to commit. The newest offset comes last. */
  const tried = new Map<string, number[]>()
  let next = 1
  const show = async () => {
    for (const key of ['0', '1', '2', '3']) {
      const group = `g${Number(key) % 2}`
      const told = await fetched(on, on.leader, group)
      if (told === null || told === 'COORDINATOR_LOAD_IN_PROGRESS') continue
      assert.notEqual(told, 'NOT_COORDINATOR')
      const value = Number(
        told
          .split(' ')
          .find(each => each.startsWith(`${key}=`))
          ?.slice(2) ?? 0
      )
      assert.ok(
        value >= (acked.get(key) ?? 0),
        `${key}: ${acked.get(key)} was acknowledged, but the response is ${value}`
      )
      assert.ok(value === 0 || tried.get(key)?.includes(value), `${key}: no client committed ${value}`)
      const { highWatermark, batches } = on.log(on.leader)
      const isStored =
        value === 0 || batches.some(each => lastOffset(each, 0) < highWatermark && each.includes(bytesOf(value)))
      assert.ok(isStored, `${key}: the response is ${value}, which is not committed`)
    }
  }
  for (const { what, who, key } of moves) {
    if (what < 3) {
      const value = next++
      const name = String(key)
      tried.set(name, [...(tried.get(name) ?? []), value])
      void commit(on, on.leader, `g${key % 2}`, key, value).then(({ errorCode }) => {
        if (errorCode === 0) acked.set(name, Math.max(acked.get(name) ?? 0, value))
      })
    } else if (what < 6) {
      if (who !== on.leader) on.fetch(who)
    } else if (what < 8) on.commit()
    else if (what === 8) {
      // Only a replica with all committed records may be elected.
      if (on.log(who).logEndOffset >= on.log(on.leader).highWatermark) on.elect(who)
    } else if (what === 9) await on.reboot(who)
    else if (what === 10) await on.clock.settle()
    else await show()
  }
  await on.spread()
  for (const { id } of on.all()) {
    on.elect(id)
    await on.spread()
    await show()
  }
}

/** Encodes an offset as in a stored record, so that the test can search the records for these bytes. */
function bytesOf(value: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(value))
  return bytes
}

test('in random runs, every coordinator returns all acknowledged offsets and no reverted offset', async t => {
  const move = fc.record({ what: fc.nat(11), who: fc.nat(2), key: fc.nat(3) })
  await fc.assert(
    fc.property(fc.array(move, { minLength: 10, maxLength: 60, size: 'max' }), moves => simulate(moves)),
    { numRuns: 120 }
  )
  t.pass('120 random runs')
})
