// What a registry answers while most replicas of its topic are down, and while it is short of time.
import { type Test, test } from 'tap'
import { Permissions } from '../../../../../broker/features/schemas/registry/permissions.ts'
import { Registry, type RegistryOptions } from '../../../../../broker/features/schemas/topic/registry.ts'
import { BROKER_PORT } from '../../../../../clients/simulate/world/layout.ts'
import { SimulatedCluster } from '../../../../../clients/simulate/world/world.ts'
import { avro } from '../../../../../protocol/schema-formats/avro/avro.ts'
import { pause } from '../../../../../storage/files/pause.ts'
import { type Json, record } from './memory-registry.ts'

const LIMIT_MS = 60_000
const REGISTER = 'POST /subjects/one/versions'

/** All nodes vote, and the first three have the topic. */
async function started(t: Test, brokers: number) {
  const world = new SimulatedCluster({ seed: 1, brokers })
  t.teardown(() => world.end())
  await world.start()
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3].slice(0, brokers) }]
  const configs = [
    { name: 'cleanup.policy', value: 'compact' },
    { name: 'min.insync.replicas', value: '2' }
  ]
  const topics = [{ name: '_schemas', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await world.until(world.node(1).services!.channel.createTopics({ topics, timeoutMs: LIMIT_MS }), LIMIT_MS)
  const { clock, network } = world.client('registry')
  const registryOn = (nodeId: number, more: Partial<RegistryOptions> = {}) => {
    const registry = new Registry({
      nodeId,
      address: { host: world.node(nodeId).host, port: BROKER_PORT },
      topic: '_schemas',
      clusterId: 'cluster',
      defaultLevel: 'FULL_TRANSITIVE',
      ignoredGroups: [],
      bytesMax: Number.POSITIVE_INFINITY,
      network: () => network,
      clock,
      random: world.node(nodeId).process!.random,
      loadFormat: async () => avro,
      compare: null,
      replication: () => ({ replicationFactor: 1, replicationGoal: 0 }),
      onChange: () => {},
      onSkipped: () => {},
      onFailed: error => t.error(error),
      ...more
    })
    world.node(nodeId).services!.metadata.onChange((_, { partitions }) => {
      if (partitions.size > 0) registry.partitionChanged()
    })
    return async (line: string, schema?: string): Promise<Json> => {
      const [method = '', url = ''] = line.split(' ')
      return JSON.parse(
        (await registry.answer({ method, url, body: JSON.stringify({ schema }) }, Permissions.all())).body
      )
    }
  }
  return { world, clock, registryOn, done: (work: Promise<Json>) => world.until(work, LIMIT_MS) }
}

for (const fault of ['kill', 'pause'] as const) {
  for (const brokers of [3, 5]) {
    test(`the last replica gives schemas after a ${fault} of two of ${brokers} voters`, async t => {
      const { world, clock, registryOn, done } = await started(t, brokers)
      await done(registryOn(1)(REGISTER, '"int"'))
      await done(pause(clock, 1000))
      for (const id of [1, 2]) world.node(id)[fault]()
      await done(pause(clock, 20_000))
      const ask = registryOn(brokers)
      t.equal((await done(ask('GET /schemas/ids/1'))).schema, '"int"')
      t.equal((await done(ask(REGISTER, '"int"'))).id, 1)
      const latest = await done(ask('GET /subjects/one/versions/latest'))
      const unknown = await done(ask('GET /schemas/ids/2'))
      t.strictSame(
        [latest.id ?? latest.error_code, unknown.error_code],
        brokers === 5 ? [1, 40403] : [50002, 50002],
        'only with a controller is it sure to have all'
      )
    })
  }
}

test('a request that waits for a frozen leader is answered within 3 s of the freeze', async t => {
  const { world, clock, registryOn, done } = await started(t, 3)
  const ask = registryOn(2)
  await done(ask(REGISTER, '"int"'))
  await done(pause(clock, 3000))
  const frozenMs = world.nowMs
  world.node(1).pause()
  await done(pause(clock, 1400))
  t.equal((await done(ask('GET /subjects/one/versions/latest'))).id, 1)
  t.ok(world.nowMs - frozenMs <= 3000, `${world.nowMs - frozenMs} ms`)
})

test('long work delays no schema by id, ends in an error that clients retry, and is continued', async t => {
  const { clock, registryOn, done } = await started(t, 1)
  const wide = (more: number): string => record(...Array.from({ length: 150 + more }, (_, index) => `f${index}`))
  const quick = registryOn(1)
  for (let more = 0; more < 10; more++) await done(quick(REGISTER, wide(more)))
  let spentMs = 0
  const parse: typeof avro.parse = (source, isNew) => {
    spentMs += 500
    return avro.parse(source, isNew)
  }
  const slow = registryOn(1, {
    clock: { ...clock, monotonicMs: () => clock.monotonicMs() + spentMs },
    loadFormat: async () => ({ ...avro, parse }),
    compare: () => pause(clock, 2000).then(() => [])
  })
  const registration = slow(REGISTER, wide(10))
  await done(pause(clock, 1000))
  t.equal((await done(Promise.race([registration, slow('GET /schemas/ids/1')]))).schema, wide(0))
  t.equal((await done(registration)).error_code, 50002)
  t.equal((await done(slow(REGISTER, wide(10)))).version, 11)
})
