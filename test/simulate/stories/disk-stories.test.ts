// Plays the scenes of disk-stories.ts with the program as it is, and again with the bug that each is meant to find.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one, type Plant } from '../plants/planted.ts'
import * as stories from './disk-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const withBug = (t: Test, changes: Plant['changes']) => storiesWithBug<typeof stories>(t, 'disk-stories', changes)

const WITHOUT_RESERVE_FILE = one('storage/files/reserve-file.ts', 'Math.min(this.#wantedBytes,', 'Math.min(0,')
const AFTER_THE_STOP = ['start: up', 'records: 60', 'write: null', 'write after the deletion: 1']

test('a broker stops on a full disk, starts again, and makes room by deleting a topic', async t => {
  t.strictSame(await stories.fullDiskAtStop('stop'), ['stop: down', ...AFTER_THE_STOP])
  const planted = await withBug(t, WITHOUT_RESERVE_FILE)
  t.strictSame(await planted.fullDiskAtStop('stop'), ['stop: failed', 'start: failed'])
})

test('so it does after a kill', longOnly, async t => {
  t.strictSame(await stories.fullDiskAtStop('kill'), ['kill: down', ...AFTER_THE_STOP])
})

test('the checkpoints of a stop leave the last free space to the next start', async t => {
  t.strictSame(await stories.stopAtReserve(), { stop: 'down', start: 'up', records: 2000 })
  const planted = await withBug(
    t,
    one('storage/log/close.ts', 'log.options.diskSpace.takeRoom?.(CHECKPOINT_SPACE_BYTES)', 'true')
  )
  t.strictNotSame(await planted.stopAtReserve(), { stop: 'down', start: 'up', records: 2000 })
})

test('a node of a cluster starts on a full disk, and is in sync again when it has room', longOnly, async t => {
  t.strictSame(await stories.fullDiskInCluster(), ['start: up', 'write: 1', 'in sync: 1,3', 'in sync: 1,2,3'])
})

test(
  'without its journal, a broker fetches what others have, and does not serve what only it had',
  longOnly,
  async t => {
    t.strictSame(await stories.journalLostInCluster(), { alone: 'offline', copied: 20, isUnclean: true })
    const planted = await withBug(t, one('storage/catalog/journal-replay.ts', 'lack ?? ', ''))
    t.match((await planted.journalLostInCluster()).alone, /^\d records$/)
  }
)

test('metadata that has not caught up does not quarantine the log of a later topic', longOnly, async t => {
  t.equal(await stories.metadataOlderThanLogs(), 3)
  const planted = await withBug(t, one('broker/partitions/directories/directories.ts', '=== topic.topicId)', '!== 0)'))
  t.equal(await planted.metadataOlderThanLogs(), 0)
})

test(
  'of two topics that differ in case, a disk that ignores case holds one, and the other after its deletion',
  longOnly,
  async t => {
    t.strictSame(await stories.pairMeetsFoldedCase(), { before: [1, 0], taken: 1, after: 2 })
    const planted = await withBug(t, one('storage/catalog/catalog.ts', 'found.ignoresCase', 'false'))
    // Depending on the order of events, the second log takes the directory or ends the broker.
    t.strictNotSame(
      await planted.pairMeetsFoldedCase().then(
        ({ before }) => before,
        () => 'failed'
      ),
      [1, 0]
    )
  }
)
