// Registration, fencing, controlled shutdown, elections and eligible leader replicas. The last test runs random
// sequences of events and counts the committed records of each replica. A leader must have all of them, unless it is
// marked as recovering.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import {
  decideFence,
  decideRegisterBroker,
  decideUnregisterBroker
} from '../../../replication/controller/brokers/brokers.ts'
import { decideBalance, decideElectLeaders } from '../../../replication/controller/elections/leaders.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { shows } from '../../harness/shows.ts'
import {
  type ControllerState,
  cluster,
  decideElections,
  directoryOf,
  electLeaderless,
  heartbeat,
  idOf,
  partition,
  register,
  registration,
  run,
  withTopic
} from './cluster.ts'

const LEVEL = 30

/** Simulates a new process of the broker: it registers with a new incarnation id, without a controlled shutdown
 *  before. */
function restart(on: ControllerState, brokerId: number, isClean: boolean, life = 'second') {
  const epoch = on.image.brokers.get(brokerId)?.brokerEpoch ?? -1
  const incarnationId = idOf(`life ${life} of ${brokerId}`)
  const response = register(on, brokerId, { incarnationId, previousBrokerEpoch: isClean ? epoch : -1 })
  heartbeat(on, brokerId)
  return response
}

test('a restart of a single broker raises the leader epoch of every partition', async t => {
  for (const isClean of [true, false]) {
    const on = withTopic([1], [1])
    const before = partition(on)
    shows(t, before, { leader: 1, leaderEpoch: 0 })
    restart(on, 1, isClean)
    const after = partition(on)
    shows(t, after, { leader: 1, isr: [1], elr: [] })
    t.ok(after.leaderEpoch > before.leaderEpoch, `clean: ${isClean}`)
    t.equal(after.leaderRecoveryState, isClean ? 0 : 1, 'after an unclean stop the leader is marked as recovering')
    t.strictSame(after.lastKnownElr, [])
  }
})

test('if eligible leader replicas are disabled, a restart of a single broker raises the leader epoch too', async t => {
  const on = withTopic([1], [1])
  on.image.apply(recordAt(LEVEL, 'FeatureLevelRecord', { name: 'eligible.leader.replicas.version', featureLevel: 0 }))
  restart(on, 1, false)
  shows(t, partition(on), { leader: 1, isr: [1], leaderEpoch: 2, leaderRecoveryState: 0 })
})

test('a repeated registration keeps the broker epoch, and a restarted broker gets a new broker epoch', async t => {
  const on = cluster([1, 2])
  const epoch = on.image.brokers.get(1)?.brokerEpoch as number
  t.equal(register(on, 1).brokerEpoch, epoch, 'a repeated registration keeps the broker epoch')
  t.equal(on.image.brokers.get(1)?.fenced, false, 'a repeated registration does not fence the broker')
  t.equal(
    errorName(register(on, 1, { incarnationId: idOf('another one') }, true).errorCode),
    'DUPLICATE_BROKER_REGISTRATION'
  )
  const next = register(on, 1, { incarnationId: idOf('another one') })
  t.ok(next.brokerEpoch > epoch)
  t.equal(on.image.brokers.get(1)?.fenced, true)
  const refuse = (change: object) => {
    const facts = { clusterId: 'cluster-of-this-test-00', endOffset: 0, hasSession: false }
    const request = { ...registration(3), ...change }
    return errorName(decideRegisterBroker(on.image, request, facts, on.rules).response.errorCode)
  }
  t.equal(refuse({ clusterId: 'x' }), 'INCONSISTENT_CLUSTER_ID')
  t.equal(refuse({ brokerId: -1 }), 'INVALID_REGISTRATION', '-1 is not a valid broker id')
  t.equal(refuse({ logDirs: [] }), 'INVALID_REGISTRATION')
  t.equal(refuse({ logDirs: ['AAAAAAAAAAAAAAAAAAAAAQ'] }), 'INVALID_REGISTRATION')
  t.equal(
    refuse({ logDirs: registration(2).logDirs }),
    'INVALID_REGISTRATION',
    'the directory belongs to another broker'
  )
  t.equal(refuse({ features: [] }), 'UNSUPPORTED_VERSION', 'the broker does not support the finalized features')
  t.equal(refuse({}), 'NONE')
})

