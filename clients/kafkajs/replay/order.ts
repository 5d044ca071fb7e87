// The interface between a replay and the choice of the partition whose messages come next.
import type { PartitionReader } from './partition-reader.ts'

export const PARTITION_BYTES = 1024 * 1024

/** The application gets the next `count` messages of the reader. The count is 0 after other progress. */
export interface Turn {
  readonly reader: PartitionReader
  count: number
}

export interface Order {
  readonly maxBytesPerPartition: number
  add(reader: PartitionReader): void
  /** The reader's buffer has got records or a failure. */
  onFetched(reader: PartitionReader): void
  /** Called when the previous turn is over. Undefined if nothing can be done without another response. */
  next(): Promise<Turn | undefined>
}

export interface OrderOwner {
  /** Must be called after the reader's buffer has changed. */
  wake(reader: PartitionReader): void
  /** Clears the failure of a buffer without records, or throws. */
  recover(reader: PartitionReader): Promise<void>
}
