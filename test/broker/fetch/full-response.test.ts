// A fetch of more partitions than its response can hold.
import { test } from 'tap'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { worldWith } from '../broker-fixture.ts'

test('a smaller batch fills the remainder of a response, but the search for one is limited', async t => {
  const world = await worldWith(t, {})
  const sizes = [1000, 1000, 10, 1000, 1000, 1000, 10]
  const topics = []
  for (const [index, size] of sizes.entries()) {
    const topic = `topic-${index}`
    await world.create(topic)
    await world.produce(topic, [{ value: Buffer.alloc(size) }])
    topics.push({ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 }] })
  }
  const { responses } = await (await world.connect()).send(fetch, 12, { maxBytes: 1900, topics })
  const served = responses.filter(each => each.partitions[0]!.records?.length).map(each => each.topic)
  t.strictSame(served, ['topic-0', 'topic-2'])
})
