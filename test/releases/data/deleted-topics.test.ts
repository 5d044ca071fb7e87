// Soft-deleted topics can be undeleted with their records, settings and offsets. Their retention period is at most ten
// years, so the archive of 0.4.0 expires in December 2036.
import { shows } from '../../harness/shows.ts'
import { brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyEquals, retry } from '../retries.ts'
import { LONG_HISTORY, PROMPT_RETENTION } from '../settings.ts'
import { factsIn, testEach } from './archives.ts'
import { type DeletedTopic, PAYMENTS } from './contents.ts'
import { committedOffsets, consume, consumePartitions, nextJobOffset, produce, range, recordsAt } from './records.ts'

const sortedById = (topics: DeletedTopic[]): DeletedTopic[] =>
  topics.toSorted((a, b) => (a.topicId < b.topicId ? -1 : 1))

testEach(releasedFiles('deleted-topics.tgz', '0.4.0'), 'undelete, purge and protection', async (t, directory) => {
  const { deleted } = factsIn<{ deleted: DeletedTopic[] }>(directory)
  const broker = await brokerIn(t, directory, { settings: LONG_HISTORY })
  shows(t, sortedById(await broker.json('topic list --deleted')), sortedById(deleted))

  // Two deleted topics and an existing one have the name `events`.
  const oldest = deleted.find(each => each.partitions === 2)!
  await broker.ok('topic undelete events --as second')
  await broker.ok(`topic undelete events --as first --id=${oldest.topicId}`)
  await retry(() => broker.ok('topic undelete payments'))
  await produce(broker, 'first', [30])
  t.strictSame(await consumePartitions(broker, 'first', 'second', 'events', 'returned'), {
    'first-0': recordsAt(range(2, 31)),
    'first-1': recordsAt([2, 3]),
    'second-0': recordsAt(range(0, 12)),
    'events-0': recordsAt(range(0, 3)),
    'returned-0': recordsAt(range(0, 12))
  })
  // The last transaction was committed after the deletion of its topic.
  await eventuallyEquals(t, () => consume(broker, 'payments'), recordsAt(PAYMENTS))
  t.equal((await committedOffsets(broker, 'billing', 'first'))[0], 17)
  t.strictSame(await committedOffsets(broker, 'billing', 'events'), [-1])
  t.equal(await nextJobOffset(broker, 'second'), 8)
  t.match(await broker.ok('config get topic:first max.message.bytes'), /\b2000000\b/)

  await broker.ok('topic describe guarded')
  t.equal(await broker.exitCode('topic delete guarded'), 1, 'a protected topic cannot be deleted')
  t.equal(await broker.exitCode('topic undelete erased'), 1, 'a purged topic cannot be undeleted')
})

testEach(releasedFiles('expired-segments.tgz', '0.7.0'), 'an undelete knows what has expired', async (t, directory) => {
  const broker = await brokerIn(t, directory, { settings: { ...LONG_HISTORY, ...PROMPT_RETENTION } })
  const expired = { kind: 'missing', records: { partition: 0, from: 0, to: 2 } }
  shows(t, await broker.json('topic undelete rates --dry-run'), { effects: [expired] })
  await broker.ok('topic undelete rates --keep-expired')
  await produce(broker, 'rates', [3])
  t.equal(await broker.ok('consume rates --exit --format %k'), 'k0\nk1\nk2\nk3\n')
})
