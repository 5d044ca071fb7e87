// The decisions of the transaction coordinator in every state, and the records that they produce.
import { test } from 'tap'
import {
  completed,
  type Decision,
  decideAdd,
  decideEnd,
  decideFence,
  decideInit,
  type Facts,
  LAST_EPOCH,
  nextProducerOf
} from '../../../broker/transactions/decide.ts'
import { TransactionsState } from '../../../broker/transactions/state.ts'
import {
  decodeRecord,
  encodeRecord,
  NO_PARTITIONS,
  type Transaction,
  type TransactionState
} from '../../../broker/transactions/transaction.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { shows } from '../../harness/shows.ts'

const FACTS: Facts = { nowMs: 5000, level: 2, freshProducerId: 99 }
const ORDERS = new Map([['orders', new Set([0])]])

function inState(state: TransactionState, changes: Partial<Transaction> = {}): Transaction {
  return {
    producerId: 7,
    producerEpoch: 5,
    state,
    previousProducerId: -1,
    nextProducerId: -1,
    lastEpoch: -1,
    timeoutMs: 1000,
    partitions: /Ongoing|Prepare/.test(state) ? ORDERS : NO_PARTITIONS,
    startMs: 100,
    updatedMs: 100,
    clientVersion: 0,
    ...changes
  }
}

/** Summarises a decision as an error code, as `wait`, or as the next state with its epoch. */
function told(decision: Decision): string | number {
  if (decision.kind === 'refuse') return decision.errorCode
  return decision.kind === 'accept' ? `${decision.next.state} ${decision.next.producerEpoch}` : decision.kind
}

const nextOf = (decision: Decision): Transaction => (decision as { next: Transaction }).next
const end = (current: Transaction, producerEpoch: number, commits: boolean, clientVersion: number, producerId = 7) =>
  decideEnd(current, { producerId, producerEpoch, commits, clientVersion }, FACTS)
const init = (current: Transaction | undefined, producerEpoch?: number, producerId = 7) =>
  decideInit(
    current,
    { timeoutMs: 1000, expected: producerEpoch === undefined ? null : { producerId, producerEpoch } },
    FACTS
  )

test('in transaction version 0, EndTxn keeps the epoch, and a retry gets the same result', async t => {
  const rows: [TransactionState, abort: string | number, commit: string | number][] = [
    ['Empty', 48, 48],
    ['Ongoing', 'PrepareAbort 5', 'PrepareCommit 5'],
    ['PrepareAbort', 'wait', 48],
    ['PrepareCommit', 48, 'wait'],
    ['CompleteAbort', 'CompleteAbort 5', 48],
    ['CompleteCommit', 48, 'CompleteCommit 5']
  ]
  for (const [state, ...expected] of rows) {
    const at = inState(state)
    t.strictSame(
      [end(at, 5, false, 0), end(at, 5, true, 0), end(at, 4, true, 0), end(at, 5, true, 0, 8)].map(told),
      [...expected, 90, 49],
      state
    )
  }
})

test('in transaction version 2, EndTxn bumps the epoch, and a request with the previous epoch is a retry', async t => {
  // The columns are: repeated abort, abort, repeated commit, commit.
  const rows: [TransactionState, ...(string | number)[]][] = [
    ['Empty', 90, 'PrepareAbort 6', 90, 48],
    ['Ongoing', 90, 'PrepareAbort 6', 90, 'PrepareCommit 6'],
    ['PrepareAbort', 'wait', 'wait', 48, 'wait'],
    ['PrepareCommit', 48, 'wait', 'wait', 'wait'],
    ['CompleteAbort', 'CompleteAbort 5', 'PrepareAbort 6', 48, 48],
    ['CompleteCommit', 48, 'PrepareAbort 6', 'CompleteCommit 5', 48]
  ]
  for (const [state, ...expected] of rows) {
    const at = inState(state)
    t.strictSame(
      [end(at, 4, false, 2), end(at, 5, false, 2), end(at, 4, true, 2), end(at, 5, true, 2)].map(told),
      expected,
      state
    )
    t.strictSame([end(at, 3, true, 2), end(at, 6, false, 2), end(at, 5, true, 2, 8)].map(told), [90, 90, 49], state)
  }
})

test('InitProducerId first aborts an ongoing transaction, and a retry does not bump the epoch again', async t => {
  shows(t, nextOf(init(undefined, 3)), { producerId: 99, producerEpoch: 0 })
  const bumped = nextOf(init(inState('CompleteAbort'), 5))
  t.strictSame([init(bumped, 5), init(bumped, 6), init(bumped, 4), init(bumped, 6, 8)].map(told), [
    'Empty 6',
    'Empty 7',
    90,
    90
  ])
  t.equal(told(init(nextOf(init(bumped)), 6)), 90, 'a producer cannot take the epoch of its successor')
  shows(t, init(inState('Ongoing')), { kind: 'wait', next: { state: 'PrepareAbort', producerEpoch: 6 } })
  t.equal(told(init(inState('Ongoing'), 4)), 90, 'an old producer does not abort the transaction of its successor')
  shows(t, init(inState('PrepareCommit')), { kind: 'wait', next: { state: 'PrepareCommit', producerEpoch: 5 } })
})

