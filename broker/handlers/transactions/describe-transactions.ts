// DescribeTransactions, version 0: returns the committed state of transactional ids (KIP-664).
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'transactions'>

export const onDescribeTransactions = handler(describeTransactions, (request, _context, { transactions }: Needs) => ({
  // An id that the request repeats is described only once, so that a small request cannot cause a huge response.
  transactionStates: Array.from(new Set(request.transactionalIds), transactionalId => {
    const found = transactions.describe(transactionalId)
    if (typeof found === 'number') return { errorCode: found, transactionalId }
    return {
      transactionalId,
      transactionState: found.state,
      transactionTimeoutMs: found.timeoutMs,
      transactionStartTimeMs: found.startMs,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      topics: Array.from(found.partitions, ([topic, indexes]) => ({ topic, partitions: [...indexes] }))
    }
  })
}))
