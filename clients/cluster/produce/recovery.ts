// Decides what happens to a batch after a failed attempt. It does no I/O, and changes nothing.
import assert from 'node:assert'
import { ErrorCode } from '../../../protocol/errors.ts'
import { mayPass, meaningOf, ResponseError } from '../errors.ts'

export type Cause =
  /** The same request may succeed later. */
  | 'transient'
  /** The leader has neither the batch nor the one before it. */
  | 'sequence-gap'
  /** Some of the records may be accepted without the others. */
  | 'records'
  | 'permanent'

export type Recovery =
  /** With the same sequence numbers, after a pause. */
  | 'resend'
  /** As if it had never been sent. */
  | 'resend-as-new'
  /** After a pause. The numbers of the present id have a gap. */
  | 'resend-with-new-id'
  /** The id has expired, and the batch is sent under its replacement. */
  | 'replace-id'
  /** The batch that this one is a piece of. */
  | 'resend-whole'
  | 'split'
  | 'fail'
  /** The batch fails, and no later one can use its id. */
  | 'fail-with-id'

export interface BatchFacts {
  readonly hasSequence: boolean
  /** The attempt began while an earlier batch of the partition was in flight. */
  readonly isPipelined: boolean
  /** An attempt may have stored it, and its topic still exists. */
  readonly mayBeStored: boolean
  /** It is a piece of a batch that may be stored. */
  readonly isPiece: boolean
  /** Records before it were refused for good, so no leader can have reached its sequence numbers. */
  readonly isBehindGap: boolean
  readonly isAbandoned: boolean
  readonly isDivisible: boolean
  readonly isTransactional: boolean
  /** The error says that the producer id has expired, and another one may take its place. */
  readonly isIdReplaceable: boolean
}

const OF_RECORDS: number[] = [ErrorCode.INVALID_RECORD, ErrorCode.INVALID_TIMESTAMP, ErrorCode.POLICY_VIOLATION]
const OF_TOPIC: number[] = [ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.INVALID_TOPIC_EXCEPTION]

export function causeOf(error: unknown): Cause {
  if (mayPass(error)) return 'transient'
  if (!(error instanceof ResponseError)) return 'permanent'
  const meaning = meaningOf(error.errorCode)
  if (meaning === 'sequence-gap') return meaning
  return meaning === 'too-large' || OF_RECORDS.includes(error.errorCode) ? 'records' : 'permanent'
}

export function recoveryOf(batch: BatchFacts, cause: Cause): Recovery {
  assert(batch.hasSequence || !(batch.mayBeStored || batch.isBehindGap || batch.isIdReplaceable))
  if (cause === 'sequence-gap' && batch.hasSequence) return recoveryAfterGap(batch)
  if (batch.isAbandoned) return 'fail'
  if (batch.isIdReplaceable && !batch.isPiece) return 'replace-id'
  if (cause === 'transient') return 'resend'
  return cause === 'records' && batch.isDivisible ? 'split' : 'fail'
}

/** Whether later batches need another producer id. A permanent error that is about neither the records nor the topic may
 *  be about the id, and services differ in the codes for that. A transaction has its own rules for a new id. */
export function endsProducerId(batch: BatchFacts, error: unknown, recovery: Recovery): boolean {
  if (recovery === 'resend-with-new-id' || recovery === 'fail-with-id') return true
  const mayBeAboutId =
    error instanceof ResponseError && causeOf(error) === 'permanent' && !OF_TOPIC.includes(error.errorCode)
  return recovery === 'fail' && mayBeAboutId && batch.hasSequence && !batch.isTransactional
}

function recoveryAfterGap(batch: BatchFacts): Recovery {
  // A (0-9) is refused, and so is B (10-19), which was sent behind it. What becomes of A decides the numbers of B.
  if (batch.isPipelined) return 'resend-as-new'
  // A (0-9) times out, and its first half (0-4) is refused because the leader expects 10. The leader recognizes only
  // 0-9 as a duplicate.
  if (batch.isPiece && !batch.isBehindGap) return 'resend-whole'
  // B (10-19) times out, and an outdated leader that has only 0-4 refuses its retry. The next leader may have B, and
  // would store it again under a new id.
  if (batch.isTransactional || (batch.mayBeStored && !batch.isBehindGap)) return 'fail-with-id'
  return 'resend-with-new-id'
}
