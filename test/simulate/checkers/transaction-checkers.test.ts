// Gives the checkers of transactions a correct history, and then each violation that they have to find.
import { test } from 'tap'
import type { Row } from '../../../clients/simulate/checkers/replicas/rows.ts'
import { StableOffset } from '../../../clients/simulate/checkers/replicas/stable-offset.ts'
import { type Attempt, checkEffects, Transactions } from '../../../clients/simulate/checkers/transactions.ts'
import type { Invariant } from '../../../clients/simulate/world/violation.ts'

function row(base: number, more: Partial<Row> = {}): Row {
  const producer = { producerId: 7, producerEpoch: 1, sequence: 0 }
  const isControl = more.marker !== undefined
  return { base, last: base, epoch: 0, crc: 0, fingerprint: base, count: 1, isControl, ...producer, ...more }
}

type Event = (all: Transactions, attempt: Attempt) => void

function write(partition: string, offset: number): Event {
  return (all, attempt) => {
    all.sending(attempt, offset)
    all.stored(partition, row(offset))
  }
}

function mark(partition: string, marker: 'commit' | 'abort'): Event {
  return all => all.stored(partition, row(5, { marker }))
}

const ask: Event = (all, attempt) => all.committing(attempt)
const answer: Event = (all, attempt) => all.ended(attempt, 'commit', 'a response')
const init: Event = all => all.initialised(0)
const deliver: Event = all => all.read(0, true, 'a')
const showOffset: Event = all => all.offsetRead(0, 0, 3)
const COMMIT = [ask, mark('a', 'commit'), mark('b', 'commit')]
const ABORT = [mark('a', 'abort'), mark('b', 'abort')]

/** Simulates a transaction that has processed three inputs and written to the partitions a and b, and then applies
 *  `events`. */
function play(events: readonly Event[], all = new Transactions()): void {
  const attempt = all.begin(0, 0, 3)
  for (const event of [write('a', 0), write('b', 1), ...events]) event(all, attempt)
}

test('the transaction checkers accept a correct commit and a correct abort', async t => {
  t.doesNotThrow(() => play([...COMMIT, answer, deliver, showOffset, init, all => all.continued(0, 3)]))
  t.doesNotThrow(() => play([...ABORT, all => all.read(0, false, 'a'), init, all => play(COMMIT, all)]))
})

test('the transaction checkers report the expected invariant for each incorrect history', async t => {
  const cases: [string, Invariant, Event[]][] = [
    ['different markers', 'atomic', [ask, mark('a', 'commit'), mark('b', 'abort')]],
    ['an abort after an acknowledged commit', 'atomic', [ask, answer, ...ABORT]],
    ['a commit that nobody asked for', 'atomic', [mark('a', 'commit')]],
    ['an open transaction is delivered', 'isolation', [deliver]],
    ['an aborted transaction is delivered', 'isolation', [ask, ...ABORT, deliver]],
    ['a committed transaction is dropped', 'isolation', [...COMMIT, all => all.read(0, false, 'a')]],
    ['a pending offset is returned', 'group-offsets', [showOffset]],
    ['a committed offset is lost', 'exactly-once', [...COMMIT, all => all.continued(0, 0)]],
    ['an input is committed twice', 'exactly-once', [...COMMIT, all => play(COMMIT, all)]],
    ['a batch is stored twice', 'once-per-attempt', [all => all.stored('a', row(0))]],
    ['a batch follows its marker', 'fencing', [...ABORT, write('a', 6)]],
    ['a zombie writes', 'fencing', [...ABORT, init, write('c', 6)]],
    ['a zombie commits', 'fencing', [...ABORT, init, ask, answer]],
    ['a marker is missing at the next epoch', 'transactions-end', [mark('a', 'abort'), init]],
    ['a marker is missing at the next transaction', 'transactions-end', [all => play([], all)]]
  ]
  for (const [name, invariant, events] of cases) t.throws(() => play(events), new RegExp(`^${invariant}:`), name)
})

test('the checker reports a last stable offset that passes a transaction before its marker is committed', async t => {
  const stable = new StableOffset('a-0')
  const leader = { name: 'leader', epoch: 1, rows: [] }
  stable.add(row(2))
  stable.add(row(3))
  t.doesNotThrow(() => stable.check(leader, 4, 2))
  t.throws(() => stable.check(leader, 4, 3), /^stable-offset:/)
  stable.add(row(4, { marker: 'abort', producerEpoch: 2 }))
  t.doesNotThrow(() => stable.check(leader, 4, 2))
  t.throws(() => stable.check(leader, 5, 2), /^transactions-end:/)
  t.throws(() => stable.add(row(5)), /^fencing:/)
})

test("a last stable offset may pass an uncommitted marker only if that is older than the leader's epoch", async t => {
  const stable = new StableOffset('a-0')
  const check = (marker: Row) => () => stable.check({ name: 'leader', epoch: 1, rows: [marker] }, 3, 3)
  stable.add(row(2))
  t.doesNotThrow(check(row(3, { marker: 'commit', epoch: 0 })))
  for (const other of [{ epoch: 1 }, { base: 1 }, { producerId: 99 }, { isControl: false }])
    t.throws(check(row(3, { marker: 'commit', epoch: 0, ...other })), /^stable-offset:/)
})

test('the exactly-once checker reports an output with a missing, duplicate or reordered input', async t => {
  t.doesNotThrow(() => checkEffects('a', [0, 1, 2], 3))
  for (const inputs of ['01', '0112', '021']) {
    t.throws(() => checkEffects('a', Array.from(inputs, Number), 3), /^exactly-once:/)
  }
})
