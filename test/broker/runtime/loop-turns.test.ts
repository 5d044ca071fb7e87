// The measured time of a turn of the event loop is its processor time. Time in which the thread waits for events or for
// a processor is not included.
import { test } from 'tap'
import { LoopTurns, systemLoop, TURN_BUCKETS_MS } from '../../../broker/runtime/loop-turns.ts'

/** A fake event loop. The test controls its turns and their durations. */
function handMade() {
  const now = { ms: 0, idleMs: 0, cpuMs: 0 }
  let reads = 0
  let hook: (() => void) | null = null
  const long: number[] = []
  const turns = new LoopTurns(
    {
      monotonicMs: () => now.ms,
      idleMs: () => now.idleMs,
      cpuMs: () => {
        reads++
        return now.cpuMs
      },
      everyTurn: fn => {
        hook = fn
        return { cancel: () => (hook = null) }
      }
    },
    ms => long.push(ms)
  )
  return {
    turns,
    long,
    reads: () => reads,
    isHooked: () => hook !== null,
    turn(o: { idleMs?: number; cpuMs: number; stolenMs?: number; othersMs?: number }) {
      const { idleMs = 0, cpuMs, stolenMs = 0, othersMs = 0 } = o
      now.ms += idleMs + cpuMs + stolenMs
      now.idleMs += idleMs
      now.cpuMs += cpuMs + othersMs
      hook?.()
    }
  }
}

test("the metric for the longest event-loop turn counts the thread's CPU time, but not its waiting time", async t => {
  const { turns, turn, long, isHooked } = handMade()
  turns.start()
  turn({ idleMs: 5000, cpuMs: 1 })
  t.equal(turns.longestMs, 1, 'time spent waiting for events does not count')
  turn({ cpuMs: 2, stolenMs: 60 })
  t.ok(turns.longestMs >= 2 && turns.longestMs <= 4, 'time spent waiting for a processor does not count')
  turn({ cpuMs: 3, othersMs: 50 })
  t.ok(turns.longestMs <= 4, 'the processor time of other threads does not count')
  turn({ idleMs: 100, cpuMs: 12 })
  t.equal(turns.longestMs, 12)
  turn({ cpuMs: 2000, stolenMs: 300 })
  t.equal(turns.longestMs, 2000)
  t.strictSame(long, [12, 2000])
  t.equal(turns.longMs, 2012)
  t.equal(turns.count, 5)
  t.equal(
    turns.counts.reduce((sum, each) => sum + each),
    5
  )
  t.equal(turns.counts[TURN_BUCKETS_MS.length], 1)
  t.equal(turns.counts[TURN_BUCKETS_MS.indexOf(15)], 1)
  turns.stop()
  t.notOk(isHooked())
})

test("the operating system's CPU statistics are read only after some milliseconds of work", async t => {
  const { turns, turn, reads } = handMade()
  turns.start()
  for (let i = 0; i < 1000; i++) turn({ idleMs: 1, cpuMs: 0.05 })
  t.ok(reads() < 40, `${reads()} reads in 1,000 turns`)
})

test('the measurement of event-loop turns does not wake an idle event loop', async t => {
  let turns = 0
  const hook = systemLoop.everyTurn(() => turns++)
  const idleMs = systemLoop.idleMs()
  const cpuMs = systemLoop.cpuMs()
  for (let i = 0; i < 10; i++) await new Promise(resolve => setTimeout(resolve, 5))
  t.ok(turns >= 5, 'the hook runs in every turn')
  t.ok(turns < 1000, 'the hook causes no turns of its own')
  t.ok(systemLoop.idleMs() > idleMs, 'the idle time grows')
  t.ok(systemLoop.cpuMs() >= cpuMs)
  hook.cancel()
  const last = turns
  await new Promise(resolve => setTimeout(resolve, 5))
  t.equal(turns, last)
})
