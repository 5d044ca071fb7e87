// The uncommitted batches in this node's log. Each batch is decoded once, when it is appended, fetched or loaded. A
// batch is removed when the high watermark passes it, or when the log is truncated.

import type { LeaderEpoch, Offset, TimestampMs } from '../../../protocol/types.ts'
import type { MetadataRecord } from '../../../replication/metadata/records.ts'

export interface Uncommitted {
  /** The offset after the last record of the batch. */
  readonly endOffset: Offset
  readonly leaderEpoch: LeaderEpoch
  readonly maxTimestamp: TimestampMs
  readonly sizeInBytes: number
  /** Empty for a control batch. */
  readonly records: readonly MetadataRecord[]
}

export class UncommittedBatches {
  #batches: Uncommitted[] = []

  push(batch: Uncommitted): void {
    this.#batches.push(batch)
  }

  /** Removes the committed batches, which end at or below `offset`, and returns them. */
  take(offset: Offset): Uncommitted[] {
    const length = this.#batches.findIndex(batch => batch.endOffset > offset)
    return this.#batches.splice(0, length < 0 ? this.#batches.length : length)
  }

  /** Called when the log was truncated to `offset`. */
  truncateTo(offset: Offset): void {
    this.#batches = this.#batches.filter(batch => batch.endOffset <= offset)
  }

  clear(): void {
    this.#batches = []
  }
}
