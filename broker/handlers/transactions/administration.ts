// The APIs that describe and list transactions.
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { matcherOf } from '../../runtime/patterns.ts'
import { STATES } from '../../transactions/transaction.ts'
import { divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'transactions'>

/** DescribeTransactions, version 0: returns the committed state of transactional ids (KIP-664). */
export const onDescribeTransactions = handler({
  api: describeTransactions,
  permissions: {
    transaction: on('TRANSACTIONAL_ID', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE', 'to see it in the response')
  },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.transactionalIds,
      id => check.refusal('transaction', id),
      (transactionalId, errorCode) => ({ transactionalId, errorCode })
    )
    const { transactionStates } = await check.responseTo({ transactionalIds: allowed })
    const shown = transactionStates?.map(each => ({
      ...each,
      topics: each.topics?.filter(({ topic = '' }) => check.has('topic', topic))
    }))
    return { transactionStates: merged(shown) }
  },
  handle: (request, _context, { transactions }: Needs) => ({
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
  })
})

const KNOWN_STATES: ReadonlySet<string> = new Set(STATES)
const OPEN_STATES: ReadonlySet<string> = new Set(['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence'])
/**
 * The maximum size of a pattern. The limit is low because the matching time also grows with the length of the text, and
 * transactional ids can be much longer than topic names.
 */
const PATTERN_SIZE_MAX = 1_000

/** ListTransactions, versions 0-2: lists the transactional ids that this broker coordinates (KIP-664). Version 1
 *  filters by duration (KIP-994), and version 2 by a pattern in the syntax of RE2 (KIP-1152). */
export const onListTransactions = handler({
  api: listTransactions,
  permissions: { transaction: on('TRANSACTIONAL_ID', 'DESCRIBE', 'to see it in the response') },
  guard: async (request, check) => {
    const response = await check.responseTo(request)
    const shown = response.transactionStates?.filter(({ transactionalId = '' }) =>
      check.has('transaction', transactionalId)
    )
    return { ...response, transactionStates: shown }
  },
  handle: async (request, _context, { transactions }: Needs) => {
    const { stateFilters, durationFilter, transactionalIdPattern } = request
    const matches = transactionalIdPattern ? matcherOf(transactionalIdPattern, PATTERN_SIZE_MAX) : () => true
    if (typeof matches === 'string') return { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION }
    const states = new Set(stateFilters)
    const producerIds = new Set(request.producerIdFilters)
    const which = states.size > 0 && stateFilters.every(each => OPEN_STATES.has(each)) ? 'open' : 'all'
    const transactionStates: { transactionalId: string; producerId: number; transactionState: string }[] = []
    const errorCode = await transactions.list(which, (transactionalId, { state, producerId }, ageMs) => {
      if ((states.size > 0 && !states.has(state)) || (producerIds.size > 0 && !producerIds.has(producerId))) return
      if ((durationFilter >= 0 && ageMs <= durationFilter) || !matches(transactionalId)) return
      transactionStates.push({ transactionalId, producerId, transactionState: state })
    })
    return { errorCode, unknownStateFilters: [...states].filter(each => !KNOWN_STATES.has(each)), transactionStates }
  }
})
