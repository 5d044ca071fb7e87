// Long lists are processed in slices, one in each turn of the event loop. No slice has more items than the limit or
// lasts longer than a few milliseconds. Items that are removed in the meantime are skipped.
import { test } from 'tap'
import type { Clock } from '../../../broker/runtime/clock.ts'
import { inSlices } from '../../../broker/runtime/slices.ts'

test('a list is processed in order, in slices whose item count and duration are limited', async t => {
  let nowMs = 0
  const due: (() => void)[] = []
  const clock: Clock = {
    nowMs: () => nowMs,
    monotonicMs: () => nowMs,
    after: () => ({ cancel() {} }),
    endOfTurn: fn => void due.push(fn)
  }
  const endTurn = async (): Promise<void> => {
    for (const fn of due.splice(0)) fn()
    await Promise.resolve()
  }
  const visited: number[] = []
  const list = new Set(Array.from({ length: 600 }, (_, index) => index))
  let isOver = false
  const all = inSlices(clock, list, each => {
    visited.push(each)
    if (each >= 512) nowMs += 2
  }).then(() => {
    isOver = true
  })
  t.equal(visited.length, 256, 'the first slice runs in the turn of the call')
  list.delete(300)
  await endTurn()
  t.equal(visited.length, 512)
  t.notOk(visited.includes(300))
  await endTurn()
  t.strictSame(visited.slice(512), [513, 514, 515], 'a slice ends when it takes more than four milliseconds')
  t.equal(isOver, false)
  while (due.length > 0) await endTurn()
  await all
  t.equal(visited.length, 599)
  t.strictSame(visited, [...list])

  const few: number[] = []
  await inSlices(clock, [1, 2, 3], each => void few.push(each))
  t.strictSame(few, [1, 2, 3])
  t.equal(due.length, 0, 'a short list needs no further turn')
})
