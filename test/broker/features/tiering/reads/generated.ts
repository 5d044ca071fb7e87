// Remote logs of any shape, written directly to a store in memory, and a reader for them on a simulated clock.
import { loadConfig } from '../../../../../broker/config/config.ts'
import { RemoteCounts } from '../../../../../broker/features/tiering/counts.ts'
import { folderOf } from '../../../../../broker/features/tiering/reads/documents.ts'
import type { TieredPartition } from '../../../../../broker/features/tiering/reads/parts.ts'
import { RemoteReads } from '../../../../../broker/features/tiering/reads/reads.ts'
import type { StoreWaits } from '../../../../../broker/fetch/store-waits.ts'
import { systemRandom } from '../../../../../broker/runtime/clock.ts'
import { createLogger } from '../../../../../broker/runtime/logger.ts'
import { NO_REMOTE_LOG, type RemoteList, type RemoteSegment } from '../../../../../protocol/cluster/remote-log.ts'
import {
  baseOffset,
  batchesOf,
  lastOffset,
  maxTimestamp,
  partitionLeaderEpoch,
  putInt64
} from '../../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../../protocol/records/builder.ts'
import { crc32c } from '../../../../../protocol/records/crc32c.ts'
import type { Offset } from '../../../../../protocol/types.ts'
import { encodeDocument } from '../../../../../storage/remote/documents.ts'
import { dataKey, indexKey, newObjectId } from '../../../../../storage/remote/keys.ts'
import { type Chunk, INDEX } from '../../../../../storage/remote/segment-index.ts'
import { ListWriter } from '../../../../../storage/remote/segment-lists.ts'
import { MemoryStore } from '../../../../../storage/store/memory-store.ts'
import { SimulatedClock } from '../../../../harness/clock.ts'

export const ROUND_TRIP_MS = 30
const SEGMENTS_IN_LIST = 4

export interface SegmentDraft {
  readonly endOffset: Offset
  readonly chunks: readonly Buffer[]
}

/** A batch of one record. */
export function batchAt(offset: Offset, o: { bytes?: number; timestamp?: number } = {}): Buffer {
  const batch = buildBatch({
    records: [{ timestamp: o.timestamp ?? 1, key: null, value: Buffer.alloc(o.bytes ?? 10, offset) }]
  })
  putInt64(batch, offset, 0)
  return batch
}

/** Segments without gaps, in which each chunk is one batch of one record. */
export function evenSegments(
  count: number,
  chunks: number,
  batchOf: (offset: Offset) => Buffer = batchAt
): SegmentDraft[] {
  return Array.from({ length: count }, (_, segment) => ({
    endOffset: (segment + 1) * chunks,
    chunks: Array.from({ length: chunks }, (_, chunk) => batchOf(segment * chunks + chunk))
  }))
}

export function offsetsIn(records: readonly Buffer[]): Offset[] {
  return records.flatMap(bytes => [...batchesOf(bytes)].map(at => baseOffset(bytes, at)))
}

/** Waits as a fetch without records does. */
export function whenToRetry(reads: RemoteReads, { among, retryMs }: StoreWaits): Promise<void> {
  return new Promise(resolve => {
    for (const waiters of [null, ...among])
      reads.whenToRetry({ kind: 'wait', failure: null, retryMs, waiters }, resolve)
  })
}

export function readerOf(...set: string[]) {
  const clock = new SimulatedClock()
  const store = new MemoryStore({ clock, random: systemRandom })
  const { config } = loadConfig({ set })
  const counts = new RemoteCounts()
  const parts = {
    config,
    clock,
    counts,
    logger: createLogger({ level: 'silent' }),
    access: { open: async () => store }
  }
  let partitions = 0
  return {
    clock,
    store,
    counts,
    reads: new RemoteReads(parts),
    /** A partition with nothing on the disk. All but its last segments are in lists. */
    async partitionOf(drafts: readonly SegmentDraft[]) {
      const endOffset = drafts.at(-1)!.endOffset
      const nothing = async () => null
      const log = {
        logStartOffset: 0,
        localStartOffset: endOffset,
        offsetForTimestamp: nothing,
        maxTimestampOffset: nothing
      }
      const topicPartition = { topic: 'old', partition: partitions++ }
      const made = { topicId: 'id', topicPartition, leaderEpoch: 0, remote: NO_REMOTE_LOG, log }
      const partition = made as typeof made & TieredPartition
      const folder = folderOf(partition)
      store.faults.latencyMs = 0
      const segments = drafts.map((each, index) => write(store, folder, drafts[index - 1]?.endOffset ?? 0, each))
      const lists: RemoteList[] = []
      while (segments.length > SEGMENTS_IN_LIST) {
        const writer = new ListWriter({ sequence: 1, id: newObjectId(systemRandom) })
        writer.add(segments.splice(0, SEGMENTS_IN_LIST))
        lists.push(await writer.write(store, folder))
      }
      store.faults.latencyMs = ROUND_TRIP_MS
      partition.remote = { ...NO_REMOTE_LOG, sequence: 1, endOffset, lists, segments }
      return partition
    },
    /** Advances the clock until `work` has ended. Returns its result, and the time that it took. */
    async timed<T>(work: Promise<T>, stepMs = ROUND_TRIP_MS / 2): Promise<{ result: T; ms: number }> {
      const startMs = clock.monotonicMs()
      let ms = -1
      const ended = work.finally(() => (ms = clock.monotonicMs() - startMs))
      ended.catch(() => {})
      for (let steps = 0; ms < 0; steps++) {
        if (steps === 10_000) throw new Error('the work has not ended')
        await clock.advance(stepMs)
      }
      return { result: await ended, ms }
    }
  }
}

function write(store: MemoryStore, folder: string, base: Offset, draft: SegmentDraft): RemoteSegment {
  let position = 0
  const chunks = draft.chunks.map((bytes): Chunk => {
    const batches = [...batchesOf(bytes)]
    position += bytes.length
    return {
      object: 0,
      position: position - bytes.length,
      length: bytes.length,
      crc32c: crc32c(bytes),
      endOffset: lastOffset(bytes, batches.at(-1)!) + 1,
      maxTimestamp: Math.max(...batches.map(at => maxTimestamp(bytes, at)))
    }
  })
  const segment: RemoteSegment = {
    baseOffset: base,
    endOffset: draft.endOffset,
    sequence: 1,
    id: newObjectId(systemRandom),
    uploaderEpoch: 0,
    objects: 1,
    sizeInBytes: position,
    maxTimestamp: Math.max(0, ...chunks.map(each => each.maxTimestamp))
  }
  const epochs = [{ epoch: partitionLeaderEpoch(batchAt(0), 0), startOffset: 0 }]
  store.objects.set(dataKey(folder, segment, 0), Buffer.concat(draft.chunks))
  store.objects.set(
    indexKey(folder, segment),
    Buffer.concat(encodeDocument(INDEX, { segment, chunks, aborted: [], epochs }))
  )
  return segment
}
