// Keeps the cleaner away from a log that is being copied. Otherwise it could remove a value because of a newer one that
// lies after the copied range, or a tombstone whose key the copy already has. A compaction in progress goes on: it does
// neither, and a long one would never end if every copy stopped it.
import { batchesOf, recordCount } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Log } from '../log/log.ts'
import type { LogState } from '../log/state/state.ts'

const READ_BYTES = 1024 * 1024

const held = new WeakMap<Log, Set<unknown>>()
const tombstoneHolds = new WeakMap<LogState, { readonly from: Offset; isNeeded(): boolean }>()
/** The logs that a cleaner is working on. */
export const beingCompacted = new WeakSet<Log>()
/** The logs in which a repair is replacing a segment. It uses the same file names as a compaction. */
export const beingRewritten = new WeakSet<Log>()

export function isHeld(log: Log): boolean {
  return held.has(log) || beingRewritten.has(log)
}

/** No compaction begins until the returned function is called. It may be called again. */
export function holdCompaction(log: Log): () => void {
  const holds = held.get(log) ?? new Set()
  const release = (): void => {
    if (holds.delete(release) && holds.size === 0) held.delete(log)
  }
  held.set(log, holds.add(release))
  return release
}

/** Keeps the tombstones and markers from the end of a copy on, so that an increment can continue the copy, however short
 *  delete.retention.ms is. The log must be held since before that offset was stable. */
export function holdTombstones(log: Log, from: Offset, isNeeded: () => boolean): void {
  tombstoneHolds.set(log.state, { from, isNeeded })
}

/** Infinity if none are held. A hold that was once not needed has ended. */
export function tombstonesHeldFrom(log: LogState): Offset {
  if (tombstoneHolds.get(log)?.isNeeded() === false) tombstoneHolds.delete(log)
  return tombstoneHolds.get(log)?.from ?? Number.POSITIVE_INFINITY
}

/** Whether a held log has every tombstone and marker that was written in the range, and is going to keep them. */
export async function isComplete(log: Log, from: Offset, upto: Offset): Promise<boolean> {
  if (tombstonesHeldFrom(log.state) <= from) return true
  if (beingCompacted.has(log)) return false
  for (let next = from; next < upto;) {
    const { records, endOffset } = await log.read(next, { upto, maxBytes: READ_BYTES, minOneMessage: true })
    let count = 0
    for (const bytes of records) for (const at of batchesOf(bytes)) count += recordCount(bytes, at)
    if (count === 0 || count !== endOffset - next) return false
    next = endOffset
  }
  return true
}
