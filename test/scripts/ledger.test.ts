// Plants each kind of violation in a log, and expects the ledger to name it.
import { test } from 'tap'
import { type Ledger, onlyInOrder, violationsOf } from '../../scripts/harness/ledger.ts'

/** Each letter of `log` is a record. */
function found(log: string, ledger: Omit<Ledger<string>, 'log'>): string[] {
  return violationsOf({ ...ledger, log: [...log].entries() }).map(({ kind, value }) => `${kind} ${value}`)
}

const acknowledged = [...'abc'].map(value => ({ value }))

test('an acknowledged record must be in the log, and at its position if that is known', async t => {
  t.strictSame(found('cxba', { acknowledged }), [])
  t.strictSame(found('ac', { acknowledged }), ['lost b'])
  t.strictSame(found('ab', { acknowledged: [{ value: 'a', position: 0 }] }), [])
  t.strictSame(found('ba', { acknowledged: [{ value: 'a', position: 0 }] }), ['lost a'])
})

test('each further copy is a duplicate, also of an unacknowledged record, and is not out of order', async t => {
  t.strictSame(found('abaa', onlyInOrder([...'ab'])), ['duplicated a', 'duplicated a'])
  t.strictSame(violationsOf({ log: ['a', undefined, undefined].entries() }), [])
})

test('order is judged for each producer, against its newest record', async t => {
  const orderOf = (value: string) => ({ producer: Number(value) % 2, sequence: Number(value) })
  t.strictSame(found('5294', { orderOf }), [])
  t.strictSame(found('5213', { orderOf }), ['reordered 1', 'reordered 3'])
})

test('a group must have read exactly the log', async t => {
  const consumed = new Map([...'ab'].entries())
  t.strictSame(found('ab', { consumed }), [])
  t.strictSame(found('ax', { consumed }), ['misread b'])
  t.strictSame(found('a', { consumed }), ['misread b'])
  t.strictSame(found('abcd', { consumed }), ['unread c'])
})

test('a caller can select kinds of violations', async t => {
  const [only, ...others] = violationsOf({ log: [...'aab'].entries(), acknowledged }, 'lost')
  t.equal(only?.text, 'c was acked, and is not in the log')
  t.strictSame(others, [])
})

test('of all logs with up to five records, only the one that was sent passes', async t => {
  const logs = ['']
  for (const log of logs) if (log.length < 5) logs.push(...[...'abcx'].map(value => log + value))
  const passing = logs.filter(log => found(log, { acknowledged, ...onlyInOrder([...'abc']) }).length === 0)
  t.strictSame(passing, ['abc'])
})
