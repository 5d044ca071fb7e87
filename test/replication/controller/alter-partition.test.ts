// Requests of leaders and administrators to the controller, case by case: in-sync sets, feature levels, failed or
// missing log directories, and the placement of new partitions. partitions.test.ts sends random requests.
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import { decideFence, decideHeartbeat, decideRegisterBroker } from '../../../replication/controller/brokers/brokers.ts'
import { decideElectLeaders } from '../../../replication/controller/elections/leaders.ts'
import { FEATURES } from '../../../replication/controller/features/features.ts'
import { decideUpdateFeatures } from '../../../replication/controller/features/update-features.ts'
import { decideAlterPartition } from '../../../replication/controller/partitions/alter-partition.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { shows } from '../../harness/shows.ts'
import { alter, epochOf } from './alter-fixture.ts'
import {
  type ControllerState,
  cluster,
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

test("AlterPartition returns the new state, and checks for errors in Kafka's order", async t => {
  const on = withTopic([1, 2, 3, 4], [1, 2, 3], { 'min.insync.replicas': '2' })
  shows(t, alter(on, [1, 2]), { error: 'NONE', leaderId: 1, leaderEpoch: 0, isr: [1, 2], partitionEpoch: 1 })
  shows(t, alter(on, [1, 2]), { error: 'NONE', partitionEpoch: 1 }, 'an unchanged in-sync set changes nothing')
  const before = partition(on)
  const cases: [string, ReturnType<typeof alter>][] = [
    ['NOT_CONTROLLER', alter(on, [9], { leaderEpoch: 7 }, 2)],
    ['NOT_CONTROLLER', alter(on, [9], { partitionEpoch: 7 }, 2)],
    ['FENCED_LEADER_EPOCH', alter(on, [9], { leaderEpoch: -1, partitionEpoch: 0 }, 2)],
    ['INVALID_REQUEST', alter(on, [2], { partitionEpoch: 0 }, 2)],
    ['INVALID_UPDATE_VERSION', alter(on, [9], { partitionEpoch: 0 })],
    ['INVALID_REQUEST', alter(on, [1, 4])],
    ['INVALID_REQUEST', alter(on, [2, 3])],
    ['INVALID_REQUEST', alter(on, [])],
    ['INVALID_REQUEST', alter(on, [1, 2, 2])],
    ['INVALID_REQUEST', alter(on, [1], { leaderRecoveryState: 1 })],
    ['INVALID_REQUEST', alter(on, [1], { leaderRecoveryState: 5 })],
    ['UNKNOWN_TOPIC_OR_PARTITION', alter(on, [1], { partitionIndex: 5 })]
  ]
  for (const [expected, { error }] of cases) t.equal(error, expected)
  const old = {
    newIsrWithEpochs: [1, 2, 3].map(brokerId => ({
      brokerId,
      brokerEpoch: epochOf(on, brokerId) - (brokerId > 2 ? 1 : 0)
    }))
  }
  t.equal(
    alter(on, [], old).error,
    'INELIGIBLE_REPLICA',
    'KIP-903: the broker epoch belongs to an earlier registration'
  )
  t.equal(partition(on), before, 'refused requests change nothing')
  t.equal(alter(on, [], { newIsrWithEpochs: [], newIsr: [1, 2, 3] }).error, 'NONE', 'version 2 has no broker epochs')
  run(on, { records: decideFence(on.image, 3, on.rules), response: null })
  t.equal(alter(on, [1, 2, 3]).error, 'INELIGIBLE_REPLICA', 'a fenced broker')
  const stale = { brokerId: 1, brokerEpoch: epochOf(on, 1) - 1, topics: [] }
  t.equal(errorName(decideAlterPartition(on.image, stale, on.rules).response.errorCode ?? 0), 'STALE_BROKER_EPOCH')
  const unknown = { brokerId: 1, brokerEpoch: epochOf(on, 1), topics: [{ topicId: idOf('none'), partitions: [] }] }
  t.strictSame(decideAlterPartition(on.image, unknown, on.rules).response.topics, [
    { topicId: idOf('none'), partitions: [] }
  ])
})

test('replicas that leave the ISR stay eligible as leaders while the ISR is below min.insync.replicas', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': '2' })
  alter(on, [1])
  shows(t, partition(on), { isr: [1], elr: [2, 3], leaderEpoch: 0 })
  alter(on, [1, 3])
  shows(t, partition(on), { isr: [1, 3], elr: [] })
})

test('AlterPartition uses the newest min.insync.replicas, even if that change is not committed yet', async t => {
  const on = withTopic([1, 2], [1, 2])
  on.image.apply(
    recordAt(30, 'ConfigRecord', { resourceType: 4, resourceName: '', name: 'min.insync.replicas', value: '2' })
  )
  alter(on, [1])
  shows(t, partition(on), { isr: [1], elr: [2] })
})

