// The follower's side of one partition: what to fetch from the leader, and how to handle the response. This file only
// computes: it takes inputs and returns effects, which broker/partitions/partition/following.ts performs on the log. Invariants:
// (1) The fetch offset is the end of the synced records, because the leader counts all records before that offset as
// replicated. In a continued session, later responses go on at the log end without another fetch offset.
// (2) The log is truncated only where epochs prove a difference from the leader's log, and never just to the high
// watermark (KIP-101, KIP-279, KIP-595). (3) The high watermark never exceeds the log end offset.
import assert from 'node:assert/strict'
import { ErrorCode } from '../protocol/errors.ts'
import type { BrokerId, LeaderEpoch, Offset } from '../protocol/types.ts'

/** What a fetch request contains for this partition. The response is ignored if the log or the leader has changed since
 *  the request was sent (see isSame). */
export interface FetchPosition {
  readonly leaderEpoch: LeaderEpoch
  readonly fetchOffset: Offset
  /** Epoch of the last record, -1 if there is none. The leader compares this epoch with its own log to find out whether
   *  the logs differ. */
  readonly lastFetchedEpoch: LeaderEpoch
  readonly logStartOffset: Offset
}

/** fetching: the next fetch can be sent once everything is synced. appending: records are being appended. cutting: the
 *  log is being truncated or emptied. locating: the follower has asked the leader for its log start and end offsets.
 *  loading: the end of the remote log is being read from the object store. offline: the log has failed, and the follower
 *  does nothing more in this leader epoch. outdated: the log cannot continue the leader's (gap-rule.ts), and waits to be
 *  replaced. */
export type FollowerStatus = 'fetching' | 'appending' | 'cutting' | 'locating' | 'loading' | 'offline' | 'outdated'

/** The state of the log, before and after an effect. */
export interface LogState {
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  readonly syncedEndOffset: Offset
  /** Epoch of the last record, -1 if there is none. */
  readonly lastEpoch: LeaderEpoch
}

export interface Follower {
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  status: FollowerStatus
  log: LogState
  highWatermark: Offset
  /** The high watermark and the log start offset that the leader reported last. */
  leaderHighWatermark: Offset
  leaderLogStartOffset: Offset
  /** True if the received records have to be appended after the truncation. */
  appendsAfterTruncation: boolean
  /** Number of consecutive responses without progress. */
  failures: number
  /** True if a read from the object store has failed. The store is then asked only if the leader lacks the records. */
  hasStoreFailed: boolean
}

/** The remote log of a tiered partition, according to this broker's metadata. It is a prefix of the leader's log. */
export interface StoreOffer {
  readonly endOffset: Offset
  /** Whether an empty log begins there even if the leader has earlier records on its disk (KIP-1023). */
  readonly isPreferred: boolean
}

export interface EpochEnd {
  readonly leaderEpoch: LeaderEpoch
  readonly endOffset: Offset
}

export type Input =
  | {
      readonly kind: 'answered'
      readonly position: FetchPosition
      readonly errorCode: number
      readonly highWatermark: Offset
      readonly logStartOffset: Offset
      readonly hasRecords: boolean
      /** The records skip a tombstone or a marker that this log may need (gap-rule.ts). */
      readonly isOutdated?: boolean
      /** With an error: the logs agree, but the leader's next records are damaged. */
      readonly isDamaged?: boolean
      /** Set only if the logs differ before the fetch offset. `epoch` is the largest epoch in the leader's log that is
       *  not above `lastFetchedEpoch`, and `endOffset` is where that epoch ends. */
      readonly divergingEpoch: { readonly epoch: LeaderEpoch; readonly endOffset: Offset } | null
      /** Set only together with `divergingEpoch`: the largest epoch in this log that is not above `divergingEpoch`, and
       *  the offset where it ends. */
      readonly ownEnd: EpochEnd | null
      /** Not set if the remote log has no segment. */
      readonly store?: StoreOffer | null
    }
  /** All or some of the records in the last response were appended to the log. */
  | { readonly kind: 'appended'; readonly log: LogState }
  /** A batch was corrupt, or did not match the end of the log; the batches before it are in the log. */
  | { readonly kind: 'refused'; readonly log: LogState; readonly baseOffset: Offset }
  | { readonly kind: 'synced'; readonly syncedEndOffset: Offset }
  /** `isOutdated`: compaction has removed earlier records in favour of truncated ones. */
  | { readonly kind: 'cut'; readonly log: LogState; readonly isOutdated?: boolean }
  /** The start and end of the leader's log. */
  | { readonly kind: 'located'; readonly startOffset: Offset; readonly endOffset: Offset }
  | { readonly kind: 'not-located' }
  /** The epochs and producers at this offset were read from the object store. */
  | { readonly kind: 'loaded'; readonly endOffset: Offset }
  | { readonly kind: 'not-loaded' }
  /** The log is offline. */
  | { readonly kind: 'failed' }

