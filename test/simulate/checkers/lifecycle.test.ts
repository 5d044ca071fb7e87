// Each checker of a cluster's life detects its violation, and accepts the nearest harmless case.
import { test } from 'tap'
import { checkRoom, checkWritable } from '../../../clients/simulate/checkers/lifecycle/growth.ts'
import { type Debt, LifeLedger, marksIn, type Survivors } from '../../../clients/simulate/checkers/lifecycle/ledger.ts'
import { CONTACT_MS, checkLoneNode } from '../../../clients/simulate/checkers/lifecycle/one-cluster.ts'
import { type Invariant, violationOf } from '../../../clients/simulate/world/violation.ts'

const MARK = 'entry-0-mark'
const OFFSET = 7
const SURVIVORS: Survivors = { holdersOf: () => [2, 3], isExposed: () => false, isLate: () => false }

function violated(check: () => void): Invariant | null {
  try {
    check()
    return null
  } catch (error) {
    return violationOf(error).invariant
  }
}

/** A ledger with one record, which node 1 has acknowledged. */
function ledgerWith(debt: Debt = 'in the cluster', survivors: Partial<Survivors> = {}): LifeLedger {
  const ledger = new LifeLedger()
  ledger.add({ mark: ledger.newMark(), partition: 'a-0', place: OFFSET, acknowledgedBy: 1, debt })
  ledger.excuse({ ...SURVIVORS, ...survivors })
  return ledger
}

/** `where` is the record's offset in the cluster, or says what else has become of it. */
function audit(ledger: LifeLedger, where: number | 'set aside' | 'gone', postponed: string[] = []): Invariant | null {
  const inCluster = new Map(typeof where === 'number' ? [[MARK, where]] : [])
  return violated(() => ledger.beginAudit(postponed)({ inCluster, onDisks: new Set(where === 'gone' ? [] : [MARK]) }))
}

test('an acknowledged record must stay in the cluster, at its offset', async t => {
  t.equal(audit(ledgerWith(), OFFSET), null)
  for (const where of [OFFSET + 1, 'set aside', 'gone'] as const)
    t.equal(audit(ledgerWith(), where), 'outlives-one-disk')
})

test('a record may be lost only if no other disk had it, and none had to', async t => {
  const excused = ledgerWith('in the cluster', { holdersOf: () => [], isExposed: () => true })
  t.equal(audit(excused, 'gone'), null)
  t.strictSame(excused.counts, { ackedRecords: 1, lostWithOnlyCopy: 1, setAside: 0 })
  t.equal(audit(ledgerWith('in the cluster', { holdersOf: () => [] }), 'gone'), 'outlives-one-disk')
  t.equal(audit(ledgerWith('in the cluster', { isExposed: () => true }), 'gone'), 'outlives-one-disk')
})

test('a record may be set aside only if it was acknowledged alone, or all its holders were late', async t => {
  t.equal(audit(ledgerWith('on a disk'), 'set aside'), null)
  t.equal(audit(ledgerWith('on a disk'), 'gone'), 'set-aside')
  t.equal(audit(ledgerWith('in the cluster', { isLate: () => true }), 'set aside'), null)
  t.equal(audit(ledgerWith('in the cluster', { isLate: () => true }), 'gone'), 'set-aside')
  t.equal(audit(ledgerWith('in the cluster', { isLate: id => id === 3 }), 'set aside'), 'outlives-one-disk')
})

test('an operator who empties a node discards only what it has acknowledged alone', async t => {
  const afterDiscard = (debt: Debt, id: number): Invariant | null => {
    const ledger = ledgerWith(debt)
    ledger.discard(id)
    return audit(ledger, 'gone')
  }
  t.equal(afterDiscard('on a disk', 1), null)
  t.equal(afterDiscard('on a disk', 2), 'set-aside')
  t.equal(afterDiscard('in the cluster', 1), 'outlives-one-disk')
})

test('an excuse ends when the record is found in the cluster, and a postponed record is audited later', async t => {
  const excused = ledgerWith('nothing')
  t.strictSame([audit(excused, OFFSET), audit(excused, 'gone')], [null, 'outlives-one-disk'])
  const postponed = ledgerWith()
  t.strictSame([audit(postponed, 'gone', ['a-0']), audit(postponed, 'gone')], [null, 'outlives-one-disk'])
})

test('marks are found among other bytes, unless they are cut off', async t => {
  const bytes = Buffer.from('\0entry-1-mark\u00ffentry-entry-23-mark-0 entry-4-ma')
  t.strictSame([...marksIn(bytes)], ['entry-1-mark', 'entry-23-mark'])
})

test('a lone node may neither found a cluster against its settings, nor go on beside the majority', async t => {
  const node = { id: 1, hasOtherClusterId: false, namesPeers: true, besideMajorityMs: CONTACT_MS }
  const verdictOn = (changes: Partial<typeof node>) => violated(() => checkLoneNode({ ...node, ...changes }))
  t.equal(verdictOn({}), null)
  t.equal(verdictOn({ hasOtherClusterId: true }), 'one-cluster')
  t.equal(verdictOn({ hasOtherClusterId: true, namesPeers: false }), null)
  t.equal(verdictOn({ namesPeers: false, besideMajorityMs: CONTACT_MS + 1 }), 'one-cluster')
})

test('a partition may stop writes only with one of three replicas left, in a cluster that had three machines', async t => {
  const verdictOn = (replicas: number[], present: number[], hadThree: boolean) =>
    violated(() => checkWritable([{ name: 'a-0', replicas, isr: [1] }], { present, hadThree }))
  t.equal(verdictOn([1, 2, 3], [1, 4], true), null)
  t.equal(verdictOn([1, 2, 3], [1], false), 'stays-writable')
  t.equal(verdictOn([1, 2, 3], [1, 2], true), 'stays-writable')
  t.equal(verdictOn([1, 2], [1], true), 'stays-writable')
})

test('unasked replicas must leave a fifth of a disk free', async t => {
  t.strictSame([violated(() => checkRoom(2, 80, 100)), violated(() => checkRoom(2, 81, 100))], [null, 'room-left'])
})
