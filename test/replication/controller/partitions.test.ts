// Tests the controller's decisions with random events. Brokers crash, with or without losing records, return, shut down
// cleanly or lose a directory. Leaders request changes of the in-sync set, some of them too late. Replicas are
// reassigned. The test simulates the records of every replica. So it can check after each decision that the leader has
// all committed records.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { decideFence, decideUnregisterBroker } from '../../../replication/controller/brokers/brokers.ts'
import { decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import { type Decision, isActive } from '../../../replication/controller/decision.ts'
import { decideBalance, decideElectLeaders } from '../../../replication/controller/elections/leaders.ts'
import { decideAlterPartition } from '../../../replication/controller/partitions/alter-partition.ts'
import {
  decideAlterPartitionReassignments,
  decideListPartitionReassignments
} from '../../../replication/controller/partitions/reassignments.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { changed, type Partition } from '../../../replication/metadata/partition.ts'
import { decideElections, directoryOf, heartbeat, idOf, register, run } from './cluster.ts'
import { checkMoveIsDone } from './move-check.ts'
import {
  checkChange,
  checkElected,
  checkState,
  logOf,
  partitionOf,
  type RandomCluster,
  reportedLog,
  type Topic,
  world
} from './partition-world.ts'

/** Applies a decision, checks each record that changes a partition, and then checks the state of all partitions. */
function decided<T>(w: RandomCluster, decision: Decision<T>, joining: readonly number[] = [], isCancel = false): T {
  const before = new Map(w.topics.map(topic => [topic, partitionOf(w, topic)]))
  const ids = new Map(w.topics.map(topic => [w.on.image.topicsByName.get(topic.name)?.topicId, topic]))
  for (const one of decision.records) {
    if (one.type !== 'PartitionChangeRecord') continue
    const topic = ids.get(one.record.topicId) ?? assert.fail('the partition belongs to no topic')
    const was = before.get(topic) as Partition
    const now = changed(was, one.record)
    if (!isCancel) checkMoveIsDone(topic, was, now)
    checkChange(topic, was, now, joining)
  }
  const response = run(w.on, decision)
  for (const [topic, was] of before) checkState(w, topic, was)
  return response
}

/** Any replica may win a comparison. checkState finds out if it lacks committed records. */
function elect(w: RandomCluster): void {
  const decision = decideElections(w.on, (id, name) => reportedLog(w, name, id))
  decided(w, decision, w.brokers)
  for (const topic of w.topics) checkElected(w, topic)
}

/** Simulates the work of the brokers on a partition: the leader appends, the followers replicate, and records that all
 *  in-sync replicas have are acknowledged. */
function turn(w: RandomCluster, topic: Topic): void {
  const { leader, leaderEpoch, isr, replicas, leaderRecoveryState } = partitionOf(w, topic)
  for (const id of topic.logs.keys()) if (!replicas.includes(id)) topic.logs.delete(id)
  if (leader < 0 || !w.up.has(leader)) return
  if (leaderRecoveryState === 1) topic.committed = [...logOf(topic, leader)]
  const log = logOf(topic, leader)
  if (w.pick.below(2) === 0) {
    w.epochs.set(w.next, leaderEpoch)
    log.push(w.next++)
  }
  topic.logs.set(leader, log)
  for (const id of replicas) if (id !== leader && w.up.has(id) && w.pick.below(3) > 0) topic.logs.set(id, [...log])
  if (isr.length < Math.min(topic.minIsr, replicas.length)) return
  let upto = log.length
  for (const id of isr) {
    const other = logOf(topic, id)
    let same = 0
    while (same < upto && other[same] === log[same]) same++
    upto = same
  }
  if (upto > topic.committed.length) topic.committed = log.slice(0, upto)
}

function propose(w: RandomCluster, topic: Topic, isr: readonly number[], tamper: object = {}): string {
  const { image, rules } = w.on
  const { leader, leaderEpoch, partitionEpoch } = partitionOf(w, topic)
  const asked = {
    partitionIndex: 0,
    leaderEpoch,
    partitionEpoch,
    leaderRecoveryState: 0,
    newIsr: [],
    newIsrWithEpochs: isr.map(brokerId => ({ brokerId, brokerEpoch: image.brokers.get(brokerId)?.brokerEpoch ?? -1 })),
    ...tamper
  }
  const request = {
    brokerId: leader,
    brokerEpoch: image.brokers.get(leader)?.brokerEpoch ?? -1,
    topics: [{ topicId: image.topicsByName.get(topic.name)?.topicId ?? '', partitions: [asked] }]
  }
  const response = decided(w, decideAlterPartition(image, request, rules), isr)
  return errorName(response.errorCode || (response.topics?.[0]?.partitions?.[0]?.errorCode ?? 0))
}

/** Changes the in-sync set as a leader does: adds live replicas that have caught up, or removes a slow replica. Then
 *  sends an outdated request, which the controller must refuse. */
function alterIsr(w: RandomCluster, topic: Topic, who: number): void {
  const { leader, isr, replicas, leaderEpoch, partitionEpoch } = partitionOf(w, topic)
  if (leader < 0 || !w.up.has(leader)) return
  const isCaughtUp = (id: number) => w.up.has(id) && `${logOf(topic, id)}` === `${logOf(topic, leader)}`
  const joins = replicas.filter(id => !isr.includes(id) && isCaughtUp(id) && isActive(w.on.image.brokers.get(id)))
  if (w.pick.below(3) > 0 && joins.length > 0) propose(w, topic, [...isr, ...joins])
  else if (who !== leader && isr.includes(who))
    propose(
      w,
      topic,
      isr.filter(id => id !== who)
    )
  const [joined] = joins
  if (joined === undefined || isr.includes(joined)) return
  const stale = [
    { leaderEpoch: leaderEpoch - 1 },
    { partitionEpoch: partitionEpoch - 1 },
    { leaderEpoch: leaderEpoch + 9 }
  ]
  const tamper = stale[w.pick.below(3)] as object
  const was = partitionOf(w, topic)
  assert.notEqual(propose(w, topic, [...isr, joined], tamper), 'NONE')
  assert.equal(partitionOf(w, topic), was, 'a refused request changes nothing')
}

function reassign(w: RandomCluster, topic: Topic): void {
  const { image, rules } = w.on
  const shuffled = [...w.brokers].sort(() => w.pick.below(3) - 1)
  const replicas = w.pick.below(4) === 0 ? null : shuffled.slice(0, 1 + w.pick.below(3))
  const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, replicas }] }]
  const was = partitionOf(w, topic)
  const request = { topics, allowReplicationFactorChange: true }
  const response = decided(w, decideAlterPartitionReassignments(image, request, rules), [], replicas === null)
  const outcome = response.responses?.[0]?.partitions?.[0]?.errorCode
  const now = partitionOf(w, topic)
  const goal = now.replicas.filter(id => !now.removingReplicas.includes(id))
  if (outcome !== 0) assert.equal(now, was)
  else if (replicas) assert.deepEqual(goal, replicas)
  else assert.deepEqual(goal.toSorted(), was.replicas.filter(id => !was.addingReplicas.includes(id)).toSorted())
  const isListed = (decideListPartitionReassignments(image, { topics: null }).response.topics ?? []).some(
    ({ name }) => name === topic.name
  )
  assert.equal(isListed, now.addingReplicas.length + now.removingReplicas.length > 0)
  // A reassignment can be cancelled while only new replicas are in sync. In this case the leader is marked as
  // recovering. From then on, only the records in the log of this leader count as committed.
  if (now.leader !== -1 && now.leaderRecoveryState === 1) topic.committed = [...logOf(topic, now.leader)]
}

