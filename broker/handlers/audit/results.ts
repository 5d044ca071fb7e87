// Tells from an error code whether a change was made, was refused, or may have been made.
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import type { Result } from '../../audit/audit-log.ts'
import type { Attempt } from '../base/attempt.ts'

/** These can follow a write that is committed all the same. */
const UNCERTAIN: ReadonlySet<number> = new Set([
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE
])

/** A request that the broker has sent to the controller twice can get these because of its own first effect. */
const OF_REPETITION: ReadonlySet<number> = new Set([
  ErrorCode.TOPIC_ALREADY_EXISTS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INVALID_PARTITIONS,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
  ErrorCode.ELECTION_NOT_NEEDED,
  ErrorCode.RESOURCE_NOT_FOUND,
  ErrorCode.DELEGATION_TOKEN_NOT_FOUND,
  ErrorCode.DUPLICATE_VOTER,
  ErrorCode.VOTER_NOT_FOUND,
  ErrorCode.BROKER_ID_NOT_REGISTERED
])

/** Returns null if the change was refused. */
export function resultOf({ errorCode, isRunning, isMisdirected }: Attempt, isRepeated = false): Result | null {
  if (errorCode === ErrorCode.NONE) return { outcome: isRunning ? 'started' : 'done' }
  const isUnknown = UNCERTAIN.has(errorCode) || (isRepeated && OF_REPETITION.has(errorCode))
  return isUnknown && !isMisdirected ? { outcome: 'unknown', why: errorName(errorCode) } : null
}
