// Checks and applies the acknowledgements of one member for one share partition. Either all acknowledgements are
// applied, or none are.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { WORKER_ERROR_CHARACTERS } from '../../../../protocol/messages/share-acknowledge.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { Outcome } from '../../../../replication/controller/decision.ts'
import {
  type Acquired,
  change,
  giveUp,
  type Range,
  type Rules,
  retry,
  type Status,
  type Time,
  type WorkerDelays
} from './status.ts'
import type { Window } from './window.ts'

export const AcknowledgeType = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const

export interface AcknowledgementBatch extends WorkerDelays {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  /** Either one type for all offsets of the batch, or one type for each offset. */
  readonly acknowledgeTypes: readonly number[]
  readonly workerError?: string
}

export interface Acknowledgements {
  readonly memberId: string
  readonly batches: readonly AcknowledgementBatch[]
}

/** Returns an error message if the batches are malformed, otherwise null. */
export function formRefusal(batches: readonly AcknowledgementBatch[], isRenewAck: boolean): string | null {
  let previous = -1
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    if (firstOffset <= previous || lastOffset < firstOffset) {
      return 'acknowledged offsets must ascend, and must not be negative'
    }
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1) {
      return 'an acknowledgement batch needs one type, or one for each offset'
    }
    for (const type of types) {
      if (type < AcknowledgeType.GAP || type > AcknowledgeType.RENEW) return `${type} is not an acknowledgement type`
      if (type === AcknowledgeType.RENEW && !isRenewAck) return 'a renewal needs version 2 and IsRenewAck'
    }
    previous = lastOffset
  }
  return null
}

/** The batches must have passed `formRefusal`. Returns the error, or whether there are changes to store. */
export function acknowledge(
  window: Window,
  { memberId, batches }: Acknowledgements,
  rules: Rules,
  time: Time
): Outcome | boolean {
  const changes: Range[] = []
  for (const batch of batches) {
    const { firstOffset, lastOffset, acknowledgeTypes: types } = batch
    if (lastOffset >= window.endOffset && window.startOffset < window.endOffset) {
      return {
        errorCode: ErrorCode.INVALID_REQUEST,
        errorMessage: `offset ${lastOffset} has not been delivered by this leader`
      }
    }
    for (let first = Math.max(firstOffset, window.startOffset); first <= lastOffset;) {
      const range = window.ranges.from(first)
      const { status } = range
      if (range.first > first || status.kind !== 'acquired' || status.memberId !== memberId) {
        return {
          errorCode: ErrorCode.INVALID_RECORD_STATE,
          errorMessage: `this member does not hold the lock of offset ${first}`
        }
      }
      const type = types[types.length === 1 ? 0 : first - firstOffset]!
      if (type === AcknowledgeType.RENEW && !rules.allowsRenewal) {
        return {
          errorCode: ErrorCode.INVALID_RECORD_STATE,
          errorMessage: 'the group has share.renew.acknowledge.enable=false'
        }
      }
      let last = types.length === 1 ? Math.min(range.last, lastOffset) : first
      while (types.length > 1 && last < range.last && types[last + 1 - firstOffset] === type) last++
      changes.push({ first, last, status: withWorkerError(statusAfter(type, status, rules, time, batch), batch) })
      first = last + 1
    }
  }
  for (const { first, last, status } of changes) window.set(first, last, status)
  for (const { firstOffset, lastOffset, workerError } of batches) {
    if (workerError) window.lastErrors.set(Math.max(firstOffset, window.startOffset), lastOffset, workerError)
  }
  return changes.some(({ status }) => status.kind === 'changing')
}

function withWorkerError(status: Status, { workerError }: AcknowledgementBatch): Status {
  if (!workerError || status.kind !== 'changing' || status.to?.kind !== 'archiving') return status
  // The copy through a buffer is needed because a slice would keep the whole text in memory.
  const kept = Buffer.from(workerError.slice(0, WORKER_ERROR_CHARACTERS)).toString()
  return { ...status, to: { ...status.to, workerError: kept } }
}

function statusAfter(type: number, from: Acquired, rules: Rules, time: Time, delays: WorkerDelays): Status {
  switch (type) {
    case AcknowledgeType.ACCEPT:
      return change(from, null, 'accepted')
    case AcknowledgeType.RELEASE:
      return retry(from, 'released', rules, time, delays)
    case AcknowledgeType.REJECT:
      return giveUp(from, 'rejected', rules)
    case AcknowledgeType.RENEW:
      return { ...from, lockEndMs: time.monotonicMs + rules.lockMs }
    default:
      return change(from, null)
  }
}
