// A leader of this version stores batches of kafkajs whose sequence numbers repeat. Followers that run another program
// must replicate them.
import assert from 'node:assert/strict'
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ConfigOperation } from '../../../replication/controller/configs/configs.ts'
import { sendToFirst } from './cluster-requests.ts'
import { until } from './suite.ts'

const LIMIT_MS = 30_000
const TOPIC = 'reused-sequences'
const WRITES = [
  { value: 'a', baseSequence: 0, offset: 0 },
  { value: 'b', baseSequence: 0, offset: 1 },
  { value: 'b', baseSequence: 0, offset: 1 },
  { value: 'c', baseSequence: 1, offset: 2 }
]

/** `leader` is the address of the first of `brokerIds`. */
export async function expectReusedSequencesReplicated(leader: string, brokerIds: number[]): Promise<void> {
  const configs = [{ name: 'min.insync.replicas', value: String(brokerIds.length) }]
  const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments: [{ brokerIds }], configs }]
  await sendToFirst(leader, createTopics, 7, { topics, timeoutMs: LIMIT_MS })
  await until('the leader knows the topic', LIMIT_MS, async () => {
    const known = await sendToFirst(leader, metadata, 9, { topics: [{ name: TOPIC }], allowAutoTopicCreation: false })
    return known.topics[0]?.partitions[0]
  })
  for (const { value, baseSequence, offset } of WRITES) {
    const record = { timestamp: Date.now(), key: null, value: Buffer.from(value) }
    const records = buildBatch({ producerId: 7, producerEpoch: 0, baseSequence, records: [record] })
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    const { responses } = await sendToFirst(leader, produce, 7, { acks: -1, timeoutMs: LIMIT_MS, topicData })
    const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
    assert.deepEqual([errorCode, baseOffset], [ErrorCode.NONE, offset])
  }
  // `doctor` warns about a topic that needs all its replicas.
  const removal = { name: 'min.insync.replicas', configOperation: ConfigOperation.DELETE, value: null }
  const resources = [{ resourceType: ResourceType.TOPIC, resourceName: TOPIC, configs: [removal] }]
  await sendToFirst(leader, incrementalAlterConfigs, 1, { resources })
}
