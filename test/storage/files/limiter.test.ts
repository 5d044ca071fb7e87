// A limited number of tasks run at a time. Even if the tasks never wait, the event loop can do other work.
import { test } from 'tap'
import { Limiter } from '../../../storage/files/limiter.ts'
import { TestClock } from '../../harness/clock.ts'

/** Resolves when all promises that do not depend on the test clock have settled. */
const settled = (): Promise<void> => new Promise(resolve => setImmediate(resolve))

test('synchronous tasks yield to the event loop after four milliseconds', async t => {
  const clock = new TestClock()
  const slots = new Limiter(16, { clock })
  let done = 0
  const piece = async () => {
    clock.ms += 1.25
    done++
  }
  const all = Promise.all(Array.from({ length: 20 }, () => slots.run(piece)))
  await settled()
  t.equal(done, 4, 'the fifth task would begin after 5 ms')
  clock.endTurn()
  await settled()
  t.equal(done, 8)
  for (let turn = 0; turn < 5; turn++) {
    clock.endTurn()
    await settled()
  }
  await all
  t.equal(done, 20)
})

test('a limited number of tasks run at a time, in order of arrival, and a failed task frees its slot', async t => {
  const slots = new Limiter(2, { clock: new TestClock() })
  const started: number[] = []
  const ends: (() => void)[] = []
  const runs = [0, 1, 2, 3].map(index =>
    slots.run(async () => {
      started.push(index)
      await new Promise<void>(resolve => ends.push(resolve))
      if (index === 0) throw new Error('refused')
    })
  )
  const outcomes = Promise.allSettled(runs)
  await settled()
  t.strictSame(started, [0, 1])
  ends.shift()?.()
  await settled()
  t.strictSame(started, [0, 1, 2])
  for (let turn = 0; turn < 3; turn++) {
    ends.shift()?.()
    await settled()
  }
  t.strictSame(
    (await outcomes).map(each => each.status),
    ['rejected', 'fulfilled', 'fulfilled', 'fulfilled']
  )
})
