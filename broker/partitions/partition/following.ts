// This broker's replica of a partition while another broker leads. There is one object for each leader epoch. Applies
// the decisions of replication/follower.ts to the log. The replica fetcher (broker/partitions/fetchers/replica-fetcher.ts) asks
// this object what to fetch, and passes the leader's responses to it. Invariants: records are appended exactly as
// received. After the end of the epoch, this object does not change the log, except that it finishes a truncation that
// has begun.

import { hasSegments } from '../../../protocol/cluster/remote-log.ts'
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isBug, isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import { BATCH_HEADER_BYTES, baseOffset } from '../../../protocol/records/batch.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Offset } from '../../../protocol/types.ts'
import {
  type Effect,
  endPositionOf,
  type FetchPosition,
  type Follower,
  type FollowerStatus,
  fetchPositionOf,
  follow,
  type Input,
  type LogState,
  mayTruncateCommitted,
  type StoreOffer,
  step
} from '../../../replication/follower.ts'
import { type Continuation, type CopySource, continuationOf, sourceOf } from '../../../replication/gap-rule.ts'
import type { DeletedTime, Log, RemoteEnd } from '../../../storage/log/log.ts'
import type { Logger } from '../../runtime/logger.ts'

/** The leader's response for one partition. */
export type FetchedPartition = ResponseOf<typeof fetch>['responses'][number]['partitions'][number]

export interface FollowingOptions {
  readonly log: Log
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  /** The high watermark that this broker knew at the start of the epoch. */
  readonly highWatermark: Offset
  /** The leader epoch that the last unclean election began, or -1. */
  readonly uncleanEpoch?: LeaderEpoch
  /** Truncated records of earlier epochs are reported as a possible loss. At most `uncleanEpoch`. */
  readonly lossEpoch?: LeaderEpoch
  /** The records below this offset were restored from the object store. */
  readonly restoredEnd?: Offset
  /** The `copySource` at the end of the previous epoch. */
  readonly copySource: CopySource | null
  readonly logger: Logger | null
  readonly store: { isPreferred(): boolean; readEnd(): Promise<RemoteEnd | null> } | null
  readonly onHighWatermark: () => void
  readonly onLogStart: () => void
  /** Called when the log has to be replaced by an empty one. */
  readonly onOutdated: () => void
  /** Called before the error of a step is rethrown. */
  readonly onStepFailed: (error: unknown) => void
}

export class Following {
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  readonly #o: FollowingOptions
  readonly #follower: Follower
  /** Number of consecutive responses without progress. If it is 0, the next fetch is sent at once. */
  backoffFailures = 0
  /** Called when the result of `position` may have changed. Set by the replica fetcher. */
  onChange: () => void = () => {}
  /** The version of a leader's log from which all records of this log came, while that matters. */
  copySource: CopySource | null
  /** The decision about `#records`. */
  #continuation: Continuation | null = null
  #hasEnded = false
  #hasWrongEpoch = false
  /** From the leader's last OFFSET_OUT_OF_RANGE. */
  #deletedTime: DeletedTime | null = null
  /** The size of the last fetched records if they did not fit on the disk, and otherwise 0. */
  #awaitedBytes = 0
  #truncating: Promise<void> | null = null
  /** Number of log start offset updates that are not synced to disk yet. */
  #startsUnderWay = 0
  /** Fetched records that can only be appended after the truncation in progress. */
  #records: Buffer | null = null
  /** What the store has returned, until the log begins with it. */
  #remoteEnd: RemoteEnd | null = null

  constructor(options: FollowingOptions) {
    this.#o = options
    this.leaderId = options.leaderId
    this.leaderEpoch = options.leaderEpoch
    this.copySource = options.copySource
    const { log, highWatermark } = options
    // Drop leader epochs in which this broker led but appended no records, because no other replica knows those epochs.
    log.epochs.truncateFromEnd(log.logEndOffset)
    const { leaderId, leaderEpoch } = options
    this.#follower = follow({ leaderId, leaderEpoch, log: this.#logState(), highWatermark })
  }

  get highWatermark(): Offset {
    return this.#follower.highWatermark
  }

  get syncedEndOffset(): Offset {
    return this.#follower.log.syncedEndOffset
  }

  get status(): FollowerStatus {
    return this.#follower.status
  }

  /** Resolves when the log accepts appends again after a truncation. */
  get settled(): Promise<void> {
    return this.#truncating ?? Promise.resolve()
  }

  /** True if the free disk space has fallen below the reserved amount. Ordinary topics may not use the reserved space,
   *  but internal topics may (storage/README.md, rule 8). */
  get isShortOfRoom(): boolean {
    const { log, restoredEnd = 0 } = this.#o
    const bytes = this.#awaitedBytes
    if (INTERNAL_TOPICS.has(log.topicPartition.topic)) return false
    if (log.isDiskSpaceLow) return true
    if (bytes === 0) return false
    // Like its leader, a restored partition leaves room for the producers of other topics.
    return log.logEndOffset < restoredEnd ? log.spareDiskBytes < bytes : !log.hasDiskRoom(bytes)
  }

