// A topic can be tiered only while no node runs Apache Kafka and every broker has a store.
import { test } from 'tap'
import { decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import {
  type TieringFacts,
  tieredTopicRefusal,
  tieringMarks
} from '../../../replication/controller/object-store/tiering-checks.ts'
import { run, withTopic } from './cluster.ts'

const ON = { 'remote.storage.enable': 'true' }
const WITH_STORE = { startsWithStore: true, refusesTiering: false }

function twoBrokers() {
  const on = withTopic([1, 2], [1])
  const alter = (resourceType: number, resourceName: string, settings: Record<string, string | null>) => {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: value ? 0 : 1 }))
    const resources = [{ resourceType, resourceName, configs }]
    return run(on, decideIncrementalAlterConfigs(on.image, resources, false, on.rules))[0]?.errorMessage
  }
  return {
    image: on.image,
    topic: (settings: Record<string, string | null>) => alter(2, 'a', settings),
    brokers: (settings: Record<string, string | null>) => alter(4, '', settings),
    restart(id: number, facts?: TieringFacts) {
      on.image.brokers.set(id, { ...on.image.brokers.get(id)!, features: tieringMarks(facts) })
    }
  }
}

test('tiering needs brokers that allow it and have a store', async t => {
  t.equal(withTopic([1], [1], ON).image.topicsByName.size, 0)
  const { topic, brokers, restart } = twoBrokers()
  restart(1, WITH_STORE)
  restart(2, { ...WITH_STORE, refusesTiering: true })
  t.match(topic(ON), /broker 2 has remote\.log\.storage\.system\.enable=false/)
  restart(2)
  t.match(topic(ON), /broker 2 has no object store configured; set moldau\.remote\.store/)
  t.equal(brokers({ 'moldau.remote.store': 's3://b' }), null)
  t.equal(topic(ON), null)
  t.match(brokers({ 'moldau.remote.store': null }), /cannot be removed while topics are tiered, such as a/)
  restart(2, WITH_STORE)
  t.equal(brokers({ 'moldau.remote.store': null }), null)
})

test('a voter of Kafka and an internal topic prevent tiering', async t => {
  const { image, restart } = twoBrokers()
  for (const id of [1, 2]) restart(id, WITH_STORE)
  const refusal = (name: string, voters: number[]) =>
    tieredTopicRefusal(image, name, new Map(Object.entries(ON)), voters)
  t.equal(refusal('a', [100]), null)
  image.controllers.set(100, { ...image.controllers.get(100)!, features: [] })
  t.match(refusal('a', [100]), /node 100 runs Apache Kafka/)
  t.equal(refusal('a', [1]), null, 'a controller that has left the quorum does not count')
  t.match(refusal('__consumer_offsets', [1]), /an internal topic cannot be tiered/)
})

test('a tiered topic stays tiered unless its remote records may be deleted, and inherits no compaction', async t => {
  const { topic, brokers, restart } = twoBrokers()
  for (const id of [1, 2]) restart(id, WITH_STORE)
  t.equal(topic(ON), null)
  t.match(brokers({ 'log.cleanup.policy': 'compact' }), /the tiered topic a cannot be compacted/)
  for (const value of ['false', null])
    t.match(topic({ 'remote.storage.enable': value }), /needs remote\.log\.delete\.on\.disable=true/)
  t.equal(topic({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }), null)
  t.equal(brokers({ 'log.cleanup.policy': 'compact' }), null)
})
