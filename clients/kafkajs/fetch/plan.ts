// Decides what the next Fetch request to one broker asks for, within that broker's share of the memory limit.
import type { ByKey } from '../by-topic.ts'
import type { PartitionBuffer } from './partition-buffer.ts'
import type { Wanted } from './session.ts'

/** A fetch cannot be cancelled, so this bounds the delay of a seek. A missing response also reveals a frozen broker. */
export const LONGEST_WAIT_MS = 500
/** While no records arrive. A seek or a resume then closes the connection of the open fetch. */
export const IDLE_WAIT_MS = 5000
const SHORTEST_WAIT_MS = 2

export interface FetchSizes {
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxBytesPerPartition: number
  readonly maxWaitMs: number
}

/** A partition at the broker from which it is read. */
export interface Target {
  readonly buffer: PartitionBuffer
  /** Consecutive error responses. */
  failures: number
  isBackingOff: boolean
  /** Since when requests leave the partition out. */
  omittedSinceMs: number | undefined
}

export interface Plan {
  readonly wanted: ByKey<Wanted>
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxWaitMs: number
}

export function isFetchable({ buffer, isBackingOff }: Target, sizes: FetchSizes): boolean {
  if (isBackingOff || buffer.isSuspended || buffer.failure !== undefined) return false
  if (buffer.fetchOffset === undefined || buffer.fetchOffset >= buffer.fetchEnd) return false
  return buffer.bytes <= sizes.maxBytesPerPartition
}

/** Undefined if nothing can be fetched before the reader has made progress. */
export function planFetch(
  targets: ByKey<Target>,
  sizes: FetchSizes,
  limitBytes: number,
  nowMs: number,
  longestWaitMs = LONGEST_WAIT_MS
): Plan | undefined {
  const freeBytes = limitBytes - reclaim(targets, limitBytes / 2)
  if (freeBytes < limitBytes / 2) return undefined
  const wanted = new Map<string, Wanted>()
  // With a larger `minBytes`, the application relies on the wait to get larger batches.
  let maxWaitMs = sizes.minBytes > 1 ? sizes.maxWaitMs : Math.min(sizes.maxWaitMs, longestWaitMs)
  for (const target of targets.values()) {
    const { key, topic, topicId, partition, fetchOffset, checkedEpoch: currentLeaderEpoch } = target.buffer
    if (isFetchable(target, sizes)) {
      target.omittedSinceMs = undefined
      // The first response tells the lag.
      if (target.buffer.highWatermark < 0 && sizes.minBytes <= 1) maxWaitMs = Math.min(maxWaitMs, LONGEST_WAIT_MS)
      wanted.set(key, {
        topic,
        topicId,
        partition,
        fetchOffset: fetchOffset!,
        partitionMaxBytes: target.buffer.wantedBytes(sizes.maxBytesPerPartition),
        currentLeaderEpoch
      })
    } else {
      // When this partition is wanted again, it waits for the open request: at most half as long as it was left out.
      target.omittedSinceMs ??= nowMs
      maxWaitMs = Math.min(maxWaitMs, Math.max(SHORTEST_WAIT_MS, Math.ceil((nowMs - target.omittedSinceMs) / 2)))
    }
  }
  if (wanted.size === 0) return undefined
  const maxBytes = Math.min(sizes.maxBytes, Math.ceil(freeBytes))
  return { wanted, minBytes: Math.min(sizes.minBytes, maxBytes), maxBytes, maxWaitMs }
}

/** Drops records of suspended partitions while they alone exceed `goalBytes`. Returns the bytes that remain buffered. */
function reclaim(targets: ByKey<Target>, goalBytes: number): number {
  let bytes = 0
  let suspendedBytes = 0
  for (const { buffer } of targets.values()) {
    if (buffer.isInUse) continue
    if (buffer.isSuspended && suspendedBytes + buffer.bytes > goalBytes) buffer.clear()
    if (buffer.isSuspended) suspendedBytes += buffer.bytes
    bytes += buffer.bytes
  }
  return bytes
}
