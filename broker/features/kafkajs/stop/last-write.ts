// Performs the actions of rules.ts for a Produce request that a stopping broker does not acknowledge.
import { TRANSACTION_STATE } from '../../../../protocol/constants.ts'
import { initProducerId } from '../../../../protocol/messages/init-producer-id.ts'
import type { produce } from '../../../../protocol/messages/produce.ts'
import * as batches from '../../../../protocol/records/batch.ts'
import { isBadBatch } from '../../../../protocol/records/records.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import type { Client } from '../clients/client.ts'
import { errorCodesOf, refusalOf } from '../clients/produce-responses.ts'
import type { Handle } from '../clients/surroundings.ts'
import { coordinatorOf } from '../forwarding/coordinators.ts'
import { REJECT, refusalAfter, type WriteAction } from './rules.ts'
import { CLOSE_MS } from './timeline.ts'

export async function refuseLastWrite(
  action: Exclude<WriteAction, 'serve'>,
  client: Client,
  request: RequestOf<typeof produce>,
  handle: Handle<typeof produce>
): Promise<ResponseDraft<typeof produce>> {
  const { transactionalId, topicData } = request
  if (action === 'store-and-refuse') {
    for (const { records } of topicData.flatMap(topic => topic.partitionData)) if (records) removeProducer(records)
    return refusalOf(request, refusalAfter(errorCodesOf(await handle(request))))
  }
  if (transactionalId === null) return refusalOf(request, REJECT)
  client.broker.logger.warn({ transactionalId, clientId: client.clientId }, 'transaction-failed-at-stop')
  if (action === 'fence') {
    // No transaction follows, so any valid timeout will do.
    const fencing = { transactionalId, transactionTimeoutMs: CLOSE_MS }
    await client.ask(coordinatorOf(client, TRANSACTION_STATE, transactionalId), initProducerId, fencing)
  }
  return refusalOf(request, REJECT)
}

/** kafkajs gives the sequence numbers of a refused batch to its next one, which the leader would take for a duplicate
 *  if its records are equal. A damaged batch stays as it is, so that the leader refuses it. */
function removeProducer(batch: Buffer): void {
  try {
    batches.checkBatch(batch, 0)
  } catch (error) {
    if (isBadBatch(error)) return
    throw error
  }
  batches.writeHeader(batch.subarray(0, batches.sizeInBytes(batch, 0)), {
    baseOffset: batches.baseOffset(batch, 0),
    partitionLeaderEpoch: batches.partitionLeaderEpoch(batch, 0),
    attributes: batches.attributes(batch, 0),
    lastOffsetDelta: batches.lastOffsetDelta(batch, 0),
    baseTimestamp: batches.baseTimestamp(batch, 0),
    maxTimestamp: batches.maxTimestamp(batch, 0),
    producerId: batches.NO_PRODUCER_ID,
    producerEpoch: -1,
    baseSequence: batches.NO_SEQUENCE,
    recordCount: batches.recordCount(batch, 0)
  })
}
