// Plays the scene of replace-stories.ts with the program as it is, and with planted bugs.
import { test } from 'tap'
import { longOnly } from '../../form.ts'
import { one } from '../plants/planted.ts'
import * as stories from './replace-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const ONE_BROKER = 4
const BUGS = [
  [/a stale commit is refused/, 'broker/groups/stale-positions.ts', 'classic.members.size > 0', 'false', true],
  [/reads wait/, 'broker/fetch/read.ts', 'partition.areReadsPaused', 'false', false],
  [/nothing is written/, 'replication/write-rules.ts', 'pauseReason !== null &&', 'false &&', false],
  [/the pause of a killed command ends/, 'broker/features/undelete/pauses.ts', 'isExpired ||', 'false ||', false],
  [/an idempotent producer continues/, 'storage/log/append.ts', '< (o.takeoverEpoch ?? -1)', '< -1', false]
] as const

test('a replacement pauses writes and reads, and removes the members', async t => {
  await t.resolves(stories.replacement(ONE_BROKER, false))
})

test('records and positions survive faults around the switch, and a power loss afterwards', async t => {
  for (let seed = 1; seed <= 4; seed++) await t.resolves(stories.replacement(seed), `seed ${seed}`)
})

test('the scene finds planted bugs', longOnly, async t => {
  for (const [failure, file, from, to, hasFaults] of BUGS) {
    const planted = await storiesWithBug<typeof stories>(t, 'replace-stories', one(file, from, to))
    await t.rejects(planted.replacement(ONE_BROKER, hasFaults), failure)
  }
})
