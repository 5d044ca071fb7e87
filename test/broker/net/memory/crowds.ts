// Crowds of slow and frozen clients, and the requests of a well-behaved client beside them. The same crowds meet a
// simulated cluster (test/simulate/slow-clients.test.ts) and a broker with real sockets (slow-clients.test.ts).
import assert from 'node:assert/strict'
import type { Connection } from '../../../../clients/connection.ts'
import { encodeRequest } from '../../../../protocol/frame.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { describeConfigs } from '../../../../protocol/messages/describe-configs.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import type { Api, RequestDraft } from '../../../../protocol/schema.ts'
import type { Manner } from './slow-client.ts'

const MB = 1_000_000
/** The size of the first record of the topic `scans`. */
export const SCAN_BYTES = 6 * MB
const HOUR_MS = 3_600_000

/** The least memory: about 20 MB for large requests, and 4 MiB for responses. */
export const LITTLE_MEMORY = { 'moldau.memory.bytes': 0, 'socket.request.max.bytes': 8 * MB }

function frameOf<A extends Api>(api: A, version: number, request: RequestDraft<A>): Buffer {
  return Buffer.concat(encodeRequest(api, version, 1, 'slow', request))
}

export function produceOf(name: string, bytes: number): RequestDraft<typeof produce> {
  const records = buildBatch({ records: [{ timestamp: -1, key: null, value: Buffer.alloc(bytes, 'v') }] })
  return { acks: -1, timeoutMs: HOUR_MS, topicData: [{ name, partitionData: [{ index: 0, records }] }] }
}

export function fetchOf(topic: string, more: RequestDraft<typeof fetch> = {}): RequestDraft<typeof fetch> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MB }] }]
  return { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * MB, topics, ...more }
}

export const upload = (bytes: number): Buffer => frameOf(produce, 9, produceOf('uploads', bytes))
const scan = (more = {}): Buffer => frameOf(fetch, 12, fetchOf('scans', more))
const parked = (more = {}): Buffer => frameOf(fetch, 12, fetchOf('empty', { maxWaitMs: HOUR_MS, ...more }))
const times = (count: number, frame: Buffer): Buffer => Buffer.concat(Array(count).fill(frame))
/** A small request with a response of about 300 KB. */
const settings = (): Buffer => {
  const resources = Array(40).fill({ resourceType: 2, resourceName: 'orders', configurationKeys: null })
  return frameOf(describeConfigs, 4, { resources, includeDocumentation: true, includeSynonyms: true })
}
/** A Fetch request of about 1 MB. */
const LONG_NAMES = { forgottenTopicsData: Array(32).fill({ topic: 't'.repeat(31_000), partitions: [] }) }

export interface Crowd {
  readonly name: string
  readonly count: number
  readonly manner: () => Manner
  /** Set if no client of the crowd may be disconnected: each has its response after this many seconds. */
  readonly doneSeconds?: number
}

export const CROWDS: readonly Crowd[] = [
  { name: 'frozen consumers of a large record', count: 60, manner: () => ({ bytes: scan() }) },
  {
    name: 'frozen consumers with read_committed and many requests',
    count: 60,
    manner: () => ({ bytes: times(300, scan({ isolationLevel: 1 })) })
  },
  {
    name: 'slow consumers of a large record',
    count: 12,
    manner: () => ({ bytes: scan(), readsPerSecond: MB }),
    doneSeconds: 12
  },
  {
    name: 'slow producers',
    count: 40,
    manner: () => ({ bytes: upload(MB), firstBytes: 20_000, sendsPerSecond: 20_000, readsPerSecond: MB }),
    doneSeconds: 60
  },
  {
    name: 'producers that freeze in the middle of a request',
    count: 100,
    manner: () => ({ bytes: upload(MB), firstBytes: 100_000 })
  },
  {
    name: 'producers that announce the largest request and send single bytes',
    count: 100,
    manner: () => ({ bytes: upload(7.9 * MB), firstBytes: 6, sendsPerSecond: 1 })
  },
  {
    name: 'producers that begin the largest request and then send single bytes',
    count: 30,
    manner: () => ({ bytes: upload(7.9 * MB), firstBytes: 200_000, sendsPerSecond: 1 })
  },
  { name: 'clients that do not read large descriptions', count: 40, manner: () => ({ bytes: times(50, settings()) }) },
  {
    name: 'clients that ask for large descriptions behind a waiting fetch',
    count: 300,
    manner: () => ({ bytes: Buffer.concat([parked(), times(50, settings())]) })
  },
  { name: 'large fetches that wait', count: 40, manner: () => ({ bytes: parked(LONG_NAMES), readsPerSecond: MB }) },
  {
    name: 'large fetches behind a response that is not read',
    count: 40,
    manner: () => ({ bytes: Buffer.concat([parked({ maxWaitMs: 100 }), scan(), scan(), parked(LONG_NAMES)]) })
  }
]

/** Creates the topics with replicas on these brokers. */
export async function createAll(client: Connection, brokerIds: readonly number[]): Promise<void> {
  const topics = ['scans', 'uploads', 'orders', 'empty'].map(name => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs: [
      { name: 'max.message.bytes', value: String(8 * MB) },
      { name: 'message.timestamp.type', value: 'LogAppendTime' }
    ]
  }))
  const created = await client.send(createTopics, 7, { topics, timeoutMs: 10_000 })
  for (const each of created.topics) assert.equal(each.errorCode, 0, each.errorMessage ?? '')
}

export async function write(client: Connection, topic: string, bytes: number): Promise<void> {
  const { responses } = await client.send(produce, 9, produceOf(topic, bytes))
  assert.equal(responses[0]?.partitionResponses[0]?.errorCode, 0)
}

async function read(client: Connection, topic: string, bytes: number, isolationLevel = 0): Promise<void> {
  const { responses } = await client.send(fetch, 12, fetchOf(topic, { isolationLevel }))
  const records = responses[0]?.partitions[0]?.records
  assert(records?.includes(Buffer.alloc(bytes, 'v')), `the record of ${topic} is in the response`)
}

/** What the well-behaved client does, each on a new connection. */
export const ERRANDS: Readonly<Record<string, (client: Connection) => Promise<unknown>>> = {
  Metadata: client => client.send(metadata, 12, { topics: [{ name: 'orders' }] }),
  'a small Produce': client => write(client, 'orders', 10),
  'a small Fetch': client => read(client, 'orders', 10),
  'a large Produce': client => write(client, 'uploads', 1.1 * MB),
  'a large Fetch': client => read(client, 'scans', SCAN_BYTES, 1)
}
