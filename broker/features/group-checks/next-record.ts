// Finds the next record that an application would get. Many consumers do not commit past transaction markers, aborted
// records or what compaction has removed, so lag alone does not show that a record waits.
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { Holds } from '../../../protocol/memory-pool.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { type AbortedStart, isAborted } from '../../../protocol/records/aborted.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  isControl,
  lastOffset,
  lastOffsetDelta,
  maxTimestamp,
  NO_TIMESTAMP,
  recordCount
} from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { isRemote } from '../../fetch/store-reads.ts'
import type { Search } from '../../groups/troubles/examination.ts'
import type { NextRecord } from '../../groups/troubles/facts.ts'
import type { ReplicaLink } from '../../partitions/fetchers/leader-link.ts'
import type { Partition } from '../../partitions/partition/partition.ts'

/** The next examination continues where this one has stopped. */
const BATCHES_MAX = 32
/** The newest version of Fetch with topic names. */
const FETCH_VERSION = 12
const FETCH_MS = 500

/** Reads one batch. Returns its first record from `from` on, or the offset after the batch, or null if it is unreadable. */
export type ReadBatch = (from: Offset) => Promise<NextRecord | Offset | null>

export async function runSearch({ from, end, found }: Search, read: ReadBatch): Promise<void> {
  let offset = from
  for (let batches = 0; batches < BATCHES_MAX && offset < end; batches++) {
    const result = await read(offset)
    if (result === null) break
    if (typeof result !== 'number') return found(result)
    offset = result
  }
  found(offset)
}

export function fromReplica(partition: Partition): ReadBatch {
  return async from => {
    const upto = partition.lastStableOffset
    // A request to the object store costs too much for this, so only a last offset is taken for a possible marker.
    if (isRemote(partition, from)) return upto - from > 1 ? { offset: from, timestamp: NO_TIMESTAMP } : null
    if (from < partition.logStartOffset || from >= upto) return null
    const holds = new Holds()
    try {
      const read = await partition.log.read(from, { upto, maxBytes: 1, minOneMessage: true, holds })
      return firstIn(read.records[0], from, partition.log.abortedIn(from, read))
    } finally {
      holds.letGo()
    }
  }
}

export function fromLeader(link: ReplicaLink, { topic, partition }: TopicPartition): ReadBatch {
  return async fetchOffset => {
    const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 }] }]
    const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1, isolationLevel: READ_COMMITTED, topics }
    const fetched = (await link.send(fetch, FETCH_VERSION, request, FETCH_MS)).responses[0]?.partitions[0]
    if (fetched?.errorCode !== ErrorCode.NONE) return null
    return firstIn(fetched.records, fetchOffset, fetched.abortedTransactions ?? [])
  }
}

export function firstIn(
  batch: Buffer | null | undefined,
  from: Offset,
  aborted: readonly AbortedStart[]
): NextRecord | Offset | null {
  if (!batch || batch.length < BATCH_HEADER_BYTES) return null
  const base = baseOffset(batch, 0)
  const after = lastOffset(batch, 0) + 1
  const timestamp = maxTimestamp(batch, 0)
  if (isControl(batch, 0) || isAborted(batch, 0, aborted)) return after
  if (recordCount(batch, 0) > lastOffsetDelta(batch, 0)) return { offset: Math.max(from, base), timestamp }
  // Compaction has left gaps in the batch.
  for (const { offset } of decodeRecords(batch, 0)) if (offset >= from) return { offset, timestamp }
  return after
}
