// Plays the scenes of election-stories.ts with the program as it is, and again with each mend undone.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one, type Plant } from '../plants/planted.ts'
import * as stories from './election-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const withBug = (t: Test, changes: Plant['changes']) => storiesWithBug<typeof stories>(t, 'election-stories', changes)
const BEST_LOG = 'replication/controller/elections/best-log.ts'
const FOLLOWER = 'replication/follower.ts'

test('an unclean election does not take an empty disk while another replica has records', async t => {
  t.equal(await stories.emptyDiskReturnsFirst(), 3)
})

test('records that may have been committed are quarantined, and others are not', async t => {
  t.strictSame(await stories.committedRecordsAreTruncated(), ['orders-0.cut000001-stray/00000000000000000001.log'])
  t.strictSame(await stories.uncommittedRecordIsTruncated(), ['log-cut'])
})

test('the scenes find each mend when it is undone', longOnly, async t => {
  const first = await withBug(t, one(BEST_LOG, 'return logs.map(each => each.id)', 'return [...replicas]'))
  t.equal(await first.emptyDiskReturnsFirst(), 0)
  const hasty = await withBug(t, one(BEST_LOG, 'isPatient && live.length < replicas.length', 'false'))
  t.equal(await hasty.emptyDiskReturnsFirst(), 0)
  const byHighWatermark = await withBug(t, one(FOLLOWER, ' || firstEpoch < uncleanEpoch', ''))
  t.strictSame(await byHighWatermark.committedRecordsAreTruncated(), [])
  const always = await withBug(t, one(FOLLOWER, 'firstEpoch < uncleanEpoch', 'true'))
  t.not((await always.uncommittedRecordIsTruncated()).length, 1)
})
