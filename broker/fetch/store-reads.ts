// The interface through which a fetch reads records that have left this broker's disk for the object store.
import type { MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { AbortedTransaction, ReadOptions, ReadResult } from '../../storage/log/log.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Waiters } from '../runtime/waiters.ts'

export interface StoreReads {
  /** Grows whenever waiting readers may be woken. */
  readonly loadsEnded: number
  /** Returns whole batches, beginning with the first that has a record at or after `from`. It never waits, and requires
   *  `isRemote`. */
  read(partition: Partition, from: Offset, options: RemoteReadOptions): RemoteRead
}

/** Whether records that are not in the cache are loaded. */
export type Loading = 'urgent' | 'if-room' | 'none'

export interface RemoteReadOptions extends ReadOptions {
  readonly loading: Loading
  /** A consumer reads on, and is limited by remote.log.manager.fetch.max.bytes.per.second. */
  readonly isConsumer: boolean
  /** Reads from the store also what is on the local disk. */
  readonly ignoresDisk?: boolean
}

export interface RemoteRecords extends ReadResult {
  readonly kind: 'records'
  /** In the order of their markers. */
  readonly aborted: AbortedTransaction[]
}

/** Compaction has left no record up to `from`, which is on the local disk. */
interface LocalOffset {
  readonly kind: 'local'
  readonly from: Offset
}

/** The records are not here yet. The reader tries again when `waiters` are woken, or after `retryMs`. */
export interface Wait {
  readonly kind: 'wait'
  readonly waiters: Waiters | null
  readonly retryMs: number
  /** Set if the last attempt to get these records has failed. */
  readonly failure: MoldauError | null
}

export type RemoteRead = RemoteRecords | Wait | LocalOffset

/** Whether the offset is in the log, but not on this broker's disk. */
export function isRemote({ log }: Pick<Partition, 'log'>, offset: Offset): boolean {
  return offset < log.localStartOffset && offset >= log.logStartOffset
}
