// The cleaner gives way on a busy broker, and always continues.
import { test } from 'tap'
import { pacing } from '../../../storage/cleaner/pacing.ts'
import { TestClock } from '../../harness/clock.ts'

async function pauseAfter(sliceMs: number, othersMs: number): Promise<number> {
  const clock = new TestClock()
  let pauseMs = 0
  clock.after = (ms, fn) => {
    pauseMs = ms
    fn()
    return { cancel() {} }
  }
  const pace = pacing(clock, { ioMaxBytesPerSecond: Infinity })
  clock.advance(sliceMs)
  const paced = pace(1000)
  clock.advance(othersMs)
  clock.endTurn()
  await paced
  return pauseMs
}

test('other work gets four times as long as the cleaner, if it needs that', async t => {
  t.equal(await pauseAfter(4, 1), 0, 'nearly idle')
  t.equal(await pauseAfter(4, 3), 13, 'busy')
  t.equal(await pauseAfter(4, 50), 0, 'the others have had their time')
  t.equal(await pauseAfter(60_000, 20), 80, 'a slow disk causes no long pause')
})