test('a broker is unfenced only after it has read its own registration', async t => {
  const on = cluster([])
  const { brokerEpoch } = register(on, 1)
  shows(t, heartbeat(on, 1, { offset: brokerEpoch - 1 }), { isCaughtUp: false, isFenced: true })
  shows(t, heartbeat(on, 1, { offset: brokerEpoch, wantFence: true }), { isCaughtUp: true, isFenced: true })
  shows(t, heartbeat(on, 1, { offset: brokerEpoch }), { isCaughtUp: true, isFenced: false })
  t.equal(on.image.brokers.get(1)?.fenced, false)
  shows(t, heartbeat(on, 1), { isFenced: false, shouldShutDown: false })
  t.equal(errorName(heartbeat(on, 9).errorCode), 'BROKER_ID_NOT_REGISTERED')
  shows(t, heartbeat(on, 1, { wantFence: true }), { isFenced: true })
})

test('a controlled shutdown moves the leaderships, waits for the other brokers, and fences the broker', async t => {
  const on = withTopic([1, 2], [1, 2])
  shows(t, heartbeat(on, 1, { wantShutDown: true }), { isInControlledShutdown: true, shouldShutDown: false })
  shows(t, partition(on), { leader: 2, isr: [2] })
  shows(t, heartbeat(on, 1, { wantShutDown: true, othersOffset: 5, shutdownOffset: 9 }), { shouldShutDown: false })
  shows(t, heartbeat(on, 1, { wantShutDown: true, othersOffset: 9, shutdownOffset: 9 }), {
    shouldShutDown: true,
    isFenced: true
  })
  t.equal(on.image.brokers.get(1)?.fenced, true)
  shows(t, heartbeat(on, 1, { wantShutDown: true }), { shouldShutDown: true }, 'a fenced broker may stop at once')
})

test('a stopping broker that leads nothing is fenced at once, and does not look crashed', async t => {
  const on = withTopic([1, 2], [1, 2])
  shows(t, heartbeat(on, 2, { wantShutDown: true }), { isFenced: true, shouldShutDown: true })
  shows(t, on.image.brokers.get(2), { fenced: true, inControlledShutdown: true })
})

test('when a leader is fenced, the new leader is an in-sync replica, never an out-of-sync replica', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3])
  run(on, {
    records: [
      recordAt(LEVEL, 'PartitionChangeRecord', {
        topicId: on.image.topicsByName.get('a')?.topicId,
        partitionId: 0,
        isr: [1, 3]
      })
    ],
    response: null
  })
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  shows(t, partition(on), { leader: 3, isr: [3] })
  run(on, { records: decideFence(on.image, 3, on.rules), response: null })
  shows(t, partition(on), { leader: -1, isr: [], elr: [3], lastKnownElr: [3] })
  heartbeat(on, 1)
  electLeaderless(on)
  t.equal(partition(on).leader, -1, 'broker 1 may lack committed records')
  heartbeat(on, 3)
  electLeaderless(on)
  shows(t, partition(on), { leader: 3, isr: [3], elr: [], lastKnownElr: [], leaderRecoveryState: 0 })
})

test('a replica that is out of sync leads only if the topic allows unclean elections', async t => {
  const on = withTopic([1, 2], [1, 2], { 'unclean.leader.election.enable': 'true' })
  run(on, {
    records: [
      recordAt(LEVEL, 'PartitionChangeRecord', {
        topicId: on.image.topicsByName.get('a')?.topicId,
        partitionId: 0,
        isr: [1]
      })
    ],
    response: null
  })
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  shows(t, partition(on), { leader: -1, uncleanEpoch: -1 }, 'the logs are compared first')
  electLeaderless(on)
  shows(t, partition(on), { leader: 2, isr: [2], elr: [], leaderRecoveryState: 1, leaderEpoch: 2, uncleanEpoch: 2 })
})

test('if an in-sync set falls below min.insync.replicas, the removed replica stays eligible as leader', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  shows(t, partition(on), { leader: 2, isr: [2, 3], elr: [] }, 'two are enough')
  run(on, { records: decideFence(on.image, 2, on.rules), response: null })
  shows(t, partition(on), { leader: 3, isr: [3], elr: [2] })
  run(on, { records: decideFence(on.image, 3, on.rules), response: null })
  shows(t, partition(on), { leader: -1, isr: [], lastKnownElr: [3] })
  t.strictSame([...partition(on).elr].sort(), [2, 3])
  heartbeat(on, 2)
  electLeaderless(on)
  shows(t, partition(on), { leader: 2, isr: [2], elr: [3] })
})

