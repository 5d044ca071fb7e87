// Plays the scenes of undelete-stories.ts with the program as it is, and with planted bugs.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one } from '../plants/planted.ts'
import { storiesWithBug } from './stories-with-bug.ts'
import * as stories from './undelete-stories.ts'

const withBug = (t: Test, ...change: Parameters<typeof one>) =>
  storiesWithBug<typeof stories>(t, 'undelete-stories', one(...change))

test('a replica without its kept files does not lead, and fetches the records again', async t => {
  const [without, ...rest] = await stories.leaderLosesItsCopy()
  t.match(without, /^partition 0: its records are on broker 2, which did not respond; .* --accept-loss$/)
  t.strictSame(rest, ['done', 3, 3])
})

test('damaged files of the only replica are given up only on request, and stay until a purge', async t => {
  const [refusal, ...rest] = await stories.onlyCopyIsDamaged()
  t.match(refusal, /^partition 0: its retained files on broker 1 are corrupt; .* --accept-loss$/)
  t.strictSame(rest, ['done', 0, 1, 0])
})

test('a broker that has missed a deletion and its purge erases the logs', async t => {
  t.strictSame(await stories.missedPurge(), [])
})

test('a coordinator that hears late of an undelete does not deny the position', async t => {
  t.equal(await stories.lateCoordinator(), 7)
})

test('a soft-deleted topic expires by the time of most brokers', async t => {
  t.strictSame(await stories.expiry(), [['orders'], [], 0])
})

test('the first deletion goes first, and no more go than needed', async t => {
  t.strictSame(await stories.bounds(), [['b', 'c'], ['c']])
})

test('a deletion frees a full disk', async t => {
  t.strictSame(await stories.fullDisk(), [])
})

test('a compacted log is whole after a power loss in any step of the undelete', async t => {
  for (let afterMs = 0; afterMs < 40; afterMs += 2) {
    const { before, after } = await stories.compactedLog(afterMs)
    t.strictSame(after, before, `after ${afterMs} ms`)
  }
})

test('records, transactions and positions come back during faults', async t => {
  for (let seed = 1; seed <= 5; seed++) await t.resolves(stories.underFaults(seed), `seed ${seed}`)
})

test('the scenes find planted bugs', longOnly, async t => {
  const hasty = await withBug(
    t,
    'replication/controller/undelete/undelete.ts',
    'risks.length > 0 && !step.acceptsLoss',
    'false'
  )
  t.equal((await hasty.leaderLosesItsCopy())[0], 'done')
  const unaware = await withBug(t, 'broker/handlers/groups/offsets.ts', 'lacksTopic &&', 'false &&')
  t.equal(await unaware.lateCoordinator(), -1)
  const untidy = await withBug(t, 'broker/partitions/soft-deleted-replicas.ts', 'purged.size === 0', 'true')
  t.match((await untidy.missedPurge()).join(), /-stray/)
  const forgetful = await withBug(t, 'storage/catalog/directory/catalog-files.ts', 'at(offsets.startOffset)', 'at(0)')
  await t.rejects(forgetful.underFaults(4), /deleted records stay deleted/)
  const contrary = await withBug(
    t,
    'replication/controller/undelete/steps.ts',
    'step.commits === true',
    '!step.commits'
  )
  await t.rejects(contrary.underFaults(4), /a transaction ends as its producer was told/)
})
