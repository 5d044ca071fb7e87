// Keeps the cleaner away from a log that is being copied. Otherwise it could remove a value because of a newer one that
// lies after the copied range, or a tombstone whose key the copy already has. A compaction in progress goes on: it does
// neither, and a long one would never end if every copy stopped it.
import { batchesOf, recordCount } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Log } from '../log/log.ts'

const READ_BYTES = 1024 * 1024

const held = new WeakMap<Log, Set<unknown>>()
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

/** Whether a held log has a record at every offset of the range, and is going to keep them. */
export async function isComplete(log: Log, from: Offset, upto: Offset): Promise<boolean> {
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
