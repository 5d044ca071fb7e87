// The time on which brokers agree, for each number of clocks that are heard and that are wrong.
import { test } from 'tap'
import { ClusterClock, type Peers, REMEMBERED_MS, START_WAIT_MS } from '../../../broker/health/cluster-clock.ts'

const HOUR_MS = 3_600_000

/** The right time is that of the monotonic clock. */
function node(aheadMs: number, peers: Peers = 'live') {
  const machine = { aheadMs, atMs: 100 * HOUR_MS }
  const events: string[] = []
  const tell = (...said: unknown[]) => void events.push(String(said.at(-1)))
  const clock = new ClusterClock(
    { nowMs: () => machine.atMs + machine.aheadMs, monotonicMs: () => machine.atMs },
    { info: tell, warn: tell }
  )
  clock.peers = () => peers
  const hear = (...hours: number[]): void => {
    for (const [id, each] of hours.entries()) clock.heard(id, machine.atMs + each * HOUR_MS, 0)
  }
  /** The time for deleting, the agreed and the latest time, in hours ahead of the right one. */
  const times = () => [clock.expiryNow(), clock.now(), clock.latestNow()].map(ms => ms && (ms - machine.atMs) / HOUR_MS)
  return { machine, clock, events, hear, times }
}

test('a majority outvotes a clock, and without one nothing expires early', async t => {
  const cases = [
    { own: 0, others: [0, 5], times: [0, 0, 0] },
    { own: 0, others: [-5, 0], times: [0, 0, 0] },
    { own: 5, others: [0, 0], times: [0, 0, 0] },
    { own: -5, others: [0, 0], times: [0, 0, 0] },
    { own: 5, others: [0], times: [0, 5, 5] },
    { own: -5, others: [0], times: [-5, -5, 0] },
    { own: 5, others: [0, 0, 0], times: [0, 0, 0] },
    { own: 5, others: [5, 0, 0], times: [0, 5, 5] },
    { own: 5, others: [7, 0, 0, 0], times: [0, 0, 0] }
  ]
  for (const { own, others, times } of cases) {
    const one = node(own * HOUR_MS)
    one.hear(...others)
    t.strictSame(one.times(), times, `${own} beside ${others}`)
    t.equal(one.clock.offsetMs, (own - times[1]!) * HOUR_MS)
    t.equal(one.clock.doubtMs, (times[2]! - times[0]!) * HOUR_MS)
  }
})

test('a clock within the tolerance and the round trip is used as it is', async t => {
  const { clock, machine } = node(0)
  for (const id of [1, 2]) clock.heard(id, machine.atMs - 3900, 3000)
  t.equal(clock.now(), machine.atMs)
  for (const id of [1, 2]) clock.heard(id, machine.atMs - 3900, 2)
  t.equal(clock.now(), machine.atMs - 3899)
})

test('a jump between two pings counts only when the others have jumped too', async t => {
  const { machine, hear, times, events } = node(0)
  hear(0, 0)
  t.strictSame(times(), [0, 0, 0])
  machine.aheadMs = 5 * HOUR_MS
  t.strictSame(times(), [0, 0, 5])
  hear(0, 0)
  t.strictSame(times(), [0, 0, 0])
  t.strictSame(events, [])
  machine.atMs += 3000
  hear(0, 0)
  hear(5, 5)
  t.strictSame(times(), [5, 5, 5])
  t.strictSame(events, ['clock-wrong', 'clock-right'])
})

test('nothing expires before a peer is heard, and a stopped peer counts for a while', async t => {
  t.strictSame(node(0, 'none').times(), [0, 0, 0])
  const stopped = node(0, 'stopped')
  t.equal(stopped.clock.expiryNow(), undefined)
  stopped.machine.atMs += START_WAIT_MS
  t.strictSame(stopped.times(), [0, 0, 0])
  const { machine, hear, times } = node(HOUR_MS)
  t.strictSame(times(), [undefined, 1, 1])
  hear(0, 0)
  machine.atMs += REMEMBERED_MS
  t.strictSame(times(), [0, 0, 0])
  machine.atMs += 1000
  t.strictSame(times(), [undefined, 1, 1])
})

test('the brokers of one machine have one vote', async t => {
  const beside = node(0)
  beside.clock.sharesMachine = (_, other) => other !== undefined
  beside.hear(5, 5)
  t.strictSame(beside.times(), [0, 0, 5], 'both others are on one machine')
  const among = node(5 * HOUR_MS)
  among.clock.sharesMachine = (one, other) => one === 0 && other === undefined
  among.hear(5, 0)
  t.strictSame(among.times(), [0, 5, 5], 'the first is on this machine')
})
