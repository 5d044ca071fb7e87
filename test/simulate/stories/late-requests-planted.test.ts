// Shows that each scene of late-request-stories.ts needs the checks for late requests.
import { test } from 'tap'
import { one } from '../plants/planted.ts'
import type * as stories from './late-request-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const FORWARDING = 'broker/features/kafkajs/forwarding'

test('without the checks, every scene ends with the old request', async t => {
  const planted = await storiesWithBug<typeof stories>(t, 'late-request-stories', [
    ...one(`${FORWARDING}/recent-writers.ts`, 'stamp ? admissionOf', 'false ? admissionOf'),
    ...one(`${FORWARDING}/writes.ts`, 'client.hasLeft', 'false'),
    ...one(`${FORWARDING}/coordinators.ts`, 'sentMs >= MOVE_MS', 'sentMs < 0'),
    ...one('broker/transactions/writes/marker-writer.ts', 'leaderEpoch < located.partition.leaderEpoch', 'false')
  ])
  for (const [name, story] of Object.entries(planted.OVERTAKEN)) {
    t.equal(await planted.Scene.play(story), 'first new old', name)
  }
  t.equal(await planted.Scene.play(planted.lateCommit), '1')
  t.equal(await planted.Scene.play(planted.lateMarker), 'committed aborted')
})
