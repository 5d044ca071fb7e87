// The log of one partition, as the rest of the broker uses it. Appended batches get their offsets immediately. Soon
// afterwards they are written together, and one sync covers them all (group commit). Reads get their data from the tail
// cache or the segment files. Invariants: (1) A Log object never assigns the same offset to two different batches,
// because a failed write or sync takes the log offline permanently. (2) An end offset is reported as synced only when
// all data below it is synced. (3) Readers get only whole batches.
import type { MoldauError } from '../../protocol/failure.ts'
import type { LeaderEpoch, Offset, TopicPartition } from '../../protocol/types.ts'
import { type AppendOptions, type AppendResult, appendAsFollower, appendAsLeader } from './append.ts'
import { checkpoint } from './checkpoint.ts'
import { close } from './close.ts'
import { read } from './read/reader.ts'
import type { LogConfig } from './segments/config.ts'
import type { LeaderEpochs } from './segments/epochs.ts'
import { partitionName } from './segments/partition-name.ts'
import type { LogFailure, LogOptions } from './state/options.ts'
import type { ReadOptions, ReadResult } from './state/read-result.ts'
import { nothingYet, type Recovered, recover } from './state/recovery.ts'
import { LogState } from './state/state.ts'
import { Truncation } from './truncation.ts'

export type { AppendResult } from './append.ts'
export type { LogFailure, LogOptions, SharedStorage } from './state/options.ts'
export type { ReadResult } from './state/read-result.ts'

type OffsetListener = (endOffset: Offset) => void

export class Log {
  /** The state of the log. Functions outside of this class take this state as their first parameter, for example
   *  lookups by timestamp, retention and checkpoints. */
  readonly state: LogState
  /** The name of the partition. Cached, because building and hashing the string for each append would be slow. */
  readonly name: string
  readonly #truncation: Truncation
  #syncedListeners: OffsetListener[] = []
  readonly #writtenListeners: OffsetListener[] = []

  /** Opens an existing log. If the log ends below the synced end offset recorded in the checkpoint file, throws
   *  ERR_LOG_CORRUPT and leaves its files unchanged. */
  static async open(o: LogOptions): Promise<Log> {
    const recovered = await recover(o)
    const log = new Log(o, recovered)
    if (recovered.needsCheckpoint) await checkpoint(log.state)
    return log
  }

  /** Creates a log without disk access. Its directory is created before its first batch (LogOptions.make). */
  static openUnmade(o: LogOptions & Required<Pick<LogOptions, 'make'>>): Log {
    return new Log(o, nothingYet(o))
  }

  private constructor(o: LogOptions, recovered: Recovered) {
    this.name = partitionName(o.topicPartition)
    this.state = new LogState(o, recovered, {
      onPublished: end => tellAll(this.#syncedListeners, end),
      onAccepted: end => tellAll(this.#writtenListeners, end),
      onFailed: (error, operation) => this.#failed(error, operation)
    })
    this.#truncation = new Truncation(this.state)
  }

  get topicPartition(): TopicPartition {
    return this.state.options.topicPartition
  }

  get config(): LogConfig {
    return this.state.config
  }

  /** New settings apply to the next append, roll or retention check. */
  set config(config: LogConfig) {
    this.state.config = config
  }

  get epochs(): LeaderEpochs {
    return this.state.epochs
  }

  get logStartOffset(): Offset {
    return this.state.logStartOffset
  }

  /** The offset that the next record gets. */
  get logEndOffset(): Offset {
    return this.state.logEndOffset
  }

  /** With the flush policy group-commit, everything below this offset is synced. With the policy page-cache, the data
   *  is written but may not be synced. */
  get syncedEndOffset(): Offset {
    return this.state.syncedEndOffset
  }

  /** Everything below this offset is written, and also synced if flush.messages requires this. A write with acks=1
   *  waits for this offset. */
  get writtenEndOffset(): Offset {
    return this.state.writtenEndOffset
  }

  get isOffline(): boolean {
    return this.state.isOffline
  }

  /** Calls the listener after each group commit, or after each write with the flush policy page-cache. Returns a
   *  function that removes the listener. */
  onSynced(listener: OffsetListener): () => void {
    this.#syncedListeners.push(listener)
    return () => {
      this.#syncedListeners = this.#syncedListeners.filter(other => other !== listener)
    }
  }

  onWritten(listener: OffsetListener): void {
    this.#writtenListeners.push(listener)
  }

  #failed(error: MoldauError, operation: LogFailure['operation']): void {
    const { options, tail, durableEndOffset } = this.state
    tail.clear()
    options.onFailure({ error, operation, durableEndOffset })
  }

  appendAsLeader(records: Buffer, o: AppendOptions): AppendResult {
    return appendAsLeader(this.state, records, o)
  }

  appendAsFollower(records: Buffer, leaderEpoch: LeaderEpoch): void {
    appendAsFollower(this.state, records, leaderEpoch)
  }

  /** Returns whole batches, beginning with the batch that contains `from`. Throws ERR_OUT_OF_RANGE or
   *  ERR_LOG_OFFLINE. */
  read(from: Offset, o: ReadOptions): ReadResult | Promise<ReadResult> {
    return read(this.state, from, o)
  }

  /** Truncates the log to at most `offset`, removing whole batches, and rebuilds the producer state. The truncation is
   *  durable when the promise resolves. Until then, nothing may be appended. Returns the new log end offset. */
  truncateTo(offset: Offset): Promise<Offset> {
    return this.#truncation.truncateTo(offset)
  }

  /** Deletes all records. The log then begins and ends at `offset`. */
  truncateFullyAndStartAt(offset: Offset): Promise<Offset> {
    return this.#truncation.truncateFullyAndStartAt(offset)
  }

  /** Resolves with the durable end offset when everything appended so far is synced. */
  flush(): Promise<Offset> {
    return this.state.writer.flush()
  }

  /** Waits for a running truncation, makes everything durable and closes all files. Returns the recovery point. */
  close(): Promise<Offset> {
    return close(this.state)
  }
}

function tellAll(listeners: readonly OffsetListener[], end: Offset): void {
  for (const listener of listeners) listener(end)
}
