// The options and callbacks of a log's writer (writer.ts).
import type { MoldauError } from '../../protocol/failure.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import type { OpenFiles } from '../files/open-files.ts'
import type { StorageClock } from '../files/storage-clock.ts'
import type { Journal } from '../journal/journal.ts'
import type { Segment } from './segment.ts'

/** When an append is published, which means that it may count toward the high watermark. With 'group-commit', an append
 *  is published once it is synced. With 'page-cache', it is published once it is written (Kafka's default). */
export type FlushPolicy = 'group-commit' | 'page-cache'

export type FailedOperation = 'write' | 'sync' | 'journal' | 'checkpoint'

/** Data that recovery has found in the log, and that is not synced yet. */
export interface RecoveredUnsynced {
  readonly segments: readonly Segment[]
  /** Until the writer's first sync, only data below this offset counts as synced. */
  readonly from: Offset
  /** The offset up to which the log was synced according to the checkpoint file; a lower bound for `durableEnd`. */
  readonly durableEnd: Offset
}

export interface WriterOptions {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly clock: StorageClock
  readonly policy: FlushPolicy
  /** True if syncs of this log run before those of other logs (metadata log). */
  readonly isUrgent: boolean
  /** The parts of the log's state that can change: with a move to another directory, or with the topic's settings. */
  readonly log: {
    readonly directory: string
    readonly options: { readonly journal?: Journal | undefined; readonly topicId: Uuid | null }
    readonly config: { readonly flushMessages: number; readonly flushMs: number }
  }
  /** The name of the log in the journal. */
  readonly name: () => string
  readonly onPublished: (end: Offset) => void
  /** Called when more appends can be acknowledged with acks=1. */
  readonly onAccepted: (end: Offset) => void
  readonly onFailed: (error: MoldauError, operation: FailedOperation) => void
}
