// TxnOffsetCommit, versions 0-6: commits offsets of a group in a transaction. The first commit of a transaction is
// verified with the transaction coordinator, like the first produced batch. From version 5 on, the first commit also
// adds the group's partition to the transaction.

import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { NO_SEQUENCE } from '../../../protocol/records/batch.ts'
import { type Outcome, refuse } from '../../coordination/pending-writes.ts'
import type { TopicCodes } from '../../groups/offsets.ts'
import type { CommitRequest } from '../../groups/state/offset-requests.ts'
import type { Writer } from '../../transactions/writes/verification.ts'
import { divide, on } from '../base/check.ts'
import { commitKnownTopics } from '../base/committed-topics.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { uncommitted } from '../groups/offsets.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'partitions' | 'groups' | 'verification'>

const ABORTABLE_SINCE = 4
const ADDS_SINCE = 5
const TOPIC_IDS_SINCE = 6

export const onTxnOffsetCommit = handler({
  api: txnOffsetCommit,
  permissions: {
    transaction: on('TRANSACTIONAL_ID', 'WRITE'),
    group: on('GROUP', 'READ'),
    topic: on('TOPIC', 'READ')
  },
  guard: async (request, check) => {
    const ofAll = check.refusal('transaction', request.transactionalId) || check.refusal('group', request.groupId)
    const { allowed, merged } = divide(
      request.topics,
      each => ofAll || check.topicRefusal('topic', each, TOPIC_IDS_SINCE),
      uncommitted
    )
    if (allowed.length === 0) return { topics: merged([]) }
    const { topics } = await check.responseTo({ ...request, topics: allowed })
    return { topics: merged(topics) }
  },
  handle: (request, { apiVersion }, services: Needs) => {
    const { transactionalId, producerId, producerEpoch } = request
    const writer = { transactionalId, producerId, producerEpoch, verifyOnly: apiVersion < ADDS_SINCE }
    return commitKnownTopics(request.topics, apiVersion >= TOPIC_IDS_SINCE, services.metadata.image, topics =>
      commit({ ...request, topics, retentionTimeMs: -1 }, writer, apiVersion, services)
    )
  }
})

function commit(
  request: CommitRequest,
  writer: Writer,
  apiVersion: number,
  { groups, partitions, verification }: Needs
): Promise<Outcome<TopicCodes[]>> {
  const refusal = groups.refusalOf(request.groupId)
  if (refusal !== ErrorCode.NONE) return refuse(refusal)
  if (writer.producerId < 0) return refuse(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  const { partition } = partitions.locate(CONSUMER_OFFSETS, null, groups.partitionOf(request.groupId))
  if (partition === null) return refuse(ErrorCode.NOT_COORDINATOR)
  const finish = (errorCode: number): Promise<Outcome<TopicCodes[]>> =>
    errorCode === ErrorCode.NONE
      ? groups.commitInTransaction(request, writer, apiVersion)
      : refuse(codeOf(errorCode, apiVersion))
  const known = verification.check(partition, writer)
  if (known !== null) return finish(known)
  return new Promise(resolve => verification.verify(partition, writer, NO_SEQUENCE, code => resolve(finish(code))))
}

/**
 * Converts an error of the transaction verification to the error code for the client
 * (CoordinatorOperationExceptionHelper.java).
 */
function codeOf(errorCode: number, apiVersion: number): number {
  switch (errorCode) {
    case ErrorCode.TRANSACTION_ABORTABLE:
      return apiVersion < ABORTABLE_SINCE ? ErrorCode.INVALID_TXN_STATE : errorCode
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
      return ErrorCode.NOT_COORDINATOR
    case ErrorCode.NETWORK_EXCEPTION:
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.OPERATION_NOT_ATTEMPTED:
      return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    default:
      return errorCode
  }
}