test('an unregistered broker leaves all in-sync sets and loses its leaderships', async t => {
  const on = withTopic([1, 2], [1, 2])
  t.equal(run(on, decideUnregisterBroker(on.image, 1, on.rules)).errorCode, 0)
  shows(t, partition(on), { leader: 2, isr: [2] })
  t.notOk(on.image.brokers.has(1))
  t.equal(errorName(run(on, decideUnregisterBroker(on.image, 1, on.rules)).errorCode), 'BROKER_ID_NOT_REGISTERED')
})

test('an unregistered broker that returns with a new disk leads only partitions with no other replica', async t => {
  const on = withTopic([1, 2], [1])
  run(on, decideUnregisterBroker(on.image, 1, on.rules))
  t.equal(partition(on).leader, -1)
  const directory = idOf('another disk')
  register(on, 1, { incarnationId: idOf('after that'), directory })
  shows(t, partition(on), { directories: [directory], leader: -1 })
  heartbeat(on, 1)
  shows(t, partition(on), { leader: 1, isr: [1], leaderRecoveryState: 1 })
  // If another broker has a replica, the broker with the empty disk does not become the leader.
  const shared = withTopic([1, 2], [1, 2])
  heartbeat(shared, 2, { wantFence: true })
  run(shared, decideUnregisterBroker(shared.image, 1, shared.rules))
  shows(t, partition(shared), { leader: -1, lastKnownElr: [1] })
  register(shared, 1, { incarnationId: idOf('after that'), directory })
  heartbeat(shared, 1)
  shows(t, partition(shared), { leader: -1, lastKnownElr: [], directories: [directory, directoryOf(2)] })
})

test('ElectLeaders elects the preferred replica, or any replica if an unclean election is requested', async t => {
  const on = withTopic([1, 2], [1, 2])
  const elect = (electionType: number, partitions: number[] | null, topic = 'a') => {
    const topicPartitions = partitions && [{ topic, partitions }]
    const response = run(on, decideElectLeaders(on.image, { electionType, topicPartitions }, on.rules))
    return response.topics.flatMap(one => one.partitionResult.map(({ errorCode }) => errorName(errorCode)))
  }
  t.strictSame(elect(0, [0, 1]), ['ELECTION_NOT_NEEDED', 'UNKNOWN_TOPIC_OR_PARTITION'])
  t.strictSame(elect(0, null), [], 'a request for all partitions leaves out those that need no election')
  restart(on, 1, true)
  shows(t, partition(on), { leader: 2, isr: [2] })
  t.strictSame(elect(0, [0]), ['PREFERRED_LEADER_NOT_AVAILABLE'], 'the preferred replica is not in sync')
  run(on, {
    records: [
      recordAt(LEVEL, 'PartitionChangeRecord', {
        topicId: on.image.topicsByName.get('a')?.topicId,
        partitionId: 0,
        isr: [2, 1]
      })
    ],
    response: null
  })
  t.strictSame(elect(0, null), ['NONE'])
  t.equal(partition(on).leader, 1)
  t.strictSame(elect(1, [0]), ['ELECTION_NOT_NEEDED'])
  t.strictSame(elect(0, [0], 'b'), ['UNKNOWN_TOPIC_OR_PARTITION'])
  t.equal(run(on, decideElectLeaders(on.image, { electionType: 7, topicPartitions: null }, on.rules)).errorCode, 42)
  for (const id of [1, 2]) run(on, { records: decideFence(on.image, id, on.rules), response: null })
  t.strictSame(elect(1, [0]), ['ELIGIBLE_LEADERS_NOT_AVAILABLE'])
})

test('leadership returns to the preferred replica, and unclean elections follow the setting', async t => {
  const on = withTopic([1, 2], [1, 2])
  restart(on, 1, true)
  const topicId = on.image.topicsByName.get('a')?.topicId
  run(on, {
    records: [recordAt(LEVEL, 'PartitionChangeRecord', { topicId, partitionId: 0, isr: [2, 1] })],
    response: null
  })
  t.equal(partition(on).leader, 2)
  run(on, decideBalance(on.image, on.rules))
  shows(t, partition(on), { leader: 1, isr: [2, 1] })
  t.strictSame(decideBalance(on.image, on.rules), { records: [], response: false })
  run(on, {
    records: [recordAt(LEVEL, 'PartitionChangeRecord', { topicId, partitionId: 0, isr: [1] })],
    response: null
  })
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  shows(t, partition(on), { leader: -1, elr: [1] })
  t.strictSame(decideElections(on).records, [])
  const name = 'unclean.leader.election.enable'
  run(on, {
    records: [recordAt(LEVEL, 'ConfigRecord', { resourceType: 2, resourceName: 'a', name, value: 'true' })],
    response: null
  })
  electLeaderless(on)
  shows(t, partition(on), { leader: 2, isr: [2], leaderRecoveryState: 1 })
})

