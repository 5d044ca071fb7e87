// Groups without members keep their start in a topic that was created again, the time at which they became empty, and
// their old offsets.
import { brokerIn } from '../broker.ts'
import { readAsGroup } from '../own-client.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyEquals } from '../retries.ts'
import { SMALL } from '../settings.ts'
import { factsIn, testEach } from './archives.ts'
import { DEFAULT_EXPIRY, IDLE_DAYS, IDLE_GROUPS, readWithStockClient } from './idle-groups.ts'
import { committedOffsets, produce, range } from './records.ts'

const MINUTES_PER_DAY = 1440

testEach(releasedFiles('deferred-starts.tgz', '0.7.0'), 'groups read all of the new topic', async (t, directory) => {
  const topic = 'events'
  const broker = await brokerIn(t, directory)
  await produce(broker, topic, [3])
  t.strictSame(await readWithStockClient(broker, 'stock', { topic }, 3), range(0, 4))
  t.strictSame(await readAsGroup(broker, { groupId: 'own', groupProtocol: 'consumer' }, { topic }), range(0, 4))
})

testEach(releasedFiles('empty-groups.tgz', '0.7.0'), 'offsets expire after the last member', async (t, directory) => {
  const { emptySinceMs } = factsIn<{ emptySinceMs: number }>(directory)
  const emptyMinutes = Math.ceil((Date.now() - emptySinceMs) / 60_000)
  const settings = {
    ...SMALL,
    'offsets.retention.minutes': emptyMinutes + (IDLE_DAYS / 2) * MINUTES_PER_DAY,
    'offsets.retention.check.interval.ms': 200
  }
  const broker = await brokerIn(t, directory, { settings })
  await eventuallyEquals(t, () => committedOffsets(broker, 'former', 'events'), [-1])
  t.strictSame(await committedOffsets(broker, 'recent', 'events'), [2])
})

testEach(releasedFiles('idle-offsets.tgz', '0.8.0'), 'by default, old offsets stay', async (t, directory) => {
  const broker = await brokerIn(t, directory, { settings: DEFAULT_EXPIRY })
  for (const { groupId } of IDLE_GROUPS) t.strictSame(await committedOffsets(broker, groupId, 'prices'), [2])
  for (const group of IDLE_GROUPS) t.strictSame(await readAsGroup(broker, group, { topic: 'prices' }), [2])
})
