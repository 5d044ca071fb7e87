// How much of the free disk space a follower may use.
import { test } from 'tap'
import { Following } from '../../../broker/partitions/partition/following.ts'
import { filled } from '../../storage/cleaner/fixture.ts'

test('a follower waits until a response fits, and restored records get only the spare space', async t => {
  const { log } = await filled(1, 1)
  const ignore = (): void => {}
  const role = { leaderId: 1, leaderEpoch: 0, highWatermark: 0, copySource: null }
  const listeners = { onHighWatermark: ignore, onLogStart: ignore, onOutdated: ignore, onStepFailed: ignore }
  let spareBytes = 0
  t.intercept(log, 'spareDiskBytes', { get: () => spareBytes })
  log.hasDiskRoom = bytes => bytes <= spareBytes + 50
  for (const isRestoring of [false, true]) {
    const restoredEnd = log.logEndOffset + Number(isRestoring)
    const limit = isRestoring ? 100 : 150
    const following = new Following({ log, ...role, restoredEnd, logger: null, store: null, ...listeners })
    spareBytes = 100
    t.strictSame([following.admits(limit), following.isShortOfRoom], [true, false])
    t.strictSame([following.admits(limit + 1), following.isShortOfRoom], [false, true])
    spareBytes = 101
    t.equal(following.isShortOfRoom, false)
  }
})