export type Effect =
  /** Append the records of the last response. The input 'appended' or 'refused' reports the result. */
  | { readonly kind: 'append' }
  /** Truncate the log to this offset. The input 'cut' reports the end of the truncation. */
  | { readonly kind: 'truncate'; readonly to: Offset }
  /** Delete all records and start the log at this offset. The input 'cut' reports that this is done. */
  | { readonly kind: 'restart'; readonly at: Offset }
  /** Replace the log by an empty one, as soon as the replica does not count as complete. */
  | { readonly kind: 'replace' }
  /** Ask the leader for the start and end of its log. */
  | { readonly kind: 'locate' }
  /** Read the end of the remote log. The input 'loaded' or 'not-loaded' reports the result. */
  | { readonly kind: 'load' }
  /** Delete all records and continue the remote log with what was loaded. The input 'cut' reports that this is done. */
  | { readonly kind: 'begin-from-store'; readonly at: Offset; readonly logStartOffset: Offset }
  | { readonly kind: 'advance-high-watermark'; readonly to: Offset }
  | { readonly kind: 'advance-log-start'; readonly to: Offset }
  /** Wait before the next fetch. `failures` is the number of consecutive responses without progress. */
  | { readonly kind: 'back-off'; readonly failures: number }

export interface FollowerOptions {
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  readonly log: LogState
  /** The last known high watermark. */
  readonly highWatermark: Offset
}

export function follow(options: FollowerOptions): Follower {
  return {
    leaderId: options.leaderId,
    leaderEpoch: options.leaderEpoch,
    status: 'fetching',
    log: options.log,
    highWatermark: within(options.log, options.highWatermark),
    leaderHighWatermark: -1,
    leaderLogStartOffset: -1,
    appendsAfterTruncation: false,
    failures: 0,
    hasStoreFailed: false
  }
}

/** Returns the next fetch; null while the log is busy or has unsynced records, because the fetch offset tells the
 *  leader that everything before it is synced. */
export function fetchPositionOf(follower: Follower): FetchPosition | null {
  return follower.log.syncedEndOffset < follower.log.logEndOffset ? null : endPositionOf(follower)
}

/** Where the next records have to begin, whether or not the log is synced. Null while the log is busy. */
export function endPositionOf({ status, leaderEpoch, log }: Follower): FetchPosition | null {
  if (status !== 'fetching') return null
  const { logEndOffset: fetchOffset, lastEpoch: lastFetchedEpoch, logStartOffset } = log
  return { leaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset }
}

/** Whether a truncation to `to` may remove records that were committed. The high watermark alone cannot tell: it lags,
 *  most of all after a crash. `firstEpoch` is the epoch of the record at `to`, and `uncleanEpoch` the one that began
 *  with the last election whose leader may have lacked committed records.
 *
 *  Example: with a high watermark of 80, a truncation to 90 removes records of epoch 5. If epoch 6 began with a clean
 *  election, they were never committed. If it began with an unclean one, they may have been, and are quarantined. */
export function mayTruncateCommitted(
  follower: Follower,
  to: Offset,
  firstEpoch: LeaderEpoch,
  uncleanEpoch: LeaderEpoch
): boolean {
  return to < follower.highWatermark || firstEpoch < uncleanEpoch
}

