// If a broker reports a full disk or an unreadable log, replicas on other brokers become the leaders. This happens only
// if the number of other in-sync replicas is at least min.insync.replicas.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { decideFence } from '../../../replication/controller/brokers/brokers.ts'
import { decideBalance } from '../../../replication/controller/elections/leaders.ts'
import { decideAlterPartition } from '../../../replication/controller/partitions/alter-partition.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { shows } from '../../harness/shows.ts'
import { type ControllerState, electLeaderless, heartbeat, partition, run, withTopic } from './cluster.ts'

const topicIdOf = (on: ControllerState): string => on.image.topicsByName.get('a')?.topicId ?? ''

/** Returns the same cluster, except that the brokers in `full` have reported a full disk. */
const withFull = (on: ControllerState, ...full: number[]): ControllerState => ({
  ...on,
  rules: { ...on.rules, hasRoom: id => !full.includes(id) }
})

const fence = (on: ControllerState, id: number) =>
  run(on, { records: decideFence(on.image, id, on.rules), response: null })

test('a broker with a full disk leaves the in-sync set and loses its leaderships', async t => {
  for (const id of [1, 2]) {
    const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
    heartbeat(on, id, { isFull: true })
    const others = [1, 2, 3].filter(each => each !== id)
    shows(t, partition(on), { isr: others, leader: others[0]!, elr: [] })
    const { partitionEpoch } = partition(on)
    heartbeat(on, id, { isFull: true })
    t.equal(partition(on).partitionEpoch, partitionEpoch, 'the next heartbeat changes nothing')
  }
})

test('a broker with a full disk stays in the in-sync set only while min.insync.replicas requires it', async t => {
  const alone = withTopic([1], [1])
  heartbeat(alone, 1, { isFull: true })
  shows(t, partition(alone), { isr: [1], leader: 1 }, 'the only replica can still be read')
  const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
  fence(on, 3)
  heartbeat(on, 1, { isFull: true })
  shows(t, partition(on), { isr: [1, 2], leader: 1 })
  heartbeat(on, 3)
  const { leaderEpoch, partitionEpoch } = partition(on)
  const asked = { partitionIndex: 0, leaderEpoch, partitionEpoch, leaderRecoveryState: 0, newIsr: [1, 2, 3] }
  const topics = [{ topicId: topicIdOf(on), partitions: [{ ...asked, newIsrWithEpochs: [] }] }]
  const brokerEpoch = on.image.brokers.get(1)?.brokerEpoch ?? -1
  run(on, decideAlterPartition(on.image, { brokerId: 1, brokerEpoch, topics }, on.rules))
  heartbeat(withFull(on, 3), 1, { isFull: true })
  shows(t, partition(on), { isr: [1, 2, 3], leader: 1 }, 'broker 3 is full as well')
  heartbeat(on, 1, { isFull: true })
  shows(t, partition(on), { isr: [2, 3], leader: 2 })
})

test('a broker with a full disk joins no in-sync set and regains no leadership, except in internal topics', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3])
  heartbeat(on, 1, { isFull: true })
  const full = withFull(on, 1)
  const propose = (cluster: ControllerState) => {
    const { leader: brokerId, leaderEpoch, partitionEpoch } = partition(cluster)
    const asked = { partitionIndex: 0, leaderEpoch, partitionEpoch, leaderRecoveryState: 0, newIsr: [2, 3, 1] }
    const topics = [{ topicId: topicIdOf(cluster), partitions: [{ ...asked, newIsrWithEpochs: [] }] }]
    const brokerEpoch = cluster.image.brokers.get(brokerId)?.brokerEpoch ?? -1
    const decision = decideAlterPartition(cluster.image, { brokerId, brokerEpoch, topics }, cluster.rules)
    return run(cluster, decision).topics?.[0]?.partitions?.[0]?.errorCode
  }
  t.equal(propose(full), ErrorCode.INELIGIBLE_REPLICA)
  t.equal(propose(on), ErrorCode.NONE, 'a broker with free space may join again')
  t.equal(decideBalance(full.image, full.rules).records.length, 0)
  t.equal(decideBalance(on.image, on.rules).records.length, 1)
  const topic = { name: '__consumer_offsets', numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }
  run(on, decideCreateTopics(on.image, { topics: [topic], validateOnly: false }, on.rules))
  const offsets = () => on.image.topicsByName.get('__consumer_offsets')?.partitions[0]
  const before = offsets()
  heartbeat(on, before?.leader ?? 0, { isFull: true })
  t.equal(offsets(), before, 'an internal topic keeps its leader, because commits of groups may use the reserve')
})

test('new partitions get leaders on brokers with free space, if there are any', async t => {
  const on = withTopic([1, 2, 3], [1])
  const create = (cluster: ControllerState, name: string) => {
    const topic = { name, numPartitions: 6, replicationFactor: 3, assignments: [], configs: [] }
    run(cluster, decideCreateTopics(cluster.image, { topics: [topic], validateOnly: false }, cluster.rules))
    return cluster.image.topicsByName.get(name)?.partitions ?? []
  }
  for (const { replicas, isr, leader } of create(withFull(on, 2), 'b')) {
    t.strictSame([replicas.toSorted(), isr.toSorted(), leader === 2], [[1, 2, 3], [1, 3], false])
  }
  t.equal(create(withFull(on, 1, 2, 3), 'c').length, 6)
})

test('a leader that cannot read its log is replaced, and may lead again after it has refetched the log', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
  heartbeat(on, 1, { unreadable: [topicIdOf(on)] })
  shows(t, partition(on), { isr: [2, 3], elr: [], leader: 2 })
  heartbeat(on, 3, { unreadable: [topicIdOf(on)] })
  shows(
    t,
    partition(on),
    { isr: [2, 3], leader: 2 },
    'one other replica is too few for writes, so broker 3 stays as a follower'
  )
  heartbeat(on, 2, { unreadable: [topicIdOf(on)] })
  shows(t, partition(on), { isr: [2, 3], leader: 3 }, 'another replica leads at once')
  const alone = withTopic([1, 2], [1, 2])
  fence(alone, 2)
  heartbeat(alone, 1, { unreadable: [topicIdOf(alone), 'AAAAAAAAAAAAAAAAAAAAZQ'] })
  shows(t, partition(alone), { isr: [1], leader: 1 }, 'the only replica leads, because part of its log may be readable')
})

test('a leader whose log is refused gives way to an eligible replica, or to none', async t => {
  for (const [minIsr, leader] of [
    ['2', 2],
    ['1', -1]
  ] as const) {
    const on = withTopic([1, 2], [1, 2], { 'min.insync.replicas': minIsr })
    fence(on, 2)
    heartbeat(on, 2)
    heartbeat(on, 1, { unreadable: [topicIdOf(on)], isRefused: true })
    electLeaderless({ ...on, rules: { ...on.rules, isRefused: id => id === 1 } })
    shows(t, partition(on), { leader, elr: [] })
  }
})

test('the leader epoch of an unreadable log ends once, when its replica is neither in sync nor eligible', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
  const report = (brokerId: number, epoch: number) =>
    heartbeat(on, brokerId, { unreadable: [topicIdOf(on)], leaderEpochs: [epoch] })
  for (const epoch of [0, 0, 1, 1]) {
    report(2, epoch)
    shows(t, partition(on), { leader: 1, isr: [1, 3], leaderEpoch: epoch + 1 })
  }
  fence(on, 3)
  heartbeat(on, 3)
  report(3, 2)
  shows(t, partition(on), { leader: 1, elr: [3], leaderEpoch: 2 })
})
