// The client's interfaces meet a broker of another cluster at an address that they know.
import { type Test, test } from 'tap'
import { ClusterIdentity } from '../../../clients/cluster/identity.ts'
import { queue } from '../../../clients/index.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { until } from '../../harness/waiting.ts'
import { numbers, Stage } from '../kafkajs/stage.ts'

const REFUSAL = /belongs to cluster .* may have lost its data/
const CHANGE = /belongs to cluster .* The client continues there/
const HOUR_MS = 3_600_000

async function emptyBrokerAt(t: Test, port: number, topics: string[]) {
  const broker = await startBroker({ settings: { listeners: `PLAINTEXT://127.0.0.1:${port}` }, topics })
  t.teardown(() => broker.stop())
  return broker
}

test('clients refuse a node that has started a cluster of its own, and go on when their cluster is back', async t => {
  const cluster = await startCluster({ settings: { 'offsets.topic.num.partitions': 1 }, topics: ['jobs:3'] })
  const stage = await new Stage(t, cluster).create(3)
  t.teardown(() => cluster.stop())
  const { port } = cluster.node(1)
  await stage.member({ sessionTimeout: 1_000_000 })
  const { put } = await stage.producer({ retry: { retries: HOUR_MS } })
  await put(numbers(3), 3)
  const jobs = queue('jobs', { bootstrap: cluster.bootstrap })
  await jobs.add('before')
  const command = await Remote.connect({ addresses: [{ host: '127.0.0.1', port }], identity: new ClusterIdentity() })
  t.teardown(() => command.close())
  await command.metadata([])

  await Promise.all([1, 2, 3].map(each => cluster.kill(each)))
  const foreign = await emptyBrokerAt(t, port, [`${stage.topic}:3`, 'jobs:3'])
  const sent = Promise.all([put(numbers(3, 3), 3), jobs.add('after')])
  await t.rejects(command.metadata([]), REFUSAL)
  await t.rejects(command.another(), REFUSAL)
  await t.rejects(stage.producer({ retry: { retries: 0 } }), /Connection error/, 'a new producer knows the cluster too')
  await until(() => stage.logs.some(each => REFUSAL.test(each.message)))
  t.strictSame([await foreign.records(stage.topic), await foreign.records('jobs')], [[], []])

  await foreign.stop()
  await Promise.all([1, 2, 3].map(each => cluster.restart(each)))
  await sent
  t.strictSame([...new Set(await stage.handledWith(numbers(6)))], numbers(6))
  t.equal((await cluster.records('jobs')).length, 2)
  await jobs.close()
})

test('clients follow a recreated broker, and say so once', async t => {
  const first = await startBroker({ topics: ['jobs:1'] })
  const stage = await new Stage(t, first).create()
  const { put } = await stage.producer()
  await put(['0'])
  const warnings: string[] = []
  const jobs = queue('jobs', { bootstrap: first.bootstrap, onWarning: each => warnings.push(each.message) })
  await jobs.add('before')

  await first.stop()
  const second = await emptyBrokerAt(t, first.port, [`${stage.topic}:1`, 'jobs:1'])
  await put(['1'])
  await jobs.add('after')
  await jobs.close()
  const stored = [...(await second.records(stage.topic)), ...(await second.records('jobs'))]
  t.strictSame(
    stored.map(each => each.text),
    ['1', 'after']
  )
  t.equal(stage.logs.filter(each => CHANGE.test(each.message)).length, 1)
  t.equal(warnings.filter(each => CHANGE.test(each)).length, 1)
})
