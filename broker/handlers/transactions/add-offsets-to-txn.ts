// AddOffsetsToTxn, versions 0-4: adds the group's partition of __consumer_offsets to a transaction.
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { withoutFenced } from './producer-fenced.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'channel' | 'groups' | 'transactions'>

export const onAddOffsetsToTxn = handler(addOffsetsToTxn, async (request, { apiVersion }, services: Needs) => {
  const { transactionalId, producerId, producerEpoch, groupId } = request
  // Usually FindCoordinator for a group creates __consumer_offsets, but producers send AddOffsetsToTxn first.
  const exists = (): boolean => services.metadata.image.topicsByName.has(CONSUMER_OFFSETS)
  if (!exists()) await services.channel.autoCreate([CONSUMER_OFFSETS])
  if (!exists()) return { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
  const topics = [{ name: CONSUMER_OFFSETS, partitions: [services.groups.partitionOf(groupId)] }]
  const addition = { producerId, producerEpoch, topics, clientVersion: 0 }
  const { errorCode } = await services.transactions.addPartitions(transactionalId, addition)
  return { errorCode: withoutFenced(errorCode, apiVersion) }
})
