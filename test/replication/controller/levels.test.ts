// Tests metadata.version: the version of a new cluster, upgrades of a running cluster, and the version that each
// feature needs.
import { test } from 'tap'
import { onCreateDelegationToken } from '../../../broker/handlers/security/delegation-tokens.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import {
  controllerFeatures,
  decideActivation,
  decideRegisterController,
  decideUnregisterController
} from '../../../replication/controller/activation.ts'
import { initialFeatureRecords } from '../../../replication/controller/features/features.ts'
import { decideUpdateFeatures } from '../../../replication/controller/features/update-features.ts'
import { decideAlterPartitionReassignments } from '../../../replication/controller/partitions/reassignments.ts'
import { decideAlterUsers } from '../../../replication/controller/security/scram-users.ts'
import { decideCreatePartitions, decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { type ControllerState, cluster, directoryOf, heartbeat, idOf, register, run, withTopic } from './cluster.ts'

/** Creates a new cluster. All its voters support metadata.version levels up to `commonLevel`. */
function begunAt(commonLevel: number, bootstrap: ReturnType<typeof initialFeatureRecords> = []): ControllerState {
  const on = { ...cluster([]), image: new MetadataImage(), endOffset: 0 }
  const self = { nodeId: 100, incarnationId: idOf('controller'), isBroker: true, controllerEndPoints: [] }
  const facts = { ...self, minInsyncReplicas: 1, newClusterId: () => 'cluster-of-this-test-00', bootstrap, commonLevel }
  run(on, decideActivation(on.image, facts))
  return on
}

const raise = (on: ControllerState, maxVersionLevel: number) => {
  const featureUpdates = [{ feature: 'metadata.version', maxVersionLevel, upgradeType: 1, allowDowngrade: false }]
  return run(
    on,
    decideUpdateFeatures(
      on.image,
      { featureUpdates, validateOnly: false },
      { voters: [100], kraftVersion: 0 },
      on.rules
    )
  )
}

test('a new cluster, formatted or not, starts with the newest metadata version that all voters support', async t => {
  t.equal(begunAt(33).image.metadataVersion, 33)
  t.equal(begunAt(30).image.metadataVersion, 30)
  t.equal(begunAt(30, initialFeatureRecords()).image.metadataVersion, 30)
  t.equal(
    begunAt(33, [recordAt(23, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 23 })]).image
      .metadataVersion,
    23
  )
})

test('a new cluster has transaction.version 2, unless a voter runs a release without transactions', async t => {
  t.equal(begunAt(33).image.features.get('transaction.version'), 2)
  t.equal(begunAt(30).image.features.get('transaction.version'), undefined)
})

test('an old metadata version gets no records that Apache Kafka could not write into a snapshot, and can rise', async t => {
  const on = begunAt(33, [recordAt(7, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 7 })])
  const other = { controllerId: 101, incarnationId: idOf('other'), listeners: [], zkMigrationReady: false }
  const registerOther = () =>
    run(on, decideRegisterController(on.image, { ...other, features: controllerFeatures(true) })).errorCode
  const user = { name: 'ann', mechanism: 1, iterations: 4096, salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(32) }
  const addUser = () => run(on, decideAlterUsers(on.image, { deletions: [], upsertions: [user] }))[0]?.errorCode
  t.strictSame([registerOther(), addUser()], [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.UNSUPPORTED_VERSION])
  t.equal(on.image.controllers.size, 0)
  t.equal(raise(on, 15).errorCode, ErrorCode.NONE, 'although no voter has registered')
  t.strictSame([registerOther(), addUser()], [ErrorCode.NONE, ErrorCode.NONE])
})

test('delegation tokens need a metadata version that has their records', async t => {
  const errorAt = async (metadataVersion: number) => {
    const services = {
      config: { get: () => 1 },
      clock: { nowMs: () => 0 },
      metadata: { image: { metadataVersion } },
      controller: { decideAndShow: () => null }
    }
    const request = { renewers: [] }
    const response = await onCreateDelegationToken.handle(
      request as never,
      { principal: 'User:ann' } as never,
      services as never
    )
    return (response as { errorCode: number }).errorCode
  }
  t.equal(await errorAt(13), ErrorCode.UNSUPPORTED_VERSION)
  t.equal(await errorAt(14), ErrorCode.POLICY_VIOLATION, 'the request reaches the controller, which refuses it here')
})