  /** Whether fetched records fit on the disk. If not, `isShortOfRoom` stays true until they would. */
  admits(bytes: number): boolean {
    this.#awaitedBytes = bytes
    if (this.isShortOfRoom) return false
    this.#awaitedBytes = 0
    return true
  }

  /** Returns what to fetch, or null if there is nothing to fetch now. */
  position(): FetchPosition | null {
    // Do not fetch while a new log start offset is not yet on disk. A fetch reports that offset, and the leader relies
    // on it to complete DeleteRecords requests.
    return this.#hasEnded || this.#startsUnderWay > 0 ? null : fetchPositionOf(this.#follower)
  }

  /** Like `position`, but also while records are unsynced. It must not be sent as a fetch offset. */
  endPosition(): FetchPosition | null {
    return this.#hasEnded || this.#startsUnderWay > 0 ? null : endPositionOf(this.#follower)
  }

  /** Called with the leader's response to `position`. The response is ignored if the log has changed since the request. */
  answered(position: FetchPosition, answer: FetchedPartition): void {
    if (this.#hasEnded || this.#truncating !== null) return
    const { log } = this.#o
    const { records, errorCode, highWatermark, logStartOffset, divergingEpoch } = answer
    const diverges = divergingEpoch.epoch >= 0
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      this.#checkLastEpoch(position)
      this.#deletedTime = answer.deletedTime
    }
    this.#records = records
    this.#continuation = this.#continuationWith(answer)
    this.#step({
      kind: 'answered',
      position,
      errorCode,
      highWatermark,
      logStartOffset,
      hasRecords: records !== null && records.length > 0,
      isOutdated: this.#continuation?.isAllowed === false,
      isDamaged: answer.damageEndOffset >= 0,
      divergingEpoch: diverges ? divergingEpoch : null,
      ownEnd: diverges ? log.epochs.endOffsetFor(divergingEpoch.epoch, log.logEndOffset) : null,
      store: this.#storeOffer(errorCode)
    })
    // The caller reuses the buffer after this call, so records that wait for a truncation are copied.
    this.#records = this.#truncating === null || records === null ? null : Buffer.from(records)
  }

  #continuationWith({ records, logVersion, highWatermark }: FetchedPartition): Continuation | null {
    if (records === null || records.length === 0) return null
    const { localStartOffset, logEndOffset, producers, remote } = this.#o.log
    // A new log would take the same open transactions from the remote log again.
    const isEmpty =
      localStartOffset === logEndOffset &&
      (producers.firstUndecidedOffset === undefined || remote.endOffset >= logEndOffset)
    const sender = sourceOf(this.leaderId, logVersion, highWatermark)
    return continuationOf({ logEndOffset, isEmpty, source: this.copySource }, sender, records)
  }

  /** No checksum covers an epoch. The leader finds no point of divergence for one that has not begun, so only a new copy
   *  of the log can catch up. */
  #checkLastEpoch({ lastFetchedEpoch }: FetchPosition): void {
    if (lastFetchedEpoch <= this.leaderEpoch || this.#hasWrongEpoch) return
    this.#hasWrongEpoch = true
    const what = `the log ends in leader epoch ${lastFetchedEpoch}, but the partition is only in epoch ${this.leaderEpoch}`
    this.#o.log.reportUnreadable(new MoldauError('ERR_LOG_CORRUPT', what))
  }

  /** Null unless the follower could have a use for the remote log. */
  #storeOffer(errorCode: number): StoreOffer | null {
    const { log, store } = this.#o
    const mayUse = errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE || log.logStartOffset === log.logEndOffset
    if (!mayUse || store === null || !hasSegments(log.remote)) return null
    return { endOffset: log.remote.endOffset, isPreferred: store.isPreferred() }
  }

  /** Called with the start and end of the leader's log, or with null if the request failed. */
  located(found: { startOffset: Offset; endOffset: Offset } | null): void {
    if (this.#hasEnded) return
    this.#step(found === null ? { kind: 'not-located' } : { kind: 'located', ...found })
    this.onChange()
  }

  synced(syncedEndOffset: Offset): void {
    if (this.#hasEnded) return
    this.#step({ kind: 'synced', syncedEndOffset })
    this.onChange()
  }

  storageFailed(): void {
    this.#step({ kind: 'failed' })
    this.onChange()
  }

  end(): void {
    this.#hasEnded = true
    this.#records = null
    this.onChange = () => {}
  }

  #step(input: Input): void {
    let effects: Effect[]
    try {
      effects = step(this.#follower, input)
    } catch (error) {
      this.#o.onStepFailed(error)
      throw error
    }
    for (const effect of effects) this.#perform(effect)
    if (this.#follower.failures === 0) this.backoffFailures = 0
  }

  #perform(effect: Effect): void {
    const { log } = this.#o
    switch (effect.kind) {
      case 'append':
        this.#append()
        return
      case 'truncate': {
        const { to } = effect
        const firstEpoch = log.epochs.epochForOffset(to) ?? -1
        const { uncleanEpoch = -1, lossEpoch = uncleanEpoch } = this.#o
        const quarantines = mayTruncateCommitted(this.#follower, to, firstEpoch, uncleanEpoch)
        const isUncommitted = !mayTruncateCommitted(this.#follower, to, firstEpoch, lossEpoch)
        this.#truncate(() => log.truncateTo(to, quarantines, isUncommitted), { to })
        return
      }
      case 'restart':
        this.#truncate(() => this.#restartAt(effect.at), { restartAt: effect.at })
        return
      case 'replace':
        this.#o.onOutdated()
        return
      case 'load':
        void this.#load()
        return
      case 'begin-from-store': {
        const end = this.#remoteEnd as RemoteEnd
        const startOffset = Math.max(end.startOffset, effect.logStartOffset)
        this.#truncate(() => log.beginAt({ ...end, startOffset }), { beginAt: effect.at })
        return
      }
      case 'advance-high-watermark':
        this.#o.onHighWatermark()
        return
      case 'advance-log-start':
        log.advanceLogStartOffset(effect.to)
        this.#o.onLogStart()
        void this.#recordLogStart()
        return
      case 'back-off':
        this.backoffFailures = effect.failures
        return
      case 'locate':
        // Nothing to do here: the replica fetcher reads the new status, and asks the leader where its log begins and
        // ends.
        return
      default:
        effect satisfies never
    }
  }

  async #restartAt(offset: Offset): Promise<Offset> {
    const { log } = this.#o
    const endOffset = await log.truncateFullyAndStartAt(offset)
    if (this.#deletedTime !== null && !this.#hasEnded) log.adoptDeletedTime(this.#deletedTime)
    return endOffset
  }

  #append(): void {
    const { log, logger } = this.#o
    const records = this.#records as Buffer
    const { source, skipsRemovals } = this.#continuation as Continuation
    this.copySource = source
    try {
      log.noteDiskUse(records.length)
      log.appendAsFollower(records, this.leaderEpoch)
      this.#step({ kind: 'appended', log: this.#logState() })
    } catch (error) {
      if (!isFailure(error)) throw error
      if (log.isOffline) {
        this.#step({ kind: 'failed' })
        return
      }
      logger?.warn({ err: error, ...this.#name(), offset: log.logEndOffset }, 'fetched-records-refused')
      const base = records.length >= BATCH_HEADER_BYTES ? baseOffset(records, 0) : -1
      this.#step({ kind: 'refused', log: this.#logState(), baseOffset: base })
    }
    // This replica may lead others, and lacks what its own leader lacked.
    if (skipsRemovals && source) log.removals.note(Math.min(source.removalEndOffset, log.logEndOffset))
  }

  async #load(): Promise<void> {
    const { log, store } = this.#o
    const end = await store?.readEnd()
    if (this.#hasEnded) return
    // The remote log is emptied when tiering is turned off.
    this.#remoteEnd = end && hasSegments(log.remote) && log.remote.endOffset >= end.endOffset ? end : null
    this.#step(this.#remoteEnd ? { kind: 'loaded', endOffset: this.#remoteEnd.endOffset } : { kind: 'not-loaded' })
    this.#remoteEnd = null
    this.onChange()
  }

  async #recordLogStart(): Promise<void> {
    this.#startsUnderWay++
    try {
      await this.#o.log.recordLogStart()
    } catch (error) {
      if (isBug(error)) throw error
      this.storageFailed()
    }
    this.#startsUnderWay--
    this.onChange()
  }

  #truncate(truncate: () => Promise<Offset>, how: object): void {
    const { log, logger } = this.#o
    const { highWatermark } = this.#follower
    const from = log.logEndOffset
    const wasEmpty = log.logStartOffset === from
    this.#truncating = truncate().then(
      end => {
        this.#truncating = null
        const facts = { ...this.#name(), ...how, from, end, highWatermark, leaderId: this.leaderId }
        // An empty log goes back to the beginning of a batch, which removes no record.
        if (end < highWatermark && !wasEmpty) logger?.warn(facts, 'log-cut-below-high-watermark')
        else if (end !== from) logger?.info(facts, 'log-cut')
        // After a restart, a tiered log does not take its first segment for its start.
        if (log.config.tiering) void this.#recordLogStart()
        if (this.#hasEnded) return
        this.#step({ kind: 'cut', log: this.#logState(), isOutdated: end < log.removals.compactedEndOffset })
        if (this.#truncating === null) this.#records = null
        this.onChange()
      },
      error => {
        // Log only programming errors. The storage layer has already reported a log that went offline.
        if (isBug(error)) logger?.error({ err: error, ...this.#name(), ...how, from }, 'log-cut-failed')
        this.#truncating = null
        this.storageFailed()
      }
    )
  }

  #logState(): LogState {
    const { log } = this.#o
    const { logStartOffset, logEndOffset, syncedEndOffset } = log
    return { logStartOffset, logEndOffset, syncedEndOffset, lastEpoch: log.epochs.latest?.epoch ?? -1 }
  }

  #name(): object {
    const { topic, partition } = this.#o.log.topicPartition
    return { topic, partition, leaderEpoch: this.leaderEpoch }
  }
}
