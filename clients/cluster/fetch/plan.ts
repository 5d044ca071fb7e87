// Decides what the next Fetch request to one broker asks for, within that broker's share of the memory limit.
import type { ByKey } from '../by-topic.ts'
import type { PartitionBuffer } from './partition-buffer.ts'
import type { Wanted } from './session.ts'

/** A fetch cannot be cancelled, so this bounds the delay of a seek. A missing response also reveals a frozen broker. */
export const LONGEST_WAIT_MS = 500
/** While no records arrive. A seek or a resume then closes the connection of the open fetch. */
export const IDLE_WAIT_MS = 5000
const SHORTEST_WAIT_MS = 2
/** The part of the memory limit that partitions may hold for long, or fill with a backlog. The rest keeps the others going. */
const HELD_SHARE = 3 / 4
/** With less free memory, a request would cost more than it brings. */
const LEAST_FREE_SHARE = 1 / 8

export interface FetchSizes {
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxBytesPerPartition: number
  /** If true, partitions that are behind may exceed `maxBytesPerPartition`, so that together they fill a response. */
  readonly fillsResponses: boolean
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

/** What the next request may use. */
export interface Budget {
  /** The memory limit for this broker. */
  readonly memoryBytes: number
  /** What the link needs for its delay, as far as it is known to deliver that in time. */
  readonly linkBytes: number
  /** The limit for a response on a slow link. */
  readonly responseBytes: number
  readonly waitMs: number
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
  return (
    buffer.bytes <= sizes.maxBytesPerPartition ||
    (sizes.fillsResponses && buffer.hasBacklog && buffer.chunks.length === 1)
  )
}

/** Undefined if nothing can be fetched before the reader has made progress. */
export function planFetch(
  targets: ByKey<Target>,
  sizes: FetchSizes,
  { memoryBytes, linkBytes, responseBytes, waitMs: longestWaitMs }: Budget,
  nowMs: number
): Plan | undefined {
  const usedBytes = reclaim(targets, sizes, memoryBytes * HELD_SHARE)
  const freeBytes = memoryBytes - usedBytes
  if (freeBytes < memoryBytes * LEAST_FREE_SHARE) return undefined
  const backlogBytes = Math.min(sizes.maxBytes, linkBytes, memoryBytes * HELD_SHARE - usedBytes)
  const behind = sizes.fillsResponses ? countBehind(targets, sizes) : 0
  const bytesEach = behind === 0 ? 0 : Math.floor(backlogBytes / behind)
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
        partitionMaxBytes: target.buffer.wantedBytes(sizes.maxBytesPerPartition, bytesEach),
        currentLeaderEpoch
      })
    } else {
      // When this partition is wanted again, it waits for the open request: at most half as long as it was left out.
      target.omittedSinceMs ??= nowMs
      maxWaitMs = Math.min(maxWaitMs, Math.max(SHORTEST_WAIT_MS, Math.ceil((nowMs - target.omittedSinceMs) / 2)))
    }
  }
  if (wanted.size === 0) return undefined
  const maxBytes = Math.min(sizes.maxBytes, Math.ceil(freeBytes), Math.max(responseBytes, sizes.minBytes))
  return { wanted, minBytes: Math.min(sizes.minBytes, maxBytes), maxBytes, maxWaitMs }
}

function countBehind(targets: ByKey<Target>, sizes: FetchSizes): number {
  let count = 0
  for (const each of targets.values()) if (each.buffer.hasBacklog && isFetchable(each, sizes)) count++
  return count
}

/** Drops records of suspended partitions while the held bytes exceed `goalBytes`. Bytes are held if their partition is
 *  suspended, or in use and beyond its usual two responses. Returns the bytes that count towards the limit. */
function reclaim(targets: ByKey<Target>, { maxBytesPerPartition }: FetchSizes, goalBytes: number): number {
  let heldBytes = 0
  let waitingBytes = 0
  for (const { buffer } of targets.values())
    if (buffer.isInUse) heldBytes += Math.max(0, buffer.bytes - 2 * maxBytesPerPartition)
  // One batch can exceed any limit, and the limit falls when partitions move to further brokers.
  heldBytes = Math.min(heldBytes, goalBytes)
  for (const { buffer } of targets.values()) {
    if (buffer.isInUse) continue
    if (buffer.isSuspended && heldBytes + buffer.bytes > goalBytes) buffer.clear()
    if (buffer.isSuspended) heldBytes += buffer.bytes
    else waitingBytes += buffer.bytes
  }
  return heldBytes + waitingBytes
}