test('a running cluster gets a newer metadata version once every broker and controller supports it', async t => {
  const on = begunAt(30)
  register(on, 1)
  const registered = on.image.brokers.get(1)!
  const features = [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 30 }]
  on.image.apply({ type: 'RegisterBrokerRecord', version: 4, record: { ...registered, features } } as never)
  t.equal(raise(on, 33).errorCode, ErrorCode.INVALID_UPDATE_VERSION, 'broker 1 does not support the level')
  on.image.apply({ type: 'RegisterBrokerRecord', version: 4, record: registered } as never)
  const old = { controllerId: 101, incarnationId: idOf('old'), listeners: [], features, zkMigrationReady: false }
  run(on, decideRegisterController(on.image, old))
  t.equal(raise(on, 33).errorCode, ErrorCode.INVALID_UPDATE_VERSION, 'controller 101 does not support the level')
  run(
    on,
    decideRegisterController(on.image, { ...old, incarnationId: idOf('new'), features: controllerFeatures(true) })
  )
  t.equal(raise(on, 33).errorCode, ErrorCode.NONE)
  t.equal(on.image.metadataVersion, 33)
})

test('from metadata version 33 on, any controller except the active controller can be unregistered', async t => {
  const on = begunAt(30)
  const other = { controllerId: 101, incarnationId: idOf('other'), listeners: [], features: controllerFeatures(true) }
  run(on, decideRegisterController(on.image, { ...other, zkMigrationReady: false }))
  const unregister = (id: number) => run(on, decideUnregisterController(on.image, id, 100)).errorCode
  t.equal(unregister(100), ErrorCode.INVALID_REQUEST)
  t.equal(unregister(101), ErrorCode.UNSUPPORTED_VERSION)
  raise(on, 33)
  t.equal(unregister(7), ErrorCode.CONTROLLER_ID_NOT_REGISTERED)
  t.equal(unregister(101), ErrorCode.NONE)
  t.strictSame([...on.image.controllers.keys()], [100])
})

test('a request that would add more than 10,000 partitions does not add any partition', async t => {
  const on = withTopic([1], [1])
  const create = (topics: [string, number][]) => {
    const request = { topics: topics.map(([name, count]) => ({ name, count, assignments: null })), validateOnly: false }
    return run(on, decideCreatePartitions(on.image, request, on.rules)).map(({ errorCode }) => errorCode)
  }
  const { POLICY_VIOLATION, NONE, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode
  const topic = { name: 'b', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  run(on, decideCreateTopics(on.image, { topics: [topic], validateOnly: false }, on.rules))
  t.strictSame(
    create([
      ['a', 5000],
      ['b', 5003],
      ['c', 1]
    ]),
    [POLICY_VIOLATION, POLICY_VIOLATION, POLICY_VIOLATION]
  )
  t.strictSame(
    create([
      ['a', 5001],
      ['b', 5001],
      ['c', 1]
    ]),
    [NONE, NONE, UNKNOWN_TOPIC_OR_PARTITION]
  )
})

test('a broker whose directories are all cordoned gets no new replicas (KIP-1066)', async t => {
  const on = withTopic([1, 2], [1])
  heartbeat(on, 2, { cordoned: [directoryOf(2)] })
  t.strictSame(on.image.brokers.get(2)?.cordonedLogDirs, [directoryOf(2)])
  const move = () => {
    const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, replicas: [2] }] }]
    const decision = decideAlterPartitionReassignments(
      on.image,
      { topics, allowReplicationFactorChange: true },
      on.rules
    )
    return run(on, decision).responses?.[0]?.partitions?.[0]?.errorCode
  }
  t.equal(move(), ErrorCode.INVALID_REPLICA_ASSIGNMENT)
  const topic = { name: 'b', numPartitions: 4, replicationFactor: 1, assignments: [], configs: [] }
  run(on, decideCreateTopics(on.image, { topics: [topic], validateOnly: false }, on.rules))
  t.strictSame(
    on.image.topicsByName.get('b')?.partitions.map(({ replicas }) => replicas),
    [[1], [1], [1], [1]]
  )
  heartbeat(on, 2, { cordoned: [] })
  t.equal(move(), ErrorCode.NONE)
})
