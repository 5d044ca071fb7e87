// Compares the deadlines with a plain sorted list, for many durations. A deadline never expires early. The granularity
// limits how late it expires. No deadline is lost, and a cancelled one never expires. All this also holds if deadlines
// are added while others expire.
import { test } from 'tap'
import { Deadlines } from '../../../broker/runtime/deadlines.ts'
import { SimulatedClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'

const GRANULARITY_MS = 5
const LATEST_MS = GRANULARITY_MS + 1

test('a thousand deadlines share one timer, and each deadline expires once and on time', async t => {
  for (const seed of [1, 2, 3]) {
    const { below } = seededRandom(seed)
    const clock = new SimulatedClock()
    const deadlines = new Deadlines(clock, GRANULARITY_MS)
    const waiting = new Map<number, { dueMs: number; cancel: () => void }>()
    let wrong = ''
    let expired = 0
    const add = (name: number, afterMs: number): void => {
      const dueMs = clock.monotonicMs() + afterMs
      const deadline = deadlines.add(afterMs, () => {
        const nowMs = clock.monotonicMs()
        if (!waiting.delete(name)) wrong = `${name} expired twice, or after it was cancelled`
        if (nowMs < dueMs || nowMs > dueMs + LATEST_MS) wrong = `due at ${dueMs}, expired at ${nowMs}`
        expired++
        // Adds another deadline from this deadline's callback, as a waiting fetch does.
        if (name % 7 === 0) add(name + 100_000 + below(1_000_000) * 7 + 1, below(50))
      })
      waiting.set(name, { dueMs, cancel: () => deadlines.cancel(deadline) })
    }
    for (let step = 0; step < 1000; step++) {
      // Some durations are used many times, and many others only once.
      add(step, [500, 30_000, below(3000), below(3000) + 0.3][below(4)]!)
      const names = [...waiting.keys()]
      if (below(3) === 0) {
        const name = names[below(names.length)]!
        waiting.get(name)?.cancel()
        waiting.get(name)?.cancel()
        waiting.delete(name)
      }
      if (below(2) === 0) await clock.advance(below(20))
      const late = [...waiting.values()].find(each => each.dueMs + LATEST_MS < clock.monotonicMs())
      if (late) wrong = `due at ${late.dueMs}, and still there at ${clock.monotonicMs()}`
    }
    t.ok(clock.timerCount <= 1, 'all deadlines share one timer')
    await clock.advance(31_000)
    t.equal(wrong, '')
    t.equal(waiting.size, 0, 'every deadline has expired')
    t.ok(expired > 500)
    t.equal(clock.timerCount, 0, 'no timer remains without deadlines')
  }
})

test('many deadlines for the same time expire over several event-loop turns', async t => {
  const clock = new SimulatedClock()
  const deadlines = new Deadlines(clock, GRANULARITY_MS)
  let isTurn = false
  const perTurn: number[] = []
  const expire = (): void => {
    if (!isTurn) {
      isTurn = true
      perTurn.push(0)
      // No other timer is set, so the next deadline expires in a turn of its own.
      queueMicrotask(() => {
        isTurn = false
      })
    }
    perTurn.push((perTurn.pop() as number) + 1)
  }
  for (let i = 0; i < 1000; i++) deadlines.add(i % 2 === 0 ? 100 : 100.5, expire)
  await clock.advance(120)
  t.equal(
    perTurn.reduce((sum, each) => sum + each, 0),
    1000
  )
  t.ok(perTurn.length > 3 && Math.max(...perTurn) <= 200, `callbacks in each turn: ${perTurn}`)
  t.equal(clock.timerCount, 0)
})
