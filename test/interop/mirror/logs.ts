// Reads whole logs from either cluster, with aborted records and markers, in versions that Kafka 2.8 has too. Brokers
// that do not answer are passed over.
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { sendToEach } from '../frame/cluster-requests.ts'
import { until } from '../frame/suite.ts'

export const LIMIT_MS = 120_000
const TIMESTAMPS = { start: -2, end: -1 }
/** The last version with which only the leader answers. */
const FETCH_VERSION = 10
const COMMIT = 1

export interface Entry extends LogRecord {
  readonly kind: 'plain' | 'transactional' | 'marker'
  readonly codec: batch.Codec
  readonly producerId: number
}

export async function askAll<A extends Api>(
  bootstrap: string,
  api: A,
  version: number,
  request: RequestDraft<A>
): Promise<ResponseOf<A>[]> {
  const each = bootstrap.split(',').map(address => sendToEach(address, api, version, request).catch(() => []))
  return (await Promise.all(each)).flat()
}

/** The first or the end offset of each partition. Waits until the topic exists and has its leaders. */
export function offsetsOf(bootstrap: string, name: string, which: 'start' | 'end'): Promise<number[]> {
  return until(`the leaders of ${name}`, LIMIT_MS, async () => {
    const views = await askAll(bootstrap, metadata, 9, { topics: [{ name }], allowAutoTopicCreation: false })
    const length = Math.max(0, ...views.map(each => each.topics[0]?.partitions.length ?? 0))
    const partitions = Array.from({ length }, (_, partitionIndex) => ({ partitionIndex, timestamp: TIMESTAMPS[which] }))
    const responses = await askAll(bootstrap, listOffsets, 5, { replicaId: -1, topics: [{ name, partitions }] })
    const led = responses.flatMap(each => each.topics[0]?.partitions ?? []).filter(each => each.errorCode === 0)
    const offsets = partitions.map((_, index) => led.find(each => each.partitionIndex === index)?.offset ?? -1)
    return length > 0 && !offsets.includes(-1) ? offsets : undefined
  })
}

/** The entries of each partition, up to its high watermark at the time of the call. */
export async function logsOf(bootstrap: string, topic: string): Promise<Entry[][]> {
  const starts = await offsetsOf(bootstrap, topic, 'start')
  const ends = await offsetsOf(bootstrap, topic, 'end')
  const logOf = async (start: number, partition: number): Promise<Entry[]> => {
    const entries: Entry[] = []
    for (let offset = start; offset < ends[partition]!;) {
      const bytes = await fetchFrom(bootstrap, topic, partition, offset)
      for (const at of batch.batchesOf(bytes)) {
        entries.push(...entriesOf(bytes, at).filter(each => each.offset >= offset))
        offset = batch.lastOffset(bytes, at) + 1
      }
    }
    return entries
  }
  return await Promise.all(starts.map(logOf))
}

function fetchFrom(bootstrap: string, topic: string, partition: number, fetchOffset: number): Promise<Buffer> {
  const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 10_000_000 }] }]
  return until(`offset ${fetchOffset} of ${topic}-${partition}`, LIMIT_MS, async () => {
    const responses = await askAll(bootstrap, fetch, FETCH_VERSION, { replicaId: -1, maxWaitMs: 0, topics })
    const all = responses.map(each => each.responses[0]?.partitions[0]?.records as Buffer | undefined)
    return all.find(each => (each?.length ?? 0) > 0)
  })
}

function entriesOf(bytes: Buffer, at: number): Entry[] {
  batch.checkBatch(bytes, at)
  const kind = batch.isControl(bytes, at) ? 'marker' : batch.isTransactional(bytes, at) ? 'transactional' : 'plain'
  const ofBatch = { kind, codec: batch.compressionOf(bytes, at), producerId: batch.producerId(bytes, at) } as const
  return [...decodeRecords(bytes, at)].map(record => ({ ...record, ...ofBatch }))
}

/** The records outside of transactions, and those whose next marker is a commit. */
export function committedOf(log: readonly Entry[]): Entry[] {
  const commits = new Map<number, boolean>()
  const isCommitted = ({ kind, producerId, key }: Entry): boolean => {
    if (kind === 'marker') commits.set(producerId, key?.readInt16BE(2) === COMMIT)
    return kind === 'plain' || (kind === 'transactional' && commits.get(producerId) === true)
  }
  return log.toReversed().filter(isCommitted).reverse()
}
