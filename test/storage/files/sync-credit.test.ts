// Tests when a sync may block the event loop.
import { test } from 'tap'
import { QUICK_MS, SyncCredit } from '../../../storage/files/sync-credit.ts'
import { seededRandom } from '../../harness/random.ts'

/** Runs syncs of these durations. Returns the durations of those that have blocked. */
function blocking(durationsMs: readonly number[], credit = new SyncCredit()): number[] {
  return durationsMs.filter(ms => {
    const { mayBlock } = credit
    if (mayBlock) credit.blocked(ms)
    else credit.ranInPool(ms)
    return mayBlock
  })
}

const times = (count: number, ms: number): number[] => new Array(count).fill(ms)

test('syncs block after a few quick ones, and never on a slow disk', t => {
  t.equal(blocking(times(100, 0.2)).length, 96)
  t.strictSame(blocking(times(1000, QUICK_MS)), [])
  t.end()
})

test('an outlier does not end the blocking, but a disk that stays slow does', t => {
  const credit = new SyncCredit()
  blocking(times(1000, 0.2), credit)
  t.strictSame(blocking([10, 0.2], credit), [10, 0.2])
  t.strictSame(blocking(times(1000, 10), credit), times(11, 10))
  t.end()
})

test('a quick disk on a busy machine blocks, although half of its syncs seem slow', t => {
  const durations = Array.from({ length: 1000 }, (_, index) => (index % 2 === 0 ? 0.3 : 2.5))
  t.ok(blocking(durations).length > 950)
  t.end()
})

test('after a stall, the disk has to be quick for a long time', t => {
  const credit = new SyncCredit()
  t.equal(blocking([...times(100, 0.2), 60_000, ...times(2500, 0.2)], credit).at(-1), 60_000)
  t.ok(blocking(times(2000, 0.2), credit).length > 0)
  t.end()
})

test('on any disk, the loop is blocked for at most twice QUICK_MS for each sync, plus one sync', t => {
  for (let seed = 1; seed <= 50; seed++) {
    const dice = seededRandom(seed)
    const durations = Array.from({ length: 2000 }, () => (dice.below(seed + 1) === 0 ? dice.below(200) : 0.1))
    const blockedMs = blocking(durations).reduce((sum, ms) => sum + ms, 0)
    t.ok(blockedMs <= 2 * QUICK_MS * durations.length + 200, `seed ${seed}: ${blockedMs} ms`)
  }
  t.end()
})
