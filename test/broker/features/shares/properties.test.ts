// Random fetches, acknowledgements, failed writes and leader changes, compared with what the members have observed.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { withdraw } from '../../../../broker/features/shares/window/acquire.ts'
import { deadLettered, releaseMember } from '../../../../broker/features/shares/window/expiry.ts'
import { restore } from '../../../../broker/features/shares/window/restore.ts'
import type { Changes } from '../../../../broker/features/shares/window/stored.ts'
import { Model } from './model.ts'

const { ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType
const RECORDS = 40
const OFFSETS = Array.from({ length: RECORDS }, (_, offset) => offset)

interface Step {
  readonly kind:
    | 'fetch'
    | 'withdraw'
    | 'acknowledge'
    | 'write'
    | 'advance'
    | 'close'
    | 'leader'
    | 'letters'
    | 'compact'
    | 'order'
    | 'repeat'
  readonly memberId: string
  readonly amount: number
  readonly type: number
  readonly flag: boolean
}

interface Unconfirmed {
  readonly offset: number
  readonly type: number
  readonly atMs: number
}

class Observer {
  readonly #model: Model
  readonly #locks = new Map<number, { memberId: string; endMs: number }>()
  readonly #finished = new Set<number>()
  readonly #pausedUntil = new Map<number, number>()
  readonly #onLastDelivery = new Set<number>()
  readonly #everCompacted = new Set<number>()
  /** The records that were finished while the group had no order, or may have been. */
  readonly #unordered = new Set<number>()
  readonly #writes: Changes[] = []
  #unsent: Unconfirmed[] = []
  #sent: { changes: Changes; acknowledgements: Unconfirmed[] } | null = null

  constructor(model: Model) {
    this.#model = model
  }

  fetch({ memberId, amount, flag }: Step): void {
    const { time, rules, notBefore } = this.#model
    let count = 0
    for (const range of this.#model.acquire(amount, { memberId, isStrict: flag }, amount)) {
      assert(range.deliveryCount <= rules.deliveryLimit)
      for (let offset = range.firstOffset; offset <= range.lastOffset; offset++, count++) {
        assert(!this.#finished.has(offset), 'a finished record is delivered')
        assert((this.#locks.get(offset)?.endMs ?? 0) <= time.nowMs, 'a locked record is delivered')
        assert((this.#pausedUntil.get(offset) ?? 0) <= time.nowMs, 'a record is delivered during its pause')
        assert(!rules.obeysNotBefore || (notBefore.get(offset) ?? 0) <= time.nowMs, 'a record is delivered early')
        if (rules.isOrdered) this.#checkOrder(offset)
        else this.#unordered.add(offset)
        this.#locks.set(offset, { memberId, endMs: time.nowMs + rules.lockMs })
        if (range.deliveryCount === rules.deliveryLimit) this.#onLastDelivery.add(offset)
      }
    }
    assert(!flag || count <= amount, 'record_limit is exceeded')
  }

  /** A fetch whose records the member never sees, with a write before the withdrawal if `flag` is set. */
  withdraw(step: Step): void {
    const model = this.#model
    model.acquire(step.amount, { memberId: step.memberId }, step.amount)
    if (step.flag) this.write(step)
    withdraw(model.window, step.memberId, model.previous)
  }

  #mayBeFinished(offset: number): boolean {
    return this.#finished.has(offset) || this.#onLastDelivery.has(offset) || this.#everCompacted.has(offset)
  }

  #checkOrder(offset: number): void {
    const { keyOf, time } = this.#model
    for (const other of OFFSETS.filter(each => keyOf(each) !== null && keyOf(each) === keyOf(offset))) {
      assert((this.#locks.get(other)?.endMs ?? 0) <= time.nowMs, 'two records of a key are locked')
      if (other < offset) assert(this.#mayBeFinished(other), 'a record is delivered before its predecessor')
      else assert(!this.#finished.has(other) || this.#unordered.has(other), 'a record follows its successor')
    }
  }

  acknowledge({ memberId, amount, type }: Step): void {
    const { time, rules, window } = this.#model
    for (const offset of OFFSETS.filter(each => each % amount === 0 && each >= window.startOffset)) {
      const lock = this.#locks.get(offset)
      const isPending = [...this.#unsent, ...(this.#sent?.acknowledgements ?? [])].some(each => each.offset === offset)
      const isValid = lock?.memberId === memberId && lock.endMs > time.nowMs && !isPending
      assert.equal(this.#model.acknowledge(offset, offset, type, memberId) === 'NONE', isValid)
      if (isValid && type === RENEW) lock.endMs = time.nowMs + rules.lockMs
      else if (isValid) this.#unsent.push({ offset, type, atMs: time.nowMs })
    }
  }

  /** Ends the write that is in progress, and begins the next one. */
  write({ amount }: Step): void {
    const model = this.#model
    const isStored = amount < 7
    if (this.#sent !== null) model.write(isStored, this.#sent.changes)
    if (this.#sent !== null && isStored) this.#writes.push(this.#sent.changes)
    for (const { offset, type, atMs } of isStored ? (this.#sent?.acknowledgements ?? []) : []) {
      this.#locks.delete(offset)
      if (type === RELEASE) this.#pausedUntil.set(offset, atMs + model.rules.backoffMs)
      else this.#finished.add(offset)
    }
    model.advance(0)
    this.#sent = { changes: model.beginWrite(), acknowledgements: this.#unsent.splice(0) }
  }

  advance({ amount }: Step): void {
    this.#model.advance(amount * 2000)
  }

  close({ memberId }: Step): void {
    releaseMember(this.#model.window, memberId, this.#model.rules, this.#model.time)
    for (const [offset, lock] of this.#locks) if (lock.memberId === memberId) this.#locks.delete(offset)
  }

  leader(): void {
    const { stored, rules } = this.#model
    const withoutPages = restore(stored.startOffset, { stateBatches: stored.stateBatches }, rules)
    const isKept = (offset: number): boolean => withoutPages.ranges.from(offset).first <= offset
    assert(
      OFFSETS.every(each => isKept(each) || this.#mayBeFinished(each)),
      'an older broker would lose a record'
    )
    this.#model.compacted.clear()
    this.#model.changeLeader()
    this.#locks.clear()
    this.#unsent = []
    this.#sent = null
  }

  compact({ amount, type }: Step): void {
    this.#model.compacted.add(amount * type)
    this.#everCompacted.add(amount * type)
  }

  order({ amount }: Step): void {
    if (amount > 2) return
    const model = this.#model
    model.rules = { ...model.rules, isOrdered: !model.rules.isOrdered }
    if (model.rules.isOrdered && model.window.order === null) this.leader()
    model.advance(0)
  }

  /** An earlier write reaches the coordinator again. */
  repeat({ amount }: Step): void {
    const changes = this.#writes.at(-amount)
    if (changes !== undefined) this.#model.store(changes)
  }

  letters(): void {
    for (const offset of OFFSETS) deadLettered(this.#model.window, offset)
  }

  drain(): void {
    for (let round = 0; this.#model.stored.startOffset < RECORDS; round++) {
      assert(round < 500, 'a record is stuck')
      for (const kind of ['advance', 'fetch', 'acknowledge', 'letters', 'write'] as const) {
        this[kind]({ kind, memberId: 'a', amount: 1, type: ACCEPT, flag: false })
      }
    }
    assert(
      OFFSETS.every(each => this.#mayBeFinished(each)),
      'a record is lost'
    )
  }
}

const FREQUENT = ['fetch', 'acknowledge', 'write'] as const
const steps = fc.array(
  fc.record<Step>({
    kind: fc.constantFrom(
      ...FREQUENT,
      ...FREQUENT,
      ...FREQUENT,
      'withdraw',
      'advance',
      'close',
      'leader',
      'letters',
      'compact',
      'order',
      'repeat'
    ),
    memberId: fc.constantFrom('a', 'b'),
    amount: fc.integer({ min: 1, max: 8 }),
    type: fc.constantFrom(ACCEPT, RELEASE, RELEASE, REJECT, RENEW),
    flag: fc.boolean()
  }),
  { maxLength: 120, size: 'max' }
)
const rules = fc.record({
  maxLocks: fc.constantFrom(7, 100),
  maxTracked: fc.constantFrom(10, 100, 500, 250_000),
  isOrdered: fc.boolean(),
  deliveryLimit: fc.integer({ min: 2, max: 5 }),
  hasDeadLetters: fc.boolean(),
  backoffMs: fc.constantFrom(0, 3000),
  obeysNotBefore: fc.boolean()
})
const keys = fc.array(fc.constantFrom('a', 'a', 'a', 'b', 'c', 'd', null), { minLength: RECORDS, maxLength: RECORDS })
const headers = fc.array(fc.tuple(fc.nat(RECORDS - 1), fc.nat(40_000)), { maxLength: 40, size: 'max' })

test('an unfinished record is redelivered, but never early, while it is locked, or out of order', async t => {
  const property = fc.property(rules, keys, headers, steps, (chosenRules, chosenKeys, chosenHeaders, chosenSteps) => {
    const model = new Model(RECORDS, chosenRules, 4, 5)
    model.keyOf = offset => chosenKeys[offset]!
    for (const [offset, timeMs] of chosenHeaders) model.notBefore.set(offset, timeMs)
    const observer = new Observer(model)
    for (const step of chosenSteps) observer[step.kind](step)
    observer.drain()
  })
  await fc.assert(property, { numRuns: 400 })
  t.pass()
})
