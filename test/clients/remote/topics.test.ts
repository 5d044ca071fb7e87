// ListOffsets requests are kept small, because a broker handles each in one turn of its event loop.
import { test } from 'tap'
import { contentsOf } from '../../../clients/console/api/cluster/topic-contents.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { type AskedTopics, END } from '../../../clients/operations/requests/topics.ts'

test("the console's list of topics asks for the offsets of 250 partitions at a time", async t => {
  const sizes: number[] = []
  const remote = {
    any: async () => ({ results: [] }),
    to: async (_id: number, _api: unknown, { topics }: { topics: AskedTopics }) => {
      sizes.push(topics.flatMap(each => each.partitions ?? []).length)
      return {
        topics: topics.map(({ name, partitions = [] }) => ({
          name,
          partitions: partitions.map(each => ({ ...each, errorCode: 0, offset: each.timestamp === END ? 3 : 1 }))
        }))
      }
    }
  }
  const partitions = Array.from({ length: 300 }, (_, partition) => ({ partition, leader: 1, replicas: [1], isr: [1] }))
  const topics = ['a', 'b'].map(name => ({ name, isInternal: false, partitions }))
  const contents = await contentsOf(remote as unknown as Remote, topics)
  t.strictSame(
    contents.map(each => each.records),
    [600, 600]
  )
  t.strictSame(sizes.sort(), [100, 100, 250, 250, 250, 250])
})
