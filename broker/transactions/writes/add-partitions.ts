// The coordinator's side of AddPartitionsToTxn for one transaction. The request comes from a producer, or from a
// partition leader on this broker or another broker (KafkaApis.handleAddPartitionsToTxnRequest).

import { EPOCH_PER_TRANSACTION } from '../../../protocol/cluster/marker.ts'
import { TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { LeaderEpoch } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { coordinatorOf } from '../../coordination/while-leader.ts'
import type { TransactionCoordinator } from '../coordinator.ts'

export type Addition = RequestOf<typeof addPartitionsToTxn>['transactions'][number]
export type AdditionResult = ResponseOf<typeof addPartitionsToTxn>['resultsByTopicV3AndBelow']

export interface AdditionParts {
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly transactions: TransactionCoordinator
}

export function coordinatorEpochOf(id: string, { metadata, transactions }: AdditionParts): LeaderEpoch {
  return metadata.image.topicsByName.get(TRANSACTION_STATE)?.partitions[transactions.partitionOf(id)]?.leaderEpoch ?? -1
}

/** Adds all partitions or none. The result has the topics and partitions in the order of the request. */
export async function addPartitions(
  addition: Addition,
  sender: 'producer' | 'leader',
  parts: AdditionParts
): Promise<AdditionResult> {
  const { config, metadata, transactions } = parts
  const { transactionalId: id, producerId, producerEpoch, verifyOnly, topics } = addition
  const exists = (name: string, index: number): boolean =>
    metadata.image.topicsByName.get(name)?.partitions[index] !== undefined
  if (!topics.every(({ name, partitions }) => partitions.every(index => exists(name, index)))) {
    return resultOf(addition, (name, index) =>
      exists(name, index) ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    )
  }
  // Check the coordinator against the metadata, because the shard resigns only some time after the metadata names a new
  // leader. In that gap, the shard could add a topic that was created after the leader change. The new coordinator
  // might not know that topic yet, would treat the topic as deleted, and would write no marker to its partitions.
  if (id !== '' && coordinatorOf(parts, TRANSACTION_STATE, id).leader !== config.nodeId)
    return resultOf(addition, () => ErrorCode.NOT_COORDINATOR)
  // A request from a partition leader waits at most this long for the markers of the previous transaction. The limit is
  // shorter than for producers, because many producers share the leader's connection.
  const holdMs = config.get('add.partitions.to.txn.retry.backoff.max.ms')
  const request = { producerId, producerEpoch, topics, clientVersion: sender === 'leader' ? EPOCH_PER_TRANSACTION : 0 }
  const { errorCode, response } = verifyOnly
    ? await transactions.verify(id, request, holdMs)
    : await transactions.addPartitions(id, request, sender === 'leader' ? holdMs : undefined)
  return resultOf(addition, (name, index) =>
    response === null || response.partitions.get(name)?.has(index) ? errorCode : ErrorCode.TRANSACTION_ABORTABLE
  )
}

function resultOf({ topics }: Addition, codeOf: (topic: string, index: number) => number): AdditionResult {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map(index => ({ partitionIndex: index, partitionErrorCode: codeOf(name, index) }))
  }))
}
