// Topics that an undelete or a restore has replaced keep their records and offsets, and an interrupted replacement ends.
import { shows } from '../../harness/shows.ts'
import { releasedFiles } from '../released-files.ts'
import { retry } from '../retries.ts'
import { linesOf } from '../shell.ts'
import { factsIn, testEach } from './archives.ts'
import { startWithStore } from './brokers.ts'
import { committedOffsets, consume, messageAt, produce, range, recordsAt } from './records.ts'

testEach(releasedFiles('replaced-topics.tgz', '0.5.0'), 'replacements hold', async (t, directory) => {
  const broker = await startWithStore(t, directory)
  shows(t, await broker.json('topic list --deleted'), factsIn<{ deleted: object[] }>(directory).deleted)
  t.strictSame(await consume(broker, 'events'), recordsAt(range(0, 30)))
  t.strictSame(await consume(broker, 'prices'), recordsAt(range(0, 20)))
  t.strictSame(await committedOffsets(broker, 'billing', 'events'), [24])
  t.equal(await broker.exitCode('topic undelete events --replace'), 1, 'a finished replacement is not repeated')
  await broker.ok('topic undelete prices --as prices-replaced')
  t.equal(linesOf(await broker.ok('consume prices-replaced --exit')).at(-1), 'wrong')

  t.strictSame(
    linesOf(await broker.ok('consume orders --exit')),
    range(20, 31).map(offset => messageAt(offset).value)
  )
  await broker.ok('topic undelete orders --replace')
  for (const [topic, next] of Object.entries({ events: 30, orders: 31 })) {
    await produce(broker, topic, [next])
    t.strictSame(await consume(broker, topic), recordsAt(range(0, next + 1)))
    t.match(await broker.ok(`config get topic:${topic} max.message.bytes`), /\b2000000\b/)
  }
  // The group may read the records again that the interrupted command has appended.
  t.match(String(await committedOffsets(broker, 'billing', 'orders')), /^(20|24)$/)
  await retry(() => broker.ok('store backup'))
  await retry(() => broker.ok('store verify --read-all'))
})

testEach(releasedFiles('later-snapshots.tgz', '0.6.0'), 'a restore uses later snapshots', async (t, directory) => {
  const restore = `restore --topic orders --at ${factsIn<{ good: string }>(directory).good}`
  const broker = await startWithStore(t, directory)
  await produce(broker, 'prices', [25])
  t.strictSame(await consume(broker, 'prices'), recordsAt([...range(0, 10), ...range(15, 26)]), 'the gap remains')
  await retry(() => broker.ok('store backup'))
  const plan = await broker.json<{ effects: { records?: { from: number } }[] }>(`${restore} --as before --dry-run`)
  const openTransaction = plan.effects.find(each => each.records?.from === 10)
  shows(t, openTransaction, { kind: 'missing' })
  await broker.ok(`${restore} --as before`)
  t.strictSame(await consume(broker, 'before'), recordsAt(range(0, 10)))
  await broker.ok(`${restore} --replace`)
  t.strictSame(await consume(broker, 'orders'), recordsAt([...range(0, 12), ...range(13, 25)]))
  await retry(() => broker.ok('store verify --read-all'))
})