function come(w: RandomCluster, id: number): void {
  const isClean = !w.unclean.has(id)
  const epoch = w.on.image.brokers.get(id)?.brokerEpoch ?? -1
  const before = new Map(w.topics.map(topic => [topic, partitionOf(w, topic)]))
  const response = register(w.on, id, {
    incarnationId: idOf(`life ${w.next++}`),
    previousBrokerEpoch: isClean ? epoch : -1,
    directory: w.disks.get(id) ?? directoryOf(id)
  })
  assert.equal(response.errorCode, ErrorCode.NONE)
  w.unclean.delete(id)
  w.up.add(id)
  for (const [topic, was] of before) checkState(w, topic, was)
}

function crash(w: RandomCluster, id: number, keeps: boolean): void {
  if (!w.up.delete(id) || keeps) return
  w.unclean.add(id)
  for (const { logs } of w.topics) {
    const log = logs.get(id)
    if (log) log.length = w.pick.below(log.length + 1)
  }
}

function stop(w: RandomCluster, id: number): void {
  for (let round = 0; round < 3 && w.up.has(id); round++) {
    const before = new Map(w.topics.map(topic => [topic, partitionOf(w, topic)]))
    const response = heartbeat(w.on, id, { wantShutDown: true, shutdownOffset: 0 })
    for (const [topic, was] of before) checkState(w, topic, was)
    const isLeading = w.topics.some(topic => partitionOf(w, topic).leader === id)
    assert.ok(!isLeading, 'a stopping broker leads no partition')
    if (response.shouldShutDown) w.up.delete(id)
  }
  assert.ok(!w.up.has(id), 'a broker without leaderships may stop')
}

function setMinIsr(w: RandomCluster, topic: Topic, minIsr: number): void {
  // configs.test.ts tests this change for partitions without a leader.
  if (partitionOf(w, topic).leader < 0) return
  const config = { name: 'min.insync.replicas', configOperation: 0, value: String(minIsr) }
  const resource = { resourceType: 2, resourceName: topic.name, configs: [config] }
  topic.minIsr = minIsr
  decided(w, decideIncrementalAlterConfigs(w.on.image, [resource], false, w.on.rules))
}

interface Move {
  readonly what: number
  readonly who: number
  readonly topic: number
}

