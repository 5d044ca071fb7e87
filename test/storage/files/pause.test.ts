// A pause on a given clock ends with its time or with its signal, and leaves neither a timer nor a listener behind.
import { getEventListeners } from 'node:events'
import { test } from 'tap'
import { pause } from '../../../storage/files/pause.ts'
import { TestClock } from '../../harness/clock.ts'

test('a pause ends after its time, or when its signal is or has been aborted', async t => {
  const clock = new TestClock()
  const stop = new AbortController()
  const short = [pause(clock, 10), pause(clock, 10, stop.signal)]
  const long = pause(clock, 1000, stop.signal)
  clock.advance(9)
  t.equal(clock.timerCount, 3)
  clock.advance(1)
  await Promise.all(short)
  t.equal(getEventListeners(stop.signal, 'abort').length, 1)
  stop.abort()
  await long
  t.equal(clock.timerCount, 0)
  const late = pause(clock, 1000, stop.signal)
  t.equal(clock.hasFutureTimer, false)
  clock.advance(0)
  await late
})
