// What only moldau has is off while a node runs Apache Kafka, and keeps Kafka out while it is on.
import { test } from 'tap'
import { ownFeatureText } from '../../../protocol/calls/node-reports.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { controllerFeatures, decideRegisterController } from '../../../replication/controller/activation.ts'
import { decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import { decideStoreChanges } from '../../../replication/controller/object-store/store-state.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { MIRROR_STATE } from '../../../replication/metadata/feature-state.ts'
import { OF_MIRRORS } from '../../../replication/metadata/mirror-state.ts'
import { ownFeaturesInUse } from '../../../replication/metadata/own-features.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { storeEntry } from '../../../replication/metadata/store-state.ts'
import { type ControllerState, KAFKA_FEATURES, restartAs, run, withTopic } from './cluster.ts'

const TOPIC = 2
const BROKER = 4
const GROUP = 32
const BACKOFF = 'moldau.share.retry.backoff.ms'

function alter(on: ControllerState, resourceType: number, resourceName: string, name: string, value: string | null) {
  const resources = [{ resourceType, resourceName, configs: [{ name, value, configOperation: value ? 0 : 1 }] }]
  return run(on, decideIncrementalAlterConfigs(on.image, resources, false, on.rules))[0]?.errorMessage
}

function put(on: ControllerState, resourceType: number, resourceName: string, name: string, value: string): void {
  on.image.apply(recordAt(33, 'ConfigRecord', { resourceType, resourceName, name, value }))
}

function claimStore(on: ControllerState, voters: number[] = []): number | undefined {
  const change = { resource: 'cluster', name: 'owner', value: '{"sequence":1}', expectedSequence: 0, leaderEpoch: -1 }
  const request = { brokerId: 1, brokerEpoch: on.image.brokers.get(1)!.brokerEpoch, storeChanges: [change] }
  return run(on, decideStoreChanges(on.image, request, voters))[0]
}

function startKafkaController(on: ControllerState): number {
  const request = { controllerId: 100, incarnationId: on.rules.random.uuid(), zkMigrationReady: false, listeners: [] }
  return run(on, decideRegisterController(on.image, { ...request, features: KAFKA_FEATURES })).errorCode
}

test('settings of topics and groups that Kafka would drop are refused until its last node has left', async t => {
  const on = withTopic([1, 2], [1])
  restartAs(on, 2, KAFKA_FEATURES)
  const refused = /: only moldau has this, and node 2 runs Apache Kafka/
  t.match(alter(on, GROUP, 'jobs', BACKOFF, '5'), refused)
  t.match(alter(on, TOPIC, 'a', 'confluent.value.schema.validation', 'true'), refused)
  t.match(alter(on, TOPIC, 'a', 'redpanda.key.subject.name.strategy', 'RecordNameStrategy'), refused)
  t.match(alter(on, TOPIC, 'a', 'remote.storage.enable', 'true'), refused)
  const configs = [{ name: 'moldau.remote.upload.max.age.ms', value: '5' }]
  const topics = [{ name: 'b', numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
  t.match(decideCreateTopics(on.image, { topics, validateOnly: false }, on.rules).response[0]?.errorMessage, refused)
  t.equal(alter(on, GROUP, 'jobs', BACKOFF, null), null)
  t.equal(alter(on, TOPIC, 'a', 'remote.storage.enable', 'false'), null)
  t.equal(alter(on, BROKER, '', 'moldau.sendfile', 'false'), null)
  restartAs(on, 2, controllerFeatures(true))
  t.equal(alter(on, GROUP, 'jobs', BACKOFF, '5'), null)
})

test("a delivery limit beyond Kafka's bounds needs moldau on every node", async t => {
  const on = withTopic([1, 2], [1])
  const features = controllerFeatures(true)
  const limit = (value: string | null) => alter(on, GROUP, 'jobs', 'share.delivery.count.limit', value)
  restartAs(on, 1, features)
  restartAs(on, 2, KAFKA_FEATURES)
  for (const value of ['1', '11'])
    t.match(limit(value), /limit=\d+: only moldau has this, and node 2 runs Apache Kafka/)
  for (const value of ['2', '10', null]) t.equal(limit(value), null)
  Object.assign(on.rules, { givenDeliveryLimitMax: 25 })
  t.equal(limit('25'), null, 'the broker of Kafka has this setting too')
  restartAs(on, 2, features)
  t.equal(limit('26'), null)
  t.match(ownFeaturesInUse(on.image).map(ownFeatureText).join(), /limit=26, which Kafka does not allow/)
})

test('no node changes to Kafka while such a setting is in use, but one that runs Kafka may start again', async t => {
  const on = withTopic([1, 2], [1])
  restartAs(on, 1, KAFKA_FEATURES)
  put(on, GROUP, 'jobs', BACKOFF, '5')
  t.match(restartAs(on, 2, KAFKA_FEATURES).errorMessage, /Apache Kafka cannot join: group jobs sets moldau\.share/)
  t.equal(startKafkaController(on), ErrorCode.UNSUPPORTED_VERSION)
  t.equal(restartAs(on, 1, KAFKA_FEATURES).errorCode, ErrorCode.NONE)
  alter(on, GROUP, 'jobs', BACKOFF, null)
  t.equal(restartAs(on, 2, KAFKA_FEATURES).errorCode, ErrorCode.NONE)
})

test('tiered topics, mirrors and a restore are in use; back-ups and settings of brokers are not', async t => {
  const on = withTopic([1], [1], { 'retention.ms': '5' })
  claimStore(on)
  put(on, BROKER, '', 'moldau.remote.store', 's3://b')
  t.strictSame(ownFeaturesInUse(on.image), [])
  put(on, TOPIC, 'a', 'remote.storage.enable', 'TRUE')
  restartAs(on, 2, controllerFeatures(true))
  for (const [id, broker] of on.image.brokers) on.image.brokers.set(id, { ...broker, machine: 'big' })
  put(on, 101, 'standby', 'mirror', '{}')
  put(on, 100, 'cluster', 'restore', '{}')
  t.strictSame(
    ownFeaturesInUse(on.image).map(each => ownFeatureText(each).split(/[,;]/)[0]),
    [
      'topic a is tiered',
      'the cluster has several brokers on one machine',
      'the cluster has a mirror',
      'the cluster is being restored'
    ]
  )
})

test("Kafka's first node removes the entries about the store, and none is written while it stays", async t => {
  for (const join of [(on: ControllerState) => restartAs(on, 2, KAFKA_FEATURES), startKafkaController]) {
    const on = withTopic([1, 2], [1])
    t.equal(claimStore(on, [100]), ErrorCode.NONE)
    join(on)
    t.equal(storeEntry(on.image, 'cluster', 'owner'), null)
    t.equal(claimStore(on, [100]), ErrorCode.UNSUPPORTED_VERSION)
  }
})

test('the entries of a tiered topic stay when a node of Kafka starts again', async t => {
  const on = withTopic([1, 2], [1])
  startKafkaController(on)
  put(on, 100, 'cluster', 'owner', '{}')
  put(on, TOPIC, 'a', 'remote.storage.enable', 'true')
  t.equal(startKafkaController(on), ErrorCode.NONE)
  t.equal(storeEntry(on.image, 'cluster', 'owner'), '{}')
})

test('only entries of the resource type of mirrors count as a mirror', async t => {
  const on = withTopic([1, 2], [1])
  put(on, MIRROR_STATE.resourceType + 1, 'other', 'name', '{}')
  t.strictSame(ownFeaturesInUse(on.image), [])
  put(on, MIRROR_STATE.resourceType, OF_MIRRORS, 'name', '{}')
  t.match(ownFeaturesInUse(on.image)[0]?.text, /has a mirror/)
})
