// The rules for the sequence numbers of batches in flight, in cases that random faults rarely reach.
import { test } from 'tap'
import { Batch } from '../../../clients/cluster/produce/batch.ts'
import type { Send } from '../../../clients/cluster/produce/open-sends.ts'
import { Sequences } from '../../../clients/cluster/produce/sequences.ts'

let partitions = 0
/** The numbers of a producer id last for as long as it does, so each test has its own partition. */
const nextPlace = () => ({ topic: 'orders', partition: partitions++ })
const FIRST = { producerId: 1n, producerEpoch: 0 }
const SECOND = { producerId: 2n, producerEpoch: 0 }

const batchOf = (order: number, fields: Partial<Batch> = {}): Batch =>
  Object.assign(new Batch({} as Send, order, 0), { recordCount: 10, ...fields })

/** One batch is stored, and the next two are in flight, with the sequence numbers 10 and 20. */
function pipeline() {
  const sequences = new Sequences(nextPlace())
  const stored = batchOf(0)
  const head = batchOf(1)
  const follower = batchOf(2, { isPipelined: true })
  sequences.assign(stored, FIRST)
  sequences.noteStored(stored)
  sequences.assign(head, FIRST)
  sequences.assign(follower, FIRST)
  return { sequences, head, follower }
}

test('no batch follows the first one of a producer id, which the leader may not know', async t => {
  const sequences = new Sequences(nextPlace())
  sequences.assign(batchOf(0), FIRST)
  t.notOk(sequences.mayFollow(batchOf(1)))
})

test('no batch follows after a failure, behind a repeated batch, or with an earlier sequence', async t => {
  const { sequences, head, follower } = pipeline()
  t.strictSame([sequences.mayFollow(batchOf(3)), sequences.mayFollow(follower)], [true, false])
  sequences.noteFailure(head)
  t.notOk(sequences.mayFollow(batchOf(3)))
  sequences.assign(head, FIRST)
  t.notOk(sequences.mayFollow(batchOf(3)))
})

test('a batch under a new producer id waits for those in flight', async t => {
  t.notOk(pipeline().sequences.assign(batchOf(3, { isPipelined: true }), SECOND))
})

test('a piece of a batch in doubt does not take the numbers of a predecessor that was given up', async t => {
  const { sequences, follower } = pipeline()
  const piece = batchOf(2, { whole: follower })
  sequences.assign(piece, FIRST)
  t.equal(piece.sequence?.baseSequence, 20)
})

test('a batch is certainly not stored only if its predecessor is not in doubt', async t => {
  const { sequences, head, follower } = pipeline()
  sequences.noteFailure(head)
  t.strictSame([sequences.isBehindGap(head), sequences.isBehindGap(follower)], [false, true])
  sequences.noteFailure(Object.assign(head, { isInDoubt: true }))
  t.notOk(sequences.isBehindGap(follower))
  const piece = batchOf(1, { whole: head, recordCount: 4 })
  sequences.assign(piece, FIRST)
  sequences.noteStored(piece)
  t.ok(sequences.isBehindGap(follower), 'a stored piece proves that the whole is not stored')
})

test('a late acknowledgement does not take back the next sequence number', async t => {
  const { sequences, head, follower } = pipeline()
  const next = batchOf(3)
  sequences.noteStored(follower)
  t.ok(sequences.isOvertaken(head))
  sequences.noteStored(head)
  sequences.assign(next, FIRST)
  t.equal(next.sequence?.baseSequence, 30)
})
