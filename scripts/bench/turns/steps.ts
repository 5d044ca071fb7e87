// The requests of `npm run bench -- turns`.
import { ErrorCode } from '../../../protocol/errors.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { Codec } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, type ClusterAdmin, COORDINATOR_ERRORS, untilDone } from '../client/preparation.ts'
import { PRODUCE_VERSION } from '../client/request.ts'

interface Setup {
  /** Connected to the first broker. */
  readonly admin: ClusterAdmin
  readonly brokerIds: number[]
  readonly partitions: number
  /** The brokers that have compacted a log. */
  readonly cleaned: ReadonlySet<number>
  /** Pauses the last of three or more brokers for a moment, so that one response brings it nearly all batches. */
  readonly pauseFollower: () => Promise<void>
  readonly measure: (name: string, work: () => Promise<unknown>) => Promise<void>
}

const TIMEOUT_MS = 60_000
const RECORD_BYTES = 300
const indexes = (count: number): number[] => [...Array(count).keys()]

export async function runSteps(setup: Setup): Promise<void> {
  const { admin, partitions, cleaned, brokerIds, measure } = setup
  const small = batchOf(RECORD_BYTES, 'none')
  const sendToAll = () => Promise.all([setup.pauseFollower(), send(setup, 'wide', partitions, small)])
  await measure('CreateTopics', () => create(setup, 'wide', partitions))
  await measure('first Produce to all partitions', sendToAll)
  await measure('second Produce', sendToAll)
  await measure('ListOffsets by time', () => lookUp(setup, 'wide'))
  await measure('20 members join (KIP-848)', () => join(setup, 'wide', 20))
  await create(setup, 'compressed', 24)
  await measure('24 gzip batches of 840 KB', () => send(setup, 'compressed', 24, batchOf(840_000, 'gzip')))
  await create(setup, 'recompressed', 8, { 'compression.type': 'gzip' })
  await measure('8 zstd batches of 840 KB, stored as gzip', () =>
    send(setup, 'recompressed', 8, batchOf(840_000, 'zstd'))
  )
  await create(setup, 'compacted', 1, { 'cleanup.policy': 'compact', 'segment.bytes': String(2 ** 21) })
  await measure('compaction of gzip batches of 9 MB', async () => {
    for (let count = 0; count < 5; count++) await send(setup, 'compacted', 1, batchOf(9_000_000, 'gzip'))
    await untilDone('compaction', async () => cleaned.size === brokerIds.length || null)
  })
  await measure('DeleteTopics', () => admin.deleteTopics(['wide']))
}

/** Some keys repeat, so that compaction has to rewrite the batch. */
function batchOf(bytes: number, compression: Codec): Buffer {
  const records = indexes(bytes / RECORD_BYTES).map(() => ({
    timestamp: Date.now(),
    key: Buffer.from(Math.random().toFixed(6)),
    value: Buffer.from(String(Math.random()).padEnd(RECORD_BYTES - 20, ' the request was completed'))
  }))
  return buildBatch({ compression, records })
}

async function create({ admin, brokerIds }: Setup, name: string, count: number, settings: Record<string, string> = {}) {
  const assignments = indexes(count).map(partitionIndex => ({ partitionIndex, brokerIds }))
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  check('CreateTopics', (await ask(admin.pipe, createTopics, 5, { topics, timeoutMs: TIMEOUT_MS })).topics)
  await admin.topic(name, count)
}

async function send({ admin }: Setup, name: string, count: number, records: Buffer): Promise<void> {
  const topicData = [{ name, partitionData: indexes(count).map(index => ({ index, records })) }]
  await untilDone(`records in ${name}`, async () => {
    const { responses } = await ask(admin.pipe, produce, PRODUCE_VERSION, {
      acks: -1,
      timeoutMs: TIMEOUT_MS,
      topicData
    })
    return responses[0]!.partitionResponses.every(each => each.errorCode === ErrorCode.NONE) || null
  })
}

async function lookUp({ admin, partitions }: Setup, name: string): Promise<void> {
  const topics = [{ name, partitions: indexes(partitions).map(partitionIndex => ({ partitionIndex, timestamp: 1 })) }]
  check('ListOffsets', (await ask(admin.pipe, listOffsets, 7, { replicaId: -1, topics })).topics[0]!.partitions)
}

async function join({ admin }: Setup, topic: string, count: number): Promise<void> {
  const groupId = 'turns'
  const coordinator = await admin.coordinator(groupId)
  const pipes = await Promise.all(indexes(count).map(() => Pipe.open(coordinator)))
  const request = {
    groupId,
    memberEpoch: 0,
    rebalanceTimeoutMs: TIMEOUT_MS,
    subscribedTopicNames: [topic],
    topicPartitions: []
  }
  const joins = pipes.map((pipe, index) =>
    untilDone('a join', async () => {
      const response = await ask(pipe, consumerGroupHeartbeat, 1, { ...request, memberId: `member-${index}` })
      return COORDINATOR_ERRORS.has(response.errorCode) ? null : response
    })
  )
  check('ConsumerGroupHeartbeat', await Promise.all(joins))
  for (const pipe of pipes) pipe.close()
}

function check(what: string, results: readonly { readonly errorCode: number }[]): void {
  const failed = results.find(each => each.errorCode !== ErrorCode.NONE)
  if (failed) throw new Error(`${what} failed with error ${failed.errorCode}`)
}