test('a producer whose epoch is exhausted gets a new producer id, even if it retries the request', async t => {
  const last = { producerEpoch: LAST_EPOCH }
  const fresh = { producerId: 99, producerEpoch: 0 }
  const rotated = nextOf(init(inState('Empty', last), LAST_EPOCH))
  shows(t, [rotated, nextOf(init(rotated, LAST_EPOCH))], [fresh, fresh])
  const prepared = nextOf(end(inState('Ongoing', last), LAST_EPOCH, true, 2))
  shows(t, prepared, { producerId: 7, producerEpoch: 32_767 }, 'the markers have the old id')
  t.strictSame(nextProducerOf(prepared), fresh)
  t.equal(told(decideAdd(prepared, { ...fresh, topics: [], clientVersion: 2 }, FACTS)), 'wait')
  shows(t, nextOf(end(completed(prepared, 0), LAST_EPOCH, true, 2)), fresh)
  t.equal(told(decideFence(inState('Ongoing', last), { ...FACTS, freshProducerId: null })), 'needs-producer-id')
  const fenced = completed(nextOf(decideFence(inState('Ongoing', last), { ...FACTS, level: 0 })), 0)
  t.equal(told(end(fenced, 32_767, false, 2)), 90)
  shows(t, nextOf(init(fenced)), fresh)
})

test('re-adding a partition to a transaction writes no record; only the first addition starts the timeout', async t => {
  const add = (current: Transaction, partitions: number[]) =>
    nextOf(decideAdd(current, { ...current, topics: [{ name: 'orders', partitions }] }, FACTS))
  const ongoing = inState('Ongoing')
  t.equal(add(ongoing, [0]), ongoing)
  t.strictSame(add(ongoing, [0, 2]), {
    ...ongoing,
    updatedMs: 5000,
    partitions: new Map([['orders', new Set([0, 2])]])
  })
  t.equal(ORDERS.get('orders')?.size, 1, 'the previous state is unchanged, so it can be restored')
  shows(t, add(inState('CompleteCommit'), [1]), { state: 'Ongoing', startMs: 5000 })
})

test('a coordinator that has loaded the state recognises a retry of InitProducerId, unless a successor came', async t => {
  const loaded = (decision: Decision): Transaction => {
    const { key, value } = encodeRecord({ id: 'a', value: nextOf(decision) }, 2)
    return decodeRecord(key, value)!.value!
  }
  const raised = loaded(init(inState('CompleteAbort'), 5))
  t.equal(told(init(raised, 5)), 'Empty 6')
  t.equal(told(init(loaded(init(raised)), 5)), ErrorCode.PRODUCER_FENCED)
  t.equal(told(init(loaded(init(raised)), 6)), ErrorCode.PRODUCER_FENCED)
})

test('transaction.version 0 writes state records in version 0, and unreadable records are skipped', async t => {
  const record = { id: 'a', value: inState('PrepareCommit', { nextProducerId: 9, clientVersion: 2 }) }
  const old = encodeRecord(record, 0)
  const current = encodeRecord(record, 2)
  t.strictSame([old.value?.readInt16BE(0), current.value?.readInt16BE(0)], [0, 1])
  t.strictSame(decodeRecord(current.key, current.value), record)
  t.strictSame(decodeRecord(old.key, old.value)?.value, inState('PrepareCommit'))
  for (const value of [old.value!.subarray(0, 9), Buffer.from([0, 9, 0])]) t.equal(decodeRecord(old.key, value), null)
})

test('uncommitted transaction state is hidden from readers; a rollback restores state and memory usage', async t => {
  const memory = { bytes: 0 }
  const state = new TransactionsState(memory)
  state.apply({ id: 'a', value: inState('Ongoing') }, 1)
  state.committed(1)
  const { bytes } = memory
  state.apply({ id: 'a', value: inState('CompleteAbort') }, 2)
  state.apply({ id: 'b', value: inState('Empty') }, 3)
  t.strictSame([state.committedValue('a')?.state, state.committedValue('b'), state.open.size], ['Ongoing', null, 0])
  state.rollback(1)
  t.strictSame([[...state.open.keys()], state.all.size, memory.bytes], [['a'], 1, bytes])
  state.clear()
  t.equal(memory.bytes, 0)
})
