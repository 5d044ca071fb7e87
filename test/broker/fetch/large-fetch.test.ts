// A fetch of many megabytes does not keep the event loop from other requests.
import { test } from 'tap'
import { systemLoop } from '../../../broker/runtime/loop-turns.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { Log } from '../../../storage/log/log.ts'
import { needsLinux } from '../../systems.ts'
import { worldWith } from '../broker-fixture.ts'

const VALUE_BYTES = 400_000

test('the spans of one fetch are read in several turns', needsLinux('sendfile'), async t => {
  const world = await worldWith(t, {})
  const topics = []
  for (let index = 0; index < 12; index++) {
    const topic = `topic-${index}`
    await world.create(topic)
    for (let count = 0; count < 3; count++) await world.produce(topic, [{ value: Buffer.alloc(VALUE_BYTES) }])
    topics.push({ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 4 * VALUE_BYTES }] })
  }
  const takeReads = t.capture(Log.prototype, 'readSpan', Log.prototype.readSpan)
  // The kernel may evict a page at any time. The tail cache then serves that partition, without a span or a check.
  const takeSpans = (): number => takeReads().filter(read => 'returned' in read && read.returned !== null).length
  const spansByTurn: number[] = []
  const watch = systemLoop.everyTurn(() => spansByTurn.push(takeSpans()))
  const { responses } = await (await world.connect()).send(fetch, 12, { topics })
  watch.cancel()
  t.strictSame(
    responses.map(each => Math.round(each.partitions[0]!.records!.length / VALUE_BYTES)),
    topics.map(() => 3)
  )
  t.equal(Math.max(...spansByTurn), 2)
})
