// Where tombstones and transaction markers may be missing from a log. Followers need to know (replication/gap-rule.ts).
// Nothing is stored on disk: all that a log contains when it is opened counts as possibly compacted. That is also right
// for a log that another program has compacted, and for a topic whose cleanup.policy has changed.
import type { Offset } from '../../../protocol/types.ts'

export class Removals {
  /** No tombstone and no marker is missing from this offset on. */
  endOffset: Offset
  /** The number of removals since the log was opened. Reads with the same count are consistent with each other. */
  count = 0
  /** Records below this offset may have replaced earlier ones of their keys, which a truncation does not bring back. */
  compactedEndOffset: Offset

  constructor(logEndOffset: Offset, cleanerPoint: Offset) {
    this.endOffset = logEndOffset
    this.compactedEndOffset = Math.min(cleanerPoint, logEndOffset)
  }

  /** Must be called in the same turn in which readers begin to see the removal. */
  note(endOffset: Offset): void {
    this.endOffset = Math.max(this.endOffset, endOffset)
    this.count++
  }

  truncateTo(logEndOffset: Offset): void {
    if (logEndOffset >= this.endOffset) return
    this.endOffset = logEndOffset
    this.count++
  }
}