/** Handles one input; all changes of the state happen here. */
export function step(follower: Follower, input: Input): Effect[] {
  const effects: Effect[] = []
  if (follower.status === 'offline') return effects
  const { highWatermark } = follower
  switch (input.kind) {
    case 'answered':
      answered(follower, input, effects)
      break
    case 'appended':
      appended(follower, input.log, effects)
      break
    case 'refused':
      refused(follower, input, effects)
      break
    case 'synced': {
      const { log } = follower
      const syncedEndOffset = Math.min(log.logEndOffset, Math.max(log.syncedEndOffset, input.syncedEndOffset))
      // Ignore a sync that completes during a truncation, because its offset refers to the log before the truncation.
      // The truncation itself leaves the whole log synced.
      if (follower.status !== 'cutting') follower.log = { ...log, syncedEndOffset }
      break
    }
    case 'cut':
      cut(follower, input, effects)
      break
    case 'located':
      located(follower, input, effects)
      break
    case 'not-located':
      if (follower.status === 'locating') retry(follower, effects)
      break
    case 'loaded':
      loaded(follower, input.endOffset, effects)
      break
    case 'not-loaded':
      follower.hasStoreFailed = true
      if (follower.status === 'loading') retry(follower, effects)
      break
    case 'failed':
      follower.status = 'offline'
      break
    default:
      input satisfies never
  }
  checkInvariants(follower, highWatermark, input, effects)
  return effects
}

/** Checks what a step has changed, before its effects are performed. Each assertion holds for any input, so only a bug
 *  in this file can violate it. A truncation below the high watermark is no bug: an unclean election requires it. */
export function checkInvariants(
  follower: Follower,
  highWatermarkBefore: Offset,
  input: Input,
  effects: readonly Effect[]
): void {
  const { highWatermark, log, status } = follower
  if (highWatermark !== highWatermarkBefore && input.kind !== 'cut') {
    assert(highWatermark > highWatermarkBefore, 'only a truncation lowers the high watermark')
    assert(highWatermark <= log.logEndOffset, 'the high watermark stays within the log')
    assert(highWatermark <= follower.leaderHighWatermark, 'a follower commits only what its leader has committed')
  }
  for (const effect of effects) {
    if (effect.kind === 'append') assert(status === 'appending', 'no fetch is sent during an append')
    else if (effect.kind === 'advance-log-start') {
      assert(effect.to <= highWatermark, 'the log start offset passes only committed records')
    } else if (effect.kind === 'truncate') {
      const differs = input.kind === 'located' || (input.kind === 'answered' && input.divergingEpoch !== null)
      assert(differs, "a log is truncated only where it differs from the leader's")
      assert(effect.to >= 0 && effect.to <= log.logEndOffset, 'a truncation ends within the log')
    } else if (effect.kind === 'restart') {
      const isEmpty = log.logStartOffset === log.logEndOffset
      assert(isEmpty || effect.at > log.logEndOffset, 'a log is emptied only if the leader has deleted all its records')
    } else if (effect.kind === 'begin-from-store') {
      assert(effect.at > log.logEndOffset, 'a log is dropped for the remote log only if that has all its records')
    }
  }
}