function step(w: RandomCluster, { what, who, topic: index }: Move): void {
  const id = w.brokers[who]!
  const topic = w.topics[index]!
  const { image, rules } = w.on
  const isKnown = image.brokers.has(id)
  if (what < 6) turn(w, topic)
  else if (what < 10) alterIsr(w, topic, id)
  else if (what === 10) crash(w, id, true)
  else if (what === 11) crash(w, id, false)
  else if (what < 14) {
    if (!w.up.has(id)) come(w, id)
  } else if (what < 16) {
    if (w.up.has(id) && isKnown) heartbeat(w.on, id)
  } else if (what === 16) {
    if (isKnown && !image.brokers.get(id)?.fenced)
      decided(w, { records: decideFence(image, id, rules), response: null })
  } else if (what === 17) {
    if (w.up.has(id) && isKnown) stop(w, id)
  } else if (what < 20) reassign(w, topic)
  else if (what === 20) decided(w, decideBalance(image, rules))
  else if (what === 21) elect(w)
  else if (what === 22) {
    const topicPartitions = [{ topic: topic.name, partitions: [0] }]
    decided(w, decideElectLeaders(image, { electionType: 0, topicPartitions }, rules))
  } else if (what === 23) setMinIsr(w, topic, 1 + w.pick.below(3))
  else if (what === 24 && !w.up.has(id)) {
    if (isKnown) decided(w, decideUnregisterBroker(image, id, rules))
    w.unclean.add(id)
    if (w.pick.below(2) > 0) return
    w.disks.set(id, idOf(`disk ${w.next++}`))
    for (const { logs } of w.topics) logs.delete(id)
  }
}

/** If a leader is marked as recovering, only the leader's records count as committed from now on. The leader may report
 *  that it has recovered. */
function recover(w: RandomCluster): void {
  for (const topic of w.topics) {
    const { leader, leaderRecoveryState } = partitionOf(w, topic)
    if (leaderRecoveryState === 0 || leader < 0 || !w.up.has(leader)) continue
    topic.committed = [...logOf(topic, leader)]
    for (const [id, log] of topic.logs) if (id !== leader) log.length = 0
    if (w.pick.below(2) === 0) assert.equal(propose(w, topic, [leader]), 'NONE')
  }
}

/** If all brokers that could lead the partition have lost their disks, an administrator requests an unclean
 *  election. */
function rescue(w: RandomCluster, { name }: Topic): void {
  const partition = w.on.image.topicsByName.get(name)?.partitions[0]
  if (partition?.leader !== -1 || partition.lastKnownElr.length > 0 || w.disks.size === 0) return
  const request = { electionType: 1, topicPartitions: [{ topic: name, partitions: [0] }] }
  run(w.on, decideElectLeaders(w.on.image, request, w.on.rules))
}

/** All brokers return and catch up. Then every reassignment must end, all replicas must be in sync, and the preferred
 *  replicas must lead. */
function settle(w: RandomCluster): void {
  for (const id of w.brokers) {
    if (!w.up.has(id)) come(w, id)
    if (!isActive(w.on.image.brokers.get(id))) {
      // A broker that was stopping or was unregistered cannot continue. Only a new process can register.
      if (w.on.image.brokers.get(id)?.inControlledShutdown !== false) come(w, id)
      heartbeat(w.on, id)
    }
  }
  for (const topic of w.topics) {
    for (let round = 0; round < 3; round++) {
      elect(w)
      rescue(w, topic)
      recover(w)
      const { leader, replicas } = partitionOf(w, topic)
      assert.notEqual(leader, -1, `${topic.name} has no leader: ${JSON.stringify(partitionOf(w, topic))}`)
      for (const id of replicas) topic.logs.set(id, [...logOf(topic, leader)])
      propose(w, topic, replicas)
    }
  }
  decided(w, decideBalance(w.on.image, w.on.rules))
  for (const topic of w.topics) {
    const { leader, isr, replicas, addingReplicas, removingReplicas } = partitionOf(w, topic)
    assert.deepEqual([addingReplicas, removingReplicas], [[], []], 'every reassignment ends')
    assert.deepEqual(isr.toSorted(), replicas.toSorted())
    assert.equal(leader, replicas[0], 'the preferred replica leads at the end')
  }
  const replayed = new MetadataImage()
  for (const record of w.on.image.records()) replayed.apply(record)
  assert.deepEqual([...replayed.topicsById.values()], [...w.on.image.topicsById.values()], 'the snapshot is equal')
}

test('the controller loses no acknowledged record under random events, and only valid replicas lead', async t => {
  const move = fc.record({ what: fc.nat(24), who: fc.nat(4), topic: fc.nat(6) })
  let steps = 0
  await fc.assert(
    fc.property(fc.nat(1 << 20), fc.array(move, { minLength: 20, maxLength: 160, size: 'max' }), (seed, moves) => {
      const w = world(seed)
      for (const one of moves) {
        step(w, one)
        if (w.pick.below(2) === 0) elect(w)
        recover(w)
        steps++
      }
      settle(w)
    }),
    { numRuns: 250 }
  )
  t.comment(`${steps} random steps`)
  t.ok(steps > 10_000)
})
