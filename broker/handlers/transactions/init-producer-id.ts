// InitProducerId, versions 0-5. An idempotent producer always gets a new producer id, even if the request contains an
// id, because an idempotent producer increments its epoch itself (KIP-360). A transactional producer gets the next
// epoch of its transactional id, after an open transaction of that id has ended.
import { ErrorCode } from '../../../protocol/errors.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { transactionsFault } from '../../../replication/controller/features.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { withoutFenced } from './producer-fenced.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'producerIds' | 'transactions' | 'transactionRefusals'>

const NO_PRODUCER = -1
const FENCED_SINCE = 4

export const onInitProducerId = handler(initProducerId, async (request, { apiVersion }, services: Needs) => {
  const { transactionalId, producerId, producerEpoch, transactionTimeoutMs: timeoutMs } = request
  const refused = (errorCode: number) => ({ errorCode, producerId: NO_PRODUCER, producerEpoch: -1 })
  // The request must contain both a producer id and an epoch, or neither (KafkaApis.handleInitProducerIdRequest).
  if ((producerId === NO_PRODUCER) !== (producerEpoch === -1)) return refused(ErrorCode.INVALID_REQUEST)
  if (transactionalId === null) {
    const fresh = await services.producerIds.next()
    return fresh.errorCode === ErrorCode.NONE ? { ...fresh, producerEpoch: 0 } : refused(fresh.errorCode)
  }
  const fault = transactionsFault(services.metadata.image)
  if (fault !== null) {
    services.transactionRefusals.tell(transactionalId, fault)
    return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }
  const expected = producerId === NO_PRODUCER ? null : { producerId, producerEpoch }
  const { errorCode, response } = await services.transactions.initProducer(transactionalId, { timeoutMs, expected })
  if (response === null) return refused(withoutFenced(errorCode, apiVersion, FENCED_SINCE))
  return { errorCode, producerId: response.producerId, producerEpoch: response.producerEpoch }
})