test('after an unclean election the leader is the only in-sync replica until it has recovered', async t => {
  const on = withTopic([1, 2], [1, 2], { 'unclean.leader.election.enable': 'true' })
  alter(on, [1])
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  electLeaderless(on)
  shows(t, partition(on), { leader: 2, isr: [2], leaderRecoveryState: 1 })
  heartbeat(on, 1)
  t.equal(alter(on, [2, 1], { leaderRecoveryState: 1 }).error, 'INVALID_REQUEST')
  shows(t, alter(on, [2, 1]), { error: 'NONE', isr: [2, 1], leaderRecoveryState: 0 })
})

test('a replica in a failed log directory never leads, and a replica on a new disk starts out of sync', async t => {
  const on = withTopic([1, 2], [1, 2])
  const good = directoryOf(1)
  const bad = idOf('another of 1')
  const two = {
    ...registration(1, { incarnationId: idOf('two dirs'), previousBrokerEpoch: epochOf(on, 1) }),
    logDirs: [good, bad]
  }
  const facts = { clusterId: 'cluster-of-this-test-00', endOffset: on.endOffset, hasSession: false }
  run(on, decideRegisterBroker(on.image, two, facts, on.rules))
  heartbeat(on, 1)
  alter(on, [2, 1])
  const beat = (offlineLogDirs: string[]) =>
    run(
      on,
      decideHeartbeat(
        on.image,
        {
          brokerId: 1,
          brokerEpoch: epochOf(on, 1),
          currentMetadataOffset: on.endOffset,
          wantFence: false,
          wantShutDown: false,
          offlineLogDirs,
          cordonedLogDirs: null,
          load: 0,
          metadataBytesMax: 0,
          logEnds: null,
          clockMs: 0,
          fullLogDirs: [],
          unreadableReplicas: []
        },
        { othersOffset: 0, shutdownOffset: null },
        on.rules
      )
    )
  run(on, { records: decideFence(on.image, 2, on.rules), response: null })
  shows(t, partition(on), { leader: 1, isr: [1] })
  beat([good])
  shows(t, partition(on), { leader: -1, isr: [], elr: [1] })
  t.strictSame(on.image.brokers.get(1)?.logDirs, [bad])
  const epoch = partition(on).partitionEpoch
  beat([good])
  t.equal(partition(on).partitionEpoch, epoch, 'a repeated report changes nothing')
  t.equal(on.image.brokers.get(1)?.fenced, false)
  // The broker registers again after a clean shutdown. It still has the first of its two directories.
  register(on, 1, { incarnationId: idOf('wiped'), previousBrokerEpoch: epochOf(on, 1) })
  heartbeat(on, 1)
  electLeaderless(on)
  shows(t, partition(on), { leader: 1, isr: [1] }, 'the replica is in the directory that is still there')
  const wiped = {
    ...registration(1, { incarnationId: idOf('new dir'), previousBrokerEpoch: epochOf(on, 1) }),
    logDirs: [idOf('empty')]
  }
  run(on, decideRegisterBroker(on.image, wiped, { ...facts, endOffset: on.endOffset }, on.rules))
  const leaderless = { leader: -1, isr: [], elr: [], lastKnownElr: [] }
  shows(t, partition(on), { ...leaderless, directories: [idOf('empty'), directoryOf(2)] })
  beat([])
  heartbeat(on, 2)
  shows(t, partition(on), leaderless, 'broker 1 is empty and must not lead, because broker 2 would truncate its log')
  const asked = { electionType: 1, topicPartitions: [{ topic: 'a', partitions: [0] }] }
  run(on, decideElectLeaders(on.image, asked, on.rules))
  shows(t, partition(on), { leader: 1, leaderRecoveryState: 1 }, 'an unclean election on request')
  beat([idOf('empty')])
  t.equal(on.image.brokers.get(1)?.fenced, true, 'a broker without any working directory is fenced')
  shows(t, beat([idOf('empty')]), { isFenced: true }, 'the next heartbeat does not unfence it')
  shows(t, partition(on), { leader: -1 })
  beat([])
  electLeaderless(on)
  shows(t, partition(on), { leader: 1 }, 'the directory works again')
})

test('a broker with a new, empty disk leads a partition only if no other broker has a replica', async t => {
  for (const replicas of [[1, 2], [1]]) {
    for (const isNoticed of [true, false]) {
      const on = withTopic([1, 2], replicas)
      if (replicas.length > 1) alter(on, [1])
      run(on, { records: decideFence(on.image, 2, on.rules), response: null })
      if (isNoticed) run(on, { records: decideFence(on.image, 1, on.rules), response: null })
      if (isNoticed) shows(t, partition(on), { leader: -1, isr: [], elr: [1], lastKnownElr: [1] })
      const wiped = { ...registration(1, { incarnationId: idOf('new disk') }), logDirs: [idOf('empty')] }
      const facts = { clusterId: 'cluster-of-this-test-00', endOffset: on.endOffset, hasSession: false }
      run(on, decideRegisterBroker(on.image, wiped, facts, on.rules))
      heartbeat(on, 1)
      heartbeat(on, 2)
      const name = `replicas ${replicas}, fenced before: ${isNoticed}`
      if (replicas.length > 1) shows(t, partition(on), { leader: -1, isr: [], elr: [], lastKnownElr: [] }, name)
      else shows(t, partition(on), { leader: 1, isr: [1], elr: [], leaderRecoveryState: 1 }, name)
    }
  }
})

