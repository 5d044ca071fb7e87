// Producer states when memory is short: packing loses nothing, and only producers that are long idle are forgotten.
import { test } from 'tap'
import { decodeProducerSnapshot, PRODUCER_ENTRY_BYTES } from '../../../protocol/cluster/producer-snapshot.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { setBaseOffset } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ProducerMemory, RETRY_MS, STATE_BYTES } from '../../../storage/log/producers/producer-memory.ts'
import { type AppendOrigin, ProducerStates } from '../../../storage/log/producers/producers.ts'

const STATES = 20
const PACKED = 200
const ids = (count: number, first = 0): number[] => Array.from({ length: count }, (_, index) => first + index)

function setUp() {
  const limits = {
    heap: new MemoryLimit(() => STATES * STATE_BYTES),
    packed: new MemoryLimit(() => PACKED * PRODUCER_ENTRY_BYTES)
  }
  const time = { nowMs: 0 }
  const producerMemory = new ProducerMemory({ monotonicMs: () => time.nowMs }, limits)
  const newLog = () => {
    const states = new ProducerStates({ producerIdExpirationMs: 1000, producerMemory })
    let endOffset = 0
    /** Returns the offset of the batch, as a text if it is a duplicate, or the negated error code. */
    const write = (producerId: number, baseSequence = 0, origin: AppendOrigin = 'client', isTransactional = false) => {
      const records = [{ timestamp: producerId, key: null, value: null }]
      const batch = buildBatch({ producerId, producerEpoch: 0, baseSequence, transactional: isTransactional, records })
      const verdict = states.check(batch, 0, origin)
      if (verdict.kind !== 'ok') return verdict.kind === 'refused' ? -verdict.errorCode : `at ${verdict.baseOffset}`
      setBaseOffset(batch, 0, endOffset)
      states.update(batch, 0)
      return endOffset++
    }
    return { states, write }
  }
  return { limits, time, newLog }
}

test('packed producers keep their sequence numbers, in every log and through a snapshot', async t => {
  const { limits, newLog } = setUp()
  const one = newLog()
  const other = newLog()
  const scattered = ids(60).map(index => (index * 37) % 61)
  for (const id of scattered) for (const log of [one, other]) log.write(id)
  t.ok(limits.heap.usedBytes <= limits.heap.maxBytes)
  const snapshot = one.states.takeSnapshot()
  t.equal(decodeProducerSnapshot(snapshot).length, 60)
  const restarted = newLog()
  restarted.states.readSnapshot(snapshot, 60)
  t.ok(limits.heap.usedBytes <= limits.heap.maxBytes)
  for (const log of [one, other, restarted]) {
    t.strictSame(
      scattered.map(id => log.write(id)),
      ids(60).map(offset => `at ${offset}`)
    )
    t.equal(log.write(0, 2), -ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    t.equal(log.states.size, 60)
  }
  one.states.expire(1030)
  t.strictSame(Array.from(one.states.all(), each => each.producerId).sort(), scattered.filter(id => id > 30).sort())
  for (const log of [one, other, restarted]) log.states.release()
  t.strictSame([limits.heap.usedBytes, limits.packed.usedBytes], [0, 0])
})

test('a leader refuses new producers until the oldest ones cannot repeat a batch any more', async t => {
  const { limits, time, newLog } = setUp()
  const { states, write } = newLog()
  write(5000, 0, 'client', true)
  const refused = ids(300).filter(id => write(id) === -ErrorCode.POLICY_VIOLATION)
  t.strictSame(refused, ids(refused.length, 300 - refused.length))
  t.ok(refused.length > 300 - PACKED - STATES - 1 && limits.packed.reachedCount === refused.length)
  t.equal(write(0), 'at 1', 'a known producer is served')
  time.nowMs += RETRY_MS
  t.ok(ids(STATES, 900).every(id => Number(write(id)) > 0))
  t.equal(states.get(1), undefined)
  t.strictSame([states.get(5000)?.currentTxnFirstOffset, states.stableOffset(1000)], [0, 0])
})

test('a follower stays within its memory, and reports that it forgets recent producers', async t => {
  const { limits, newLog } = setUp()
  const { write } = newLog()
  t.strictSame(
    ids(1000).map(id => write(id, 0, 'replication')),
    ids(1000)
  )
  t.ok(limits.packed.usedBytes <= 1.25 * limits.packed.maxBytes && limits.packed.reachedCount > 0)
})

test('open transactions stay on the heap, and further ones are refused', async t => {
  const { newLog } = setUp()
  const { states, write } = newLog()
  const accepted = ids(100).filter(id => write(id, 0, 'client', true) !== -ErrorCode.POLICY_VIOLATION)
  t.strictSame(
    Array.from(states.unpacked(), each => each.producerId),
    ids(2 * STATES)
  )
  t.equal(accepted.length, 2 * STATES)
})
