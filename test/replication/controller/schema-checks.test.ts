// Schema validation can be turned on only when no registered broker would ignore it.
import { test } from 'tap'
import { decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import { CHECKS_SCHEMAS } from '../../../replication/controller/configs/schema-checks.ts'
import { run, withTopic } from './cluster.ts'

const VALUES = 'confluent.value.schema.validation'

test('a broker that has not announced schema validation keeps it from being turned on', async t => {
  t.equal(withTopic([1], [1], { [VALUES]: 'true' }).image.topicsByName.size, 0)
  const on = withTopic([1, 2], [1])
  const set = (name: string, value: string) => {
    const resource = { resourceType: 2, resourceName: 'a', configs: [{ name, configOperation: 0, value }] }
    return run(on, decideIncrementalAlterConfigs(on.image, [resource], false, on.rules))[0]?.errorMessage
  }
  const upgrade = (id: number): void => {
    const broker = on.image.brokers.get(id)!
    on.image.brokers.set(id, { ...broker, features: [...broker.features, CHECKS_SCHEMAS] })
  }
  upgrade(1)
  for (const name of [VALUES, 'redpanda.key.schema.id.validation', 'moldau.schema.payload.validation'])
    t.match(set(name, 'TRUE'), /broker 2 cannot validate schemas; upgrade it first/)
  t.equal(set(VALUES, 'false'), null)
  upgrade(2)
  t.equal(set(VALUES, 'true'), null)
})