function answered(follower: Follower, input: Input & { kind: 'answered' }, effects: Effect[]): void {
  // Only a synced log is truncated or emptied. The leader repeats its objection when such a log fetches again.
  const isAgreed = input.errorCode === ErrorCode.NONE && input.divergingEpoch === null
  const now = isAgreed ? endPositionOf(follower) : fetchPositionOf(follower)
  if (now === null || !isSame(now, input.position)) return
  if (input.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
    follower.status = 'locating'
    effects.push({ kind: 'locate' })
    return
  }
  if (needsStore(follower, input)) {
    follower.status = 'loading'
    follower.leaderLogStartOffset = input.logStartOffset
    effects.push({ kind: 'load' })
    return
  }
  if (input.errorCode !== ErrorCode.NONE) {
    if (input.isDamaged) {
      // The leader repairs its log from this one, which it can read only up to this high watermark.
      follower.leaderHighWatermark = input.highWatermark
      adoptLeaderOffsets(follower, effects)
    }
    retry(follower, effects)
    return
  }
  if (input.divergingEpoch !== null) {
    // Truncate first, and ignore the leader's high watermark: that value does not apply to this log while the logs
    // diverge.
    truncate(follower, divergence(follower, input.divergingEpoch, input.ownEnd), effects)
    return
  }
  if (input.isOutdated) {
    replace(follower, effects)
    return
  }
  follower.leaderHighWatermark = input.highWatermark
  follower.leaderLogStartOffset = input.logStartOffset
  if (input.hasRecords) {
    follower.status = 'appending'
    effects.push({ kind: 'append' })
    return
  }
  follower.failures = 0
  adoptLeaderOffsets(follower, effects)
}

/** Whether the log is to begin at the end of the remote log. If the leader has moved the next records to the store, but
 *  the metadata does not show them yet, the fetch is repeated like after any other error. */
function needsStore({ log, hasStoreFailed }: Follower, input: Input & { kind: 'answered' }): boolean {
  const { store, errorCode, hasRecords } = input
  if (!store || store.endOffset <= log.logEndOffset) return false
  if (errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) return true
  return hasRecords && store.isPreferred && !hasStoreFailed && log.logStartOffset === log.logEndOffset
}

function loaded(follower: Follower, at: Offset, effects: Effect[]): void {
  if (follower.status !== 'loading') return
  if (at <= follower.log.logEndOffset) {
    retry(follower, effects)
    return
  }
  follower.status = 'cutting'
  effects.push({ kind: 'begin-from-store', at, logStartOffset: Math.min(at, follower.leaderLogStartOffset) })
}

/** Whether the request `ask` still matches the follower's state `now`. If not, the response is stale: the request was
 *  sent in an earlier leader epoch or before a truncation. The last epoch is compared too, because a truncated log can
 *  grow back to the same end offset. */
function isSame(now: FetchPosition, position: FetchPosition): boolean {
  const isSamePlace = now.fetchOffset === position.fetchOffset && now.lastFetchedEpoch === position.lastFetchedEpoch
  return isSamePlace && now.leaderEpoch === position.leaderEpoch
}

/** Returns the offset to truncate to when this log diverges from the leader's. `leader` is the diverging epoch from the
 *  fetch response, with its end offset in the leader's log. If this log has that epoch too, the result is the smaller
 *  of the two end offsets. Otherwise the result is the end of the previous epoch in this log, and the next fetch checks
 *  again (KIP-279; AbstractFetcherThread.scala, getOffsetTruncationState).
 *
 *  Example: in this log, epoch 3 ends at offset 80 and epoch 5 at 100. If the leader's epoch 5 ends at 90, the result is
 *  90. If the leader has no epoch 5 and answers with its epoch 4, the result is 80. */
function divergence(
  { log }: Follower,
  leader: { readonly epoch: LeaderEpoch; readonly endOffset: Offset },
  own: EpochEnd | null
): Offset {
  if (own === null || own.leaderEpoch < 0) return Math.min(leader.endOffset, log.logEndOffset)
  if (own.leaderEpoch !== leader.epoch) return Math.min(own.endOffset, log.logEndOffset)
  return Math.min(own.endOffset, leader.endOffset, log.logEndOffset)
}

function truncate(follower: Follower, to: Offset, effects: Effect[]): void {
  if (to < 0) {
    retry(follower, effects)
    return
  }
  follower.status = 'cutting'
  effects.push({ kind: 'truncate', to })
}

function restart(follower: Follower, at: Offset, effects: Effect[]): void {
  follower.status = 'cutting'
  effects.push({ kind: 'restart', at })
}

function replace(follower: Follower, effects: Effect[]): void {
  follower.status = 'outdated'
  effects.push({ kind: 'replace' })
}

