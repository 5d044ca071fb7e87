// Long lists are processed in slices, one in each turn of the event loop. No slice has more items than the limit or
// lasts longer than a few milliseconds. Items that are removed in the meantime are skipped.

import { test } from 'tap'
import { inSlices } from '../../../broker/runtime/slices.ts'
import { TestClock } from '../../harness/clock.ts'

test('a list is processed in order, in slices whose item count and duration are limited', async t => {
  const clock = new TestClock()
  const endTurn = async (): Promise<void> => {
    clock.endTurn()
    await Promise.resolve()
  }
  const visited: number[] = []
  const list = new Set(Array.from({ length: 600 }, (_, index) => index))
  let isOver = false
  const all = inSlices(clock, list, each => {
    visited.push(each)
    if (each >= 512) clock.ms += 2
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
  while (clock.endTurn() > 0) await Promise.resolve()
  await all
  t.equal(visited.length, 599)
  t.strictSame(visited, [...list])

  const few: number[] = []
  await inSlices(clock, [1, 2, 3], each => void few.push(each))
  t.strictSame(few, [1, 2, 3])
  t.equal(clock.endTurn(), 0, 'a short list needs no further turn')
})