type Move = { what: number; who: number }

/** Runs random events. `has` is the number of committed records that each broker has. */
function simulate(moves: readonly Move[]): void {
  const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
  const topicId = on.image.topicsByName.get('a')?.topicId
  const has = new Map([1, 2, 3].map(id => [id, 0]))
  let commits = 0
  let lives = 0
  for (const { what, who } of moves) {
    const before = partition(on)
    const id = 1 + (who % 3)
    switch (what) {
      case 0: // The leader commits a record. Every in-sync replica has it, and at least two are in sync.
        if (before.leader < 0 || before.isr.length < 2) break
        commits++
        for (const member of before.isr) has.set(member, commits)
        break
      case 1: // The leader removes a slow follower from the in-sync set.
        if (before.leader < 0 || id === before.leader || !before.isr.includes(id)) break
        dropFromIsr(on, id)
        break
      case 2: // A follower catches up and joins the in-sync set.
        if (before.leader < 0 || before.isr.includes(id) || on.image.brokers.get(id)?.fenced) break
        has.set(id, has.get(before.leader) as number)
        run(on, {
          records: [
            recordAt(LEVEL, 'PartitionChangeRecord', {
              topicId,
              partitionId: 0,
              isr: [...before.isr, id],
              ...elrAfter(before, id)
            })
          ],
          response: null
        })
        break
      case 3:
        if (!on.image.brokers.get(id)?.fenced) run(on, { records: decideFence(on.image, id, on.rules), response: null })
        break
      case 4:
        heartbeat(on, id)
        break
      case 5:
        restart(on, id, true, String(lives++))
        break
      default:
        has.set(id, 0)
        restart(on, id, false, String(lives++))
    }
    check(on, before, has, commits)
    // A recovering leader may lack committed records. From now on, only the leader's records count as committed.
    const now = partition(on)
    if (now.leaderRecoveryState === 1 && now.leader >= 0) {
      commits = has.get(now.leader) as number
      for (const [member, count] of has) has.set(member, Math.min(count, commits))
      run(on, {
        records: [recordAt(LEVEL, 'PartitionChangeRecord', { topicId, partitionId: 0, leaderRecoveryState: 0 })],
        response: null
      })
    }
  }
}

/** Removes a replica from the in-sync set, as the controller does for an AlterPartition request. If fewer than
 *  min.insync.replicas remain, the removed replica becomes an eligible leader replica. */
function dropFromIsr(on: ControllerState, id: number): void {
  const { isr, elr } = partition(on)
  const left = isr.filter(one => one !== id)
  const eligibleLeaderReplicas = left.length < 2 ? [...elr, id] : []
  const topicId = on.image.topicsByName.get('a')?.topicId
  run(on, {
    records: [recordAt(LEVEL, 'PartitionChangeRecord', { topicId, partitionId: 0, isr: left, eligibleLeaderReplicas })],
    response: null
  })
}

function elrAfter({ isr, elr }: ReturnType<typeof partition>, joined: number) {
  return { eligibleLeaderReplicas: isr.length + 1 >= 2 ? [] : elr.filter(id => id !== joined) }
}

function check(
  on: ControllerState,
  before: ReturnType<typeof partition>,
  has: Map<number, number>,
  commits: number
): void {
  const now = partition(on)
  const { leader, isr, elr, leaderEpoch, leaderRecoveryState } = now
  assert.ok(
    isr.every(id => !elr.includes(id)),
    'a replica is either in sync or eligible, not both'
  )
  if (leader >= 0) {
    assert.ok(isr.includes(leader), 'the leader is in sync')
    assert.equal(on.image.brokers.get(leader)?.fenced, false, 'the leader is not fenced')
  }
  if (leader !== before.leader) assert.ok(leaderEpoch > before.leaderEpoch, 'a new leader has a new leader epoch')
  if (leader >= 0 && leaderRecoveryState === 0) {
    assert.equal(has.get(leader), commits, `leader ${leader} has all committed records`)
  }
}

test('a replica that lacks committed records leads only if it is marked as recovering', async t => {
  const move = fc.record({ what: fc.nat(6), who: fc.nat(2) })
  await fc.assert(
    fc.property(fc.array(move, { maxLength: 60, size: 'max' }), moves => simulate(moves)),
    { numRuns: 400 }
  )
  t.pass('400 random runs')
})