function appended(follower: Follower, log: LogState, effects: Effect[]): void {
  if (follower.status !== 'appending') return
  const hasGrown = log.logEndOffset > follower.log.logEndOffset
  follower.status = 'fetching'
  follower.log = log
  // The log ignores batches whose epoch is later than the epoch of the fetch. These batches arrive if the leader was
  // replaced in the meantime (KAFKA-18723). If all batches were ignored, the log has not grown, and the fetch counts as
  // failed.
  if (hasGrown) follower.failures = 0
  else retry(follower, effects)
  adoptLeaderOffsets(follower, effects)
}

function refused(follower: Follower, input: Input & { kind: 'refused' }, effects: Effect[]): void {
  if (follower.status !== 'appending') return
  const { log, baseOffset } = input
  follower.log = log
  // An empty log may start at the leader's log start offset, and that offset may lie inside a batch. The leader sends
  // the whole batch, so restart the log at the batch's base offset and append again (Partition.scala,
  // appendRecordsToFollowerOrFutureReplica).
  if (log.logStartOffset === log.logEndOffset && baseOffset >= 0 && baseOffset < log.logEndOffset) {
    follower.appendsAfterTruncation = true
    restart(follower, baseOffset, effects)
    return
  }
  follower.status = 'fetching'
  adoptLeaderOffsets(follower, effects)
  retry(follower, effects)
}

function cut(follower: Follower, { log, isOutdated }: Input & { kind: 'cut' }, effects: Effect[]): void {
  if (follower.status !== 'cutting') return
  const before = follower.log
  follower.status = 'fetching'
  follower.log = log
  // After an unclean election, a truncation can remove committed records, so the high watermark can decrease.
  follower.highWatermark = within(log, follower.highWatermark)
  if (follower.appendsAfterTruncation) {
    follower.appendsAfterTruncation = false
    follower.status = 'appending'
    effects.push({ kind: 'append' })
    return
  }
  if (isOutdated) {
    replace(follower, effects)
    return
  }
  const hasMoved =
    log.logEndOffset !== before.logEndOffset ||
    log.lastEpoch !== before.lastEpoch ||
    log.logStartOffset !== before.logStartOffset
  if (hasMoved) follower.failures = 0
  else retry(follower, effects)
}

/** Handles the leader's log start and end offsets after OFFSET_OUT_OF_RANGE. If the fetch offset is above the leader's
 *  log end offset, an unclean election has removed records, and this log is truncated. If the fetch offset is below the
 *  leader's log start offset, the leader has deleted the records that this log needs next, and this log restarts at the
 *  leader's log start offset (AbstractFetcherThread.scala, fetchOffsetAndTruncate). */
function located(follower: Follower, input: Input & { kind: 'located' }, effects: Effect[]): void {
  if (follower.status !== 'locating') return
  const { logEndOffset } = follower.log
  if (input.endOffset < logEndOffset) truncate(follower, input.endOffset, effects)
  else if (input.startOffset > logEndOffset) restart(follower, input.startOffset, effects)
  else retry(follower, effects)
}

/** Adopts the leader's high watermark and log start offset, capped at this replica's log end offset. */
function adoptLeaderOffsets(follower: Follower, effects: Effect[]): void {
  const { log, leaderHighWatermark, leaderLogStartOffset } = follower
  const highWatermark = Math.min(leaderHighWatermark, log.logEndOffset)
  if (highWatermark > follower.highWatermark) {
    follower.highWatermark = highWatermark
    effects.push({ kind: 'advance-high-watermark', to: highWatermark })
  }
  const start = Math.min(leaderLogStartOffset, follower.highWatermark)
  if (start > log.logStartOffset) {
    follower.log = { ...log, logStartOffset: start }
    effects.push({ kind: 'advance-log-start', to: start })
  }
}

function retry(follower: Follower, effects: Effect[]): void {
  follower.status = 'fetching'
  follower.failures++
  effects.push({ kind: 'back-off', failures: follower.failures })
}

function within({ logStartOffset, logEndOffset }: LogState, offset: Offset): Offset {
  return Math.max(logStartOffset, Math.min(offset, logEndOffset))
}
