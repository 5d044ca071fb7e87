// The snapshot of the transactional ids of one coordinator.
import { test } from 'tap'
import { TransactionsState } from '../../../broker/transactions/state.ts'
import { NO_PARTITIONS, type Transaction } from '../../../broker/transactions/transaction.ts'

const TRANSACTION: Transaction = {
  state: 'Empty',
  producerId: 7,
  producerEpoch: 2,
  previousProducerId: -1,
  nextProducerId: -1,
  lastEpoch: -1,
  timeoutMs: 60_000,
  partitions: NO_PARTITIONS,
  startMs: -1,
  updatedMs: 1000,
  clientVersion: 0
}

test('a snapshot without transactional ids has no chunk', async t => {
  t.strictSame([...new TransactionsState({ bytes: 0 }).pack()], [])
})

test('a snapshot restores its transactional ids, also from byte arrays that are not buffers', async t => {
  const state = new TransactionsState({ bytes: 0 })
  const restored = new TransactionsState({ bytes: 0 })
  state.apply({ id: 'billing', value: TRANSACTION }, 1)
  for (const chunk of state.pack()) restored.unpack(chunk.map(pair => pair.map(bytes => new Uint8Array(bytes!))))
  t.strictSame([...restored.all], [['billing', TRANSACTION]])
})
