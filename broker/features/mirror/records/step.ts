// The copy of one partition, on its leader: what to fetch from the source, and what to do with the answer. This file only
// computes; copy.ts performs the effects. Invariants: (1) Only batches that begin at or after the end of the copy are
// appended, and nothing is truncated. (2) After each interruption, the last batch of the copy is fetched again and
// compared, before anything is appended. (3) No offset is passed over that the source has deleted, except at the
// beginning or with the user's consent.
import assert from 'node:assert/strict'
import type { Stop, StopReason } from '../../../../protocol/calls/mirror-description.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import { type BatchSummary, isCompacted, isSameBatch, type Received, SPAN_MAX } from './batches.ts'

/** comparing: fetches the last batch again. probing: the source's high watermark is below the end of the copy; a fetch
 *  at that end shows whether its log is too. locating: asks where the source's log begins. */
export type Phase = 'comparing' | 'probing' | 'locating' | 'copying'

export interface Copy {
  phase: Phase
  endOffset: Offset
  /** Null if the copy ends with an empty batch, or has none. */
  last: BatchSummary | null
  /** False until the copy has reached the place at which the source began. */
  hasBegun: boolean
  /** Where the source begins, if that is above what would be fetched; else -1. */
  skipsTo: Offset
  refusedOffset: Offset
  /** Since when the source seems to end below the copy. Only an equal last batch ends the doubt. */
  doubtedMs: TimestampMs | null
  /** No record was copied before this time. */
  beganMs: TimestampMs
  stop: Stop | null
}

export type Input =
  | { readonly kind: 'interrupted' }
  | { readonly kind: 'out-of-range' }
  | { readonly kind: 'located'; readonly startOffset: Offset; readonly nowMs: TimestampMs }
  | {
      readonly kind: 'fetched'
      readonly received: Received
      readonly highWatermark: Offset
      readonly nowMs: TimestampMs
      /** How long ago the request was sent. */
      readonly tookMs: number
      /** delete.retention.ms of a compacted topic; else infinite. */
      readonly tombstoneMs: number
      /** The source had nothing beyond the end of the copy at this time. */
      readonly completeMs: TimestampMs
      readonly hasOpenTransactions: boolean
      /** Whether the user has agreed beforehand to pass over deleted records. */
      readonly skipsDeleted: boolean
    }
  /** Whether the source's topic has the id that it had when the copy was created. */
  | { readonly kind: 'identified'; readonly isSameTopic: boolean }
  | { readonly kind: 'accepted' }

export type Effect =
  /** The source has deleted the offsets up to this one. The markers of open transactions may have been among them. */
  | { readonly kind: 'skip'; readonly to: Offset }
  | { readonly kind: 'append'; readonly records: Buffer }
  | { readonly kind: 'back-off' }

/** A broker that was replaced without noticing it has a shorter log, too. Meanwhile other brokers are asked. */
const DOUBT_MS = 5000

export interface CopyOptions extends Pick<Copy, 'endOffset' | 'stop' | 'beganMs'> {
  readonly last: BatchSummary | null
}

export function beginCopy({ endOffset, last, stop, beganMs }: CopyOptions): Copy {
  const isEmpty = last?.recordCount === 0
  const isOnItsWay = isEmpty && last.lastOffset - last.baseOffset + 1 === SPAN_MAX
  const copy: Copy = {
    phase: 'copying',
    endOffset,
    stop,
    beganMs,
    last: isEmpty ? null : last,
    hasBegun: endOffset > 0 && !isOnItsWay,
    skipsTo: -1,
    refusedOffset: -1,
    doubtedMs: null
  }
  interrupt(copy)
  return copy
}

/** Null if nothing is to be fetched. A copy that has stopped as truncated goes on comparing. */
export function fetchOffsetOf({ phase, endOffset, skipsTo, stop }: Copy): Offset | null {
  if (phase === 'locating' || (stop !== null && !stop.isAccepted && stop.reason !== 'truncated')) return null
  return phase === 'comparing' ? endOffset - 1 : Math.max(endOffset, skipsTo)
}

export function step(copy: Copy, input: Input): Effect[] {
  const effects: Effect[] = []
  const { endOffset } = copy
  switch (input.kind) {
    case 'interrupted':
      interrupt(copy)
      break
    case 'out-of-range':
      copy.refusedOffset = fetchOffsetOf(copy) ?? endOffset
      copy.phase = 'locating'
      break
    case 'located':
      if (copy.phase === 'locating') located(copy, input.startOffset, input.nowMs, effects)
      break
    case 'fetched':
      if (copy.phase === 'copying') take(copy, input, input.received.first, effects)
      else if (copy.phase === 'comparing') compare(copy, input, effects)
      else backOff(copy, effects)
      break
    case 'identified':
      if (!input.isSameTopic) stop(copy, 'recreated', "the source's topic was deleted and recreated")
      else if (copy.stop?.reason === 'recreated') copy.stop = null
      break
    case 'accepted':
      if (copy.stop !== null) copy.stop = { ...copy.stop, isAccepted: true }
      interrupt(copy)
      break
    default:
      input satisfies never
  }
  assert(copy.endOffset >= endOffset, 'a copy never becomes shorter')
  return effects
}

function interrupt(copy: Copy): void {
  copy.phase = copy.last === null ? 'copying' : 'comparing'
  copy.skipsTo = -1
}

function backOff(copy: Copy, effects: Effect[]): void {
  interrupt(copy)
  effects.push({ kind: 'back-off' })
}

function isDoubted({ doubtedMs, stop }: Copy): boolean {
  return doubtedMs !== null || stop?.reason === 'truncated'
}

