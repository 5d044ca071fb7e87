// Windows with very many unfinished records keep moving, in bounded memory and stored state.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { pagesAfter } from '../../../../broker/features/shares/state/pages.ts'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { countStates, describeWindow } from '../../../../broker/features/shares/window/view.ts'
import { shows } from '../../../harness/shows.ts'
import { Model } from './model.ts'

const { ACCEPT, RELEASE } = AcknowledgeType
const HOUR = 3_600_000
const MB = 1_000_000

/** Handles records until none is available. `delayOf` returns -1 to accept a record. Returns the number accepted. */
function work(model: Model, delayOf: (offset: number) => number, rounds = Number.POSITIVE_INFINITY): number {
  const before = model.window.totals.accepted
  for (let round = 0; round < rounds; round++) {
    const ranges = model.acquire(1000)
    if (ranges.length === 0) break
    for (const { firstOffset, lastOffset } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const delayMs = delayOf(offset)
        model.acknowledge(offset, offset, delayMs < 0 ? ACCEPT : RELEASE, 'a', { delayMs })
      }
    }
    model.write()
  }
  return model.window.totals.accepted - before
}

test('100,000 delayed and retrying records among others survive a leader change, and end in batches', async t => {
  const model = new Model(200_000, { obeysNotBefore: true }, 100)
  const dueOf = (offset: number): number => HOUR + ((offset * 7919) % HOUR)
  for (let offset = 0; offset < 200_000; offset += 4) model.notBefore.set(offset, dueOf(offset))
  t.equal(
    work(model, offset => (offset % 2 === 0 ? dueOf(offset) : -1)),
    100_000
  )
  t.ok(model.window.bytes < 3 * MB && model.storedBytes < MB, `${model.window.bytes} and ${model.storedBytes} bytes`)
  t.ok(model.write().pages!.length < 20, 'a write has only the changed pages')
  t.equal(model.stored.deliveryCompleteCount, 100_000)
  model.changeLeader()
  model.advance(HOUR - 1)
  t.equal(model.take(1), '')
  model.advance(HOUR + 1)
  t.equal(
    work(model, () => -1),
    100_000
  )
  model.write()
  shows(t, model.stored, { startOffset: 200_000, pages: [] })
})

test('thousands of delays end in steps, and never early', async t => {
  const model = new Model(6000, {}, 100)
  work(model, offset => 1 + offset)
  model.advance(249)
  t.equal(model.take(1000), '')
  model.advance(1)
  t.equal(model.take(1000), '0-249#2')
  model.advance(250)
  model.advance(2499)
  t.equal(model.window.summary.waiting, 250, 'the step is longer while records are available')
  model.advance(1)
  t.equal(model.window.summary.waiting, 2750)
})

test('a blocked key with a million records stops no other key, and a new leader does not read them again', async t => {
  const records = 1_100_000
  const model = new Model(records, { isOrdered: true }, 1000)
  model.keyOf = offset => (offset % 11 === 10 ? `key-${offset % 5000}` : 'blocked')
  t.equal(
    work(model, offset => (offset === 0 ? HOUR : -1)),
    100_000
  )
  t.ok(model.window.bytes < 20_000 && model.storedBytes < 1000, `${model.window.bytes} and ${model.storedBytes} bytes`)
  model.changeLeader()
  model.scannedRecords = 0
  t.equal(model.take(10), '')
  t.equal(model.scannedRecords, 1000)
  shows(t, countStates(model.window, records), { blocked: 999_999, delayed: 1, waiting: 0 })
  shows(t, describeWindow(model.window, records, model.time).blockedKeys, [
    { backlog: 999_999, offset: 0, state: 'delayed' }
  ])
  model.advance(HOUR)
  let count = 0
  const inOrder = (offset: number): number => {
    assert.equal(offset, count + Math.floor(count++ / 10))
    return -1
  }
  t.equal(work(model, inOrder, 300), 300)
  t.ok(model.window.skipBefore(records) > 999_000, 'retention also removes parked records')
  t.equal(model.write().startOffset, records)
})

test('the coordinator ignores changed pages if it has missed the write before them', async t => {
  const stored = { pagesVersion: 3, pages: [{ id: 0, content: Buffer.of(1) }] }
  const pages = [{ id: 1, content: Buffer.of(2) }]
  t.strictSame(pagesAfter(stored, { pagesVersion: 5, pagesBase: 4, pages }), stored)
  t.strictSame(pagesAfter({}, { pagesVersion: 5, pagesBase: 4, pages }), {})
  t.strictSame(pagesAfter(stored, { pagesVersion: 5, pagesBase: 3, pages }).pages, [...stored.pages, ...pages])
})
