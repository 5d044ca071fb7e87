// Which refused batches of kafkajs the broker tries again by itself, and for how long. After an error of one partition,
// kafkajs repeats the whole send, which doubles the records of the others.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { GAP_MS } from '../failover/sequence-rules.ts'

/** Longer than the failover after a silent leader. */
const MOVE_MS = 10_000
/** For errors that should pass soon, such as too few in-sync replicas while a running replica is about to join. */
const SHORT_MS = 2000

export interface RefusedBatch {
  readonly errorCode: number
  readonly isTransactional: boolean
  /** Whether the client has not waited for the result. */
  readonly isUnawaited?: boolean
  readonly isTopicKnown: boolean
  /** Whether another broker than this one is in sync, and so could lead. */
  readonly hasSuccessor: boolean
  /** Whether a running replica is out of sync, and so may join the in-sync replicas. */
  readonly hasSpareReplica: boolean
}

/** For how long after its first refusal a batch is tried again; 0 if the client gets the error. */
export function retryLimitMs(batch: RefusedBatch): number {
  const { errorCode, isTransactional, isTopicKnown, hasSuccessor, hasSpareReplica } = batch
  switch (errorCode) {
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
      return MOVE_MS
    // The batch before this one may still be on its way through the former leader.
    case ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
      return isTransactional ? SHORT_MS : GAP_MS + SHORT_MS
    // The client may have heard of an added partition before this broker.
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
      return isTopicKnown ? SHORT_MS : 0
    // The verification of a transaction also fails with this code, while its coordinator moves.
    case ErrorCode.NOT_ENOUGH_REPLICAS:
      return hasSpareReplica || isTransactional ? SHORT_MS : 0
    // A broker whose disk is full or has failed hands over its leaderships.
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return hasSuccessor ? SHORT_MS : 0
    // Only a client that gets this error can divide its records anew (features/undelete/outdated-producers.ts).
    case ErrorCode.LEADER_NOT_AVAILABLE:
      return batch.isUnawaited ? MOVE_MS : 0
    default:
      return 0
  }
}