test("a new controller allows a broker to shut down only after determining the broker's shutdown offset", async t => {
  const on = withTopic([1, 2], [1, 2])
  heartbeat(on, 1, { wantShutDown: true })
  const request = {
    brokerId: 1,
    brokerEpoch: epochOf(on, 1),
    currentMetadataOffset: on.endOffset,
    wantFence: false,
    wantShutDown: true,
    offlineLogDirs: [],
    cordonedLogDirs: null,
    load: 0,
    metadataBytesMax: 0,
    logEnds: null,
    clockMs: 0,
    fullLogDirs: [],
    unreadableReplicas: []
  }
  const decision = decideHeartbeat(on.image, request, { othersOffset: 99, shutdownOffset: null }, on.rules)
  shows(t, decision, { records: [], response: { shouldShutDown: false, isInControlledShutdown: true } })
  const third = cluster([1, 2, 3])
  shows(
    t,
    heartbeat(third, 3, { wantShutDown: true }),
    { shouldShutDown: true, isFenced: true },
    'a broker without leaderships may stop at once'
  )
})

function update(on: ControllerState, levels: [string, number, number?][], validateOnly = false, voters = [100]) {
  const featureUpdates = levels.map(([feature, maxVersionLevel, upgradeType = 1]) => ({
    feature,
    maxVersionLevel,
    upgradeType,
    allowDowngrade: false
  }))
  const response = run(
    on,
    decideUpdateFeatures(on.image, { featureUpdates, validateOnly }, { voters, kraftVersion: 0 }, on.rules)
  )
  return { ...response, error: errorName(response.errorCode ?? 0) }
}

const ELR = 'eligible.leader.replicas.version'

test('a request changes all its feature levels or none, and every node must support the new levels', async t => {
  const on = withTopic([1, 2], [1, 2], { 'min.insync.replicas': '2' })
  alter(on, [1])
  t.strictSame(partition(on).elr, [2])
  const refusals: [string, number, number?][] = [
    ['metadata.version', 34],
    ['metadata.version', 32],
    ['metadata.version', 32, 2],
    ['metadata.version', 32, 3],
    ['metadata.version', 0, 2],
    [ELR, 0],
    [ELR, 2],
    [ELR, -1],
    [ELR, 1, 9],
    ['group.version', 2],
    ['never.heard', 1]
  ]
  for (const one of refusals) {
    shows(
      t,
      update(on, [[ELR, 0, 2], one]),
      { error: 'INVALID_UPDATE_VERSION', errorMessage: new RegExp(one[0]) },
      `${one}`
    )
  }
  t.equal(on.image.features.get(ELR), 1, 'no feature changes if one of them is refused')
  t.match(update(on, [[ELR, 0, 2]], false, [100, 101]).errorMessage, /controller 101 has not registered/)
  t.equal(update(on, [[ELR, 0, 2]], true).error, 'NONE')
  t.equal(on.image.features.get(ELR), 1, 'validateOnly changes nothing')
  shows(
    t,
    update(on, [
      [ELR, 0, 2],
      ['metadata.version', 33]
    ]),
    { error: 'NONE', results: [{ feature: ELR }, { feature: 'metadata.version' }] }
  )
  t.equal(on.image.features.has(ELR), false)
  t.strictSame(partition(on).elr, [])
  on.image.apply(
    recordAt(30, 'ConfigRecord', { resourceType: 4, resourceName: '', name: 'min.insync.replicas', value: null })
  )
  on.image.apply(
    recordAt(30, 'ConfigRecord', { resourceType: 4, resourceName: '2', name: 'min.insync.replicas', value: '2' })
  )
  t.equal(update(on, [[ELR, 1]]).error, 'NONE')
  t.equal(on.image.configs(4, '').get('min.insync.replicas'), '1', 'the minimum becomes the same for all brokers')
  t.equal(on.image.configs(4, '2').has('min.insync.replicas'), false)
  const old = {
    ...registration(2),
    features: registration(2).features.map(each => (each.name === ELR ? { ...each, maxSupportedVersion: 0 } : each))
  }
  update(on, [[ELR, 0, 2]])
  run(
    on,
    decideRegisterBroker(
      on.image,
      old,
      { clusterId: 'cluster-of-this-test-00', endOffset: on.endOffset, hasSession: false },
      on.rules
    )
  )
  t.match(update(on, [[ELR, 1]]).errorMessage, /Broker 2 only supports versions 0-0/)
  t.ok(FEATURES.length > 0)
})
