// Which producers a broker sends away when it is cut off from the other nodes.
import { test } from 'tap'
import { type Connection, connect } from '../../clients/connection.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { startCluster } from '../harness/brokers.ts'
import { until } from '../harness/waiting.ts'

async function write(client: Connection, name: string): Promise<boolean> {
  const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.from('x') }] })
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const { responses } = await client.send(produce, 9, { acks: -1, timeoutMs: 5000, topicData })
  return responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE
}

test('an isolated broker keeps the producers of partitions that no other broker has', async t => {
  const cluster = await startCluster()
  t.teardown(() => cluster.stop())
  const admin = cluster.kafka().admin()
  await admin.connect()
  const producerOf = async (topic: string, replicas: number[]): Promise<Connection> => {
    await admin.createTopics({ topics: [{ topic, replicaAssignment: [{ partition: 0, replicas }] }] })
    const client = await connect('127.0.0.1', cluster.node(1).port)
    t.teardown(() => client.destroy())
    await until(() => write(client, topic), `a write to ${topic}`)
    return client
  }
  const kept = await producerOf('single', [1])
  const sentAway = await producerOf('replicated', [1, 2, 3])
  cluster.partition([1], [2, 3])
  await sentAway.closed
  t.equal(await write(kept, 'single'), true)
  cluster.heal()
})