function doubt(copy: Copy, nowMs: TimestampMs, effects: Effect[]): void {
  copy.doubtedMs ??= nowMs
  if (nowMs - copy.doubtedMs >= DOUBT_MS)
    stop(
      copy,
      'truncated',
      `the source was truncated: it has lost records below offset ${copy.endOffset} that were copied`
    )
  backOff(copy, effects)
}

function endDoubt(copy: Copy): void {
  copy.doubtedMs = null
  if (copy.stop?.reason === 'truncated') copy.stop = null
}

function stop(copy: Copy, reason: StopReason, message: string): void {
  const isNew = copy.stop === null || copy.stop.isAccepted || (reason === 'recreated' && copy.stop.reason !== reason)
  if (isNew) copy.stop = { reason, message, offset: copy.endOffset, isAccepted: false }
  interrupt(copy)
}

function located(copy: Copy, startOffset: Offset, nowMs: TimestampMs, effects: Effect[]): void {
  if (copy.refusedOffset >= startOffset || (isDoubted(copy) && copy.last !== null)) {
    doubt(copy, nowMs, effects)
    return
  }
  copy.phase = 'copying'
  copy.skipsTo = startOffset
}

type Fetched = Extract<Input, { kind: 'fetched' }>

function compare(copy: Copy, fetched: Fetched, effects: Effect[]): void {
  const { first, isBeforeOldFormat } = fetched.received
  const last = copy.last!
  if (first === null && !isBeforeOldFormat) {
    if (fetched.highWatermark < copy.endOffset) copy.phase = 'probing'
  } else if (first !== null && first.baseOffset < copy.endOffset) {
    if (isSameBatch(first, last)) {
      endDoubt(copy)
      copy.phase = 'copying'
      return
    }
    stop(
      copy,
      'truncated',
      `the source was truncated: it has other records at offset ${last.lastOffset} than were copied`
    )
    backOff(copy, effects)
  } else if (isDoubted(copy)) doubt(copy, fetched.nowMs, effects)
  // Compaction has removed the batch, so there is nothing to compare.
  else {
    copy.phase = 'copying'
    take(copy, fetched, first, effects)
  }
}

function take(copy: Copy, fetched: Fetched, first: BatchSummary | null, effects: Effect[]): void {
  const { received, highWatermark } = fetched
  const { endOffset, skipsTo } = copy
  if (first !== null && first.baseOffset < endOffset) {
    stop(
      copy,
      'truncated',
      `the source was truncated: its batches do not end at offset ${endOffset}, as the copied ones do`
    )
    backOff(copy, effects)
    return
  }
  if (first === null && received.isBeforeOldFormat) {
    stop(
      copy,
      'old-format',
      `the source's records from offset ${Math.max(endOffset, skipsTo)} on are in a format from before Kafka 0.11`
    )
    return
  }
  // The source's log may begin inside of a batch, which it then sends whole.
  const resumesAt = Math.min(skipsTo, first?.baseOffset ?? skipsTo)
  if (first === null && skipsTo > endOffset && highWatermark !== skipsTo) return
  endDoubt(copy)
  if (resumesAt > endOffset && stopsAtDeletion(copy, fetched, resumesAt)) return
  if (!copy.hasBegun || endOffset === 0) copy.beganMs = fetched.nowMs - fetched.tookMs
  else if (resumesAt <= endOffset && stopsAtCompaction(copy, fetched)) return
  if (resumesAt > endOffset) {
    effects.push({ kind: 'skip', to: resumesAt })
    copy.endOffset = resumesAt
    copy.last = null
  }
  if (received.last !== null) {
    effects.push({ kind: 'append', records: received.records })
    copy.endOffset = received.last.lastOffset + 1
    copy.last = received.last.recordCount === 0 ? null : received.last
  }
  copy.skipsTo = -1
  copy.hasBegun = true
}

function stopsAtDeletion(copy: Copy, { skipsDeleted }: Fetched, resumesAt: Offset): boolean {
  if (!copy.hasBegun || skipsDeleted || copy.stop?.isAccepted) return false
  stop(
    copy,
    'dropped',
    `the source has deleted the offsets ${copy.endOffset} to ${resumesAt - 1} before they were copied`
  )
  return true
}

/** A tombstone or a marker stays for delete.retention.ms after the compaction that has removed its records (KIP-534). For
 *  one that the copy needs, that came after it was written, and after the copy began. */
function stopsAtCompaction(copy: Copy, fetched: Fetched): boolean {
  const { endOffset } = copy
  const { first, hasGaps } = fetched.received
  if (first === null || (first.baseOffset === endOffset && !isCompacted(first) && !hasGaps)) return false
  if (fetched.nowMs - Math.max(copy.beganMs, fetched.completeMs) <= fetched.tombstoneMs) return false
  const cause = `the source has compacted the offsets from ${endOffset} on while the copy was behind for longer than delete.retention.ms`
  if (fetched.hasOpenTransactions)
    stop(copy, 'lost-marker', `${cause}, so an aborted transaction could count as committed here`)
  else if (copy.stop?.isAccepted) return false
  else stop(copy, 'compacted', `${cause}, so keys that it has deleted could remain here`)
  return true
}

/** Called with the high watermark of the copy. An accepted loss is over when the copy has got past it for good. */
export function settleAcceptance(copy: Copy, highWatermark: Offset, sourceEnd: Offset): void {
  const { stop } = copy
  if (!stop?.isAccepted || copy.phase !== 'copying' || sourceEnd < 0 || highWatermark < sourceEnd) return
  copy.stop = null
}
