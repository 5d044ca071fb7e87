// Fetches that wait for new records. A single fetch is woken at once, but many fetches are woken in rounds. All fetches
// that are woken in one turn of the event loop are examined together.
import { test } from 'tap'
import { WokenFetches } from '../../../broker/fetch/woken.ts'
import { PacedWaiters, Waiters, type Waiting, waitersFor } from '../../../broker/runtime/waiters.ts'
import { TestClock } from '../../harness/clock.ts'

/** A waiter that counts how often it is woken. It removes itself when it is first woken. */
class Reader implements Waiting {
  wakes = 0
  looks = 0
  readonly #among: Waiters

  constructor(among: Waiters) {
    this.#among = among
    among.add(this)
  }

  again(): void {
    this.#among.add(this)
  }

  wake(): void {
    this.#among.delete(this)
    this.wakes++
  }

  endWait(): void {
    this.wake()
  }

  look(): void {
    this.looks++
  }
}

const wakesOf = (readers: readonly Reader[]) => readers.map(each => each.wakes)

test('if only a few consumers are waiting, every append wakes all of them', async t => {
  const clock = new TestClock(1000)
  const consumers = new PacedWaiters(clock)
  const few = Array.from({ length: 7 }, () => new Reader(consumers))
  for (let end = 1; end <= 3; end++) {
    consumers.moved(end)
    t.strictSame(wakesOf(few), Array(7).fill(end))
    t.equal(consumers.restMs(end), 0)
    for (const each of few) each.again()
  }
  t.equal(clock.timerCount, 0)
})

test('many waiting consumers are woken at once if appends are rare, and at intervals if they are frequent', async t => {
  const clock = new TestClock(1000)
  const consumers = new PacedWaiters(clock)
  const crowd = Array.from({ length: 20 }, () => new Reader(consumers))
  consumers.moved(10)
  t.strictSame(wakesOf(crowd), Array(20).fill(1), 'after a pause all consumers are woken at once')
  t.equal(consumers.restMs(9), 0, 'a consumer with an older offset does not wait')
  t.ok(consumers.restMs(10) > 0, 'a consumer that has read this round waits for the next one')
  for (const each of crowd.slice(0, 15)) each.again()
  for (const each of crowd.slice(15)) consumers.addResting(each)
  for (let end = 11; end < 15; end++) consumers.moved(end)
  t.strictSame(wakesOf(crowd), Array(20).fill(1), 'no consumer is woken between rounds')
  t.equal(clock.timerCount, 1)
  clock.advance(consumers.restMs(15))
  t.strictSame(wakesOf(crowd), Array(20).fill(2), 'the next round wakes all of them')
  t.ok(consumers.restMs(14) > 0)
  t.equal(consumers.restMs(13), 0)
  clock.advance(100)
  for (const each of crowd.slice(0, 3)) each.again()
  consumers.moved(20)
  t.strictSame(wakesOf(crowd.slice(0, 3)), [3, 3, 3], 'few consumers are woken at once, without rounds')
  t.equal(consumers.restMs(20), 0)
  t.equal(clock.timerCount, 0)
})

test('a consumer whose wake-up was deferred is woken later, even without another append', async t => {
  const clock = new TestClock(1000)
  const consumers = new PacedWaiters(clock)
  const crowd = Array.from({ length: 50 }, () => new Reader(consumers))
  consumers.moved(1)
  const late = new Reader(new Waiters())
  consumers.addResting(late)
  t.equal(consumers.restMs(1), 5, 'the longest time between rounds')
  clock.advance(5)
  t.equal(late.wakes, 1)
  for (const each of crowd) each.again()
  consumers.moved(2)
  for (const each of crowd) each.again()
  consumers.wake()
  t.strictSame(
    wakesOf(crowd),
    Array(50).fill(3),
    'a change of the leader or of the log start wakes all consumers at once'
  )
})

test('all fetches woken in the same event-loop turn are examined in one callback at the end of the turn', async t => {
  const clock = new TestClock(1000)
  const looks = new WokenFetches(clock)
  const readers = [new Reader(new Waiters()), new Reader(new Waiters())]
  for (const each of readers) looks.add(each)
  t.equal(clock.endTurn(), 1)
  t.strictSame(
    readers.map(each => each.looks),
    [1, 1]
  )
  t.equal(clock.endTurn(), 0)
  looks.add(readers[0]!)
  t.equal(clock.endTurn(), 1, 'a later turn has its own callback')
})

test('all fetches that wait for the same abort signal are woken by one listener', async t => {
  const abort = new AbortController()
  const readers = waitersFor(abort.signal)
  t.equal(waitersFor(abort.signal), readers)
  const one = new Reader(readers)
  const gone = new Reader(readers)
  readers.delete(gone)
  abort.abort()
  t.strictSame([one.wakes, gone.wakes], [1, 0])
})
