// EndTxn, versions 0-5. The response is sent when the decision is committed; the markers are written after that. In
// version 5, it contains the id and the epoch for the producer's next transaction (KIP-890).

import { EPOCH_PER_TRANSACTION } from '../../../protocol/cluster/marker.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { nextProducerOf } from '../../transactions/decide.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { withoutFenced } from './producer-fenced.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'transactions'>

const NEXT_EPOCH_SINCE = 5

export const onEndTxn = handler(endTxn, async (request, { apiVersion }, { transactions }: Needs) => {
  const { transactionalId, producerId, producerEpoch, committed: commits } = request
  const clientVersion = apiVersion >= NEXT_EPOCH_SINCE ? EPOCH_PER_TRANSACTION : 0
  const end = { producerId, producerEpoch, commits, clientVersion }
  const { errorCode, response } = await transactions.endTransaction(transactionalId, end)
  return response === null ? { errorCode: withoutFenced(errorCode, apiVersion) } : nextProducerOf(response)
})
