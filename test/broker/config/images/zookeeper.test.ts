// Brokers that name a ZooKeeper must not become separate clusters, and a single one still starts.
import { test } from 'tap'
import { listenersOf, load } from './container.ts'

const ZOOKEEPER = { KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181' }
const TWO_REPLICAS = { KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '2' }
const at = (host: string) => ({ KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://${host}:9092` })

test('a new broker is refused if its settings need others', async t => {
  const signs: [Record<string, string>, RegExp][] = [
    [TWO_REPLICAS, /offsets.topic.replication.factor=2 needs other brokers/],
    [{ KAFKA_BROKER_ID: '1', KAFKA_DEFAULT_REPLICATION_FACTOR: '3' }, /default.replication.factor=3 needs/],
    [{ KAFKA_MIN_INSYNC_REPLICAS: '2' }, /min.insync.replicas=2 needs/],
    [{ KAFKA_BROKER_ID: '2', KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1' }, /its id 2 suggests other brokers/],
    [{ KAFKA_CFG_NODE_ID: '1002' }, /its id 1002 suggests/]
  ]
  for (const [env, sign] of signs) await t.rejects(load({ ...ZOOKEEPER, ...env }), sign)
  await t.rejects(
    load({ KAFKA_CFG_ZOOKEEPER_CONNECT: 'z', KAFKA_BROKER_ID: '3', ...TWO_REPLICAS }),
    /KAFKA_CFG_NODE_ID: 3/
  )
  await t.rejects(load(TWO_REPLICAS, { file: { path: 'a', text: 'zookeeper.connect=z\nbroker.id=3' } }), /node.id=3/)
})

test('a single broker, and one that has data, start with a warning', async t => {
  const ids = ['0', '1', '1001'].map(id => ({ KAFKA_BROKER_ID: id }))
  const singles = [{}, ...ids, ...['kafka-0.internal', 'broker2', 'kafka-b'].map(at)]
  for (const env of singles) t.match((await load({ ...ZOOKEEPER, ...env })).warnings.join(), /is a cluster of its own/)
  const files = { '/data/meta.properties': 'version=1\nnode.id=2\ncluster.id=abc\n' }
  t.match(
    (await load({ ...ZOOKEEPER, ...TWO_REPLICAS, KAFKA_BROKER_ID: '2' }, { files })).warnings.join(),
    /is a cluster of its own/
  )
  const withNewDisk = { ...TWO_REPLICAS, ...ZOOKEEPER, KAFKA_BROKER_ID: '2', KAFKA_LOG_DIRS: '/new,/data' }
  t.match((await load(withNewDisk, { files })).warnings.join(), /is a cluster of its own/)
})

test('the lines of the refusal are accepted, and keep the protocol between brokers', async t => {
  const env = {
    ...ZOOKEEPER,
    ...TWO_REPLICAS,
    KAFKA_BROKER_ID: '2',
    KAFKA_ADVERTISED_LISTENERS: 'OUTER://localhost:9093,INNER://b:19093',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'OUTER:PLAINTEXT,INNER:SSL',
    KAFKA_INTER_BROKER_LISTENER_NAME: 'INNER'
  }
  const advice = String(await load(env).catch(error => error)).replace('...', '1@a:9490')
  const lines = [...advice.matchAll(/^ +(\w+): (.*)$/gm)].map(each => each.slice(1))
  const loaded = await load({ ...env, ...Object.fromEntries(lines) })
  t.strictSame(listenersOf(loaded), ['OUTER PLAINTEXT :9093', 'INNER SSL :19093', 'CONTROLLER SSL :9490'])
  t.strictSame(loaded.config.get('controller.quorum.voters'), ['2@b:9490', '1@a:9490'])
})
