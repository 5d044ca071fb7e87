// The request that the writer and the test of previous-epoch.tgz send.
import { connect } from '../../../clients/connection.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { errorName, isRetriable } from '../../../protocol/errors.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { eventually } from '../../harness/waiting.ts'
import type { Broker } from '../broker.ts'

export interface IdAndEpoch {
  readonly id: number
  readonly epoch: number
}

const TRANSACTIONAL_ID = 'till'
const TRANSACTION_KEY_TYPE = 1

/** With a producer id, this raises its epoch (KIP-360). */
export async function initProducer(broker: Broker, given: IdAndEpoch = { id: -1, epoch: -1 }): Promise<IdAndEpoch> {
  const { host, port } = parseAddresses(broker.bootstrap, 'test')[0]!
  const connection = await connect(host, port)
  const ask = async () => {
    await connection.send(findCoordinator, 1, { key: TRANSACTIONAL_ID, keyType: TRANSACTION_KEY_TYPE })
    return await connection.send(initProducerId, 3, {
      transactionalId: TRANSACTIONAL_ID,
      transactionTimeoutMs: 60_000,
      producerId: given.id,
      producerEpoch: given.epoch
    })
  }
  const response = await eventually(ask, each => !isRetriable(each.errorCode)).finally(() => connection.destroy())
  if (response.errorCode !== 0) throw new Error(`InitProducerId has failed with ${errorName(response.errorCode)}`)
  return { id: response.producerId, epoch: response.producerEpoch }
}
