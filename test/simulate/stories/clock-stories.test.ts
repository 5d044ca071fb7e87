// Plays the scenes of clock-stories.ts with the program as it is, and again with the mends undone.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one, type Plant } from '../plants/planted.ts'
import * as stories from './clock-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const withBug = (t: Test, changes: Plant['changes']) => storiesWithBug<typeof stories>(t, 'clock-stories', changes)
const CLUSTER_CLOCK = 'broker/health/cluster-clock.ts'
const DAYS_MS = 55 * 86_400_000
const EXPIRED = ['a producer is forgotten', 'a tombstone is gone', 'a transactional id is gone', 'an offset is gone']
const DELETED = ['records are gone', 'stamped records are gone']
const ALL = [...EXPIRED, ...DELETED, 'a transaction is aborted', 'writes are refused'].sort()

test('one clock that is days ahead or behind expires nothing, refuses nothing, and holds nothing back', async t => {
  t.strictSame(await stories.oneWrongClock(DAYS_MS), [])
  t.strictSame(await stories.oneWrongClock(-DAYS_MS), [])
})

test('if all clocks are put forward together, the new time counts', longOnly, async t => {
  t.strictSame(await stories.allClocksCorrected(DAYS_MS), [...EXPIRED, ...DELETED])
  const planted = await withBug(t, one(CLUSTER_CLOCK, 'hasJumped ? Math.max(0, later) : later', 'later'))
  t.ok((await planted.allClocksCorrected(DAYS_MS)).includes('writes are refused'))
})

test('the scenes find a broker that believes its own clock', longOnly, async t => {
  const planted = await withBug(t, one(CLUSTER_CLOCK, 'if (this.#readings.size === 0)', 'if (true)'))
  t.strictSame(
    await planted.oneWrongClock(DAYS_MS),
    ALL.filter(each => !/tombstone|writes/.test(each))
  )
  t.strictSame(
    await planted.oneWrongClock(-DAYS_MS),
    ALL.filter(each => each !== 'records are gone')
  )
})
