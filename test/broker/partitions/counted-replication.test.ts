// Tests the counters in /metrics for replication.
import { test } from 'tap'
import { countedReplication } from '../../../broker/partitions/counted-replication.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'

const metadata = {
  image: { partition: (_: string, index: number) => (index < 3 ? { isr: [1, 2] } : undefined) },
  onChange: () => () => {}
} as unknown as MetadataCache

test('metrics count the bytes fetched by followers and the accepted changes of in-sync sets', async t => {
  const measures = new Measures()
  const answers = [
    { partitionIndex: 0, errorCode: 0, isr: [1] },
    { partitionIndex: 1, errorCode: 0, isr: [1, 2, 3] },
    { partitionIndex: 2, errorCode: 74, isr: [1] },
    { partitionIndex: 3, errorCode: 0, isr: [1] }
  ]
  const replication = countedReplication(measures, metadata, {
    throttle: {} as never,
    brokerEpoch: () => 1,
    openLink: () => ({}) as never,
    alterPartition: async () => ({ topics: [{ topicId: 'a', partitions: answers }] }) as never
  })
  for (const bytes of [70, 0, 70]) replication.onFetched?.(bytes)
  t.equal(measures.replicationBytesIn, 140)
  const partitions = answers.map(({ partitionIndex }) => ({ partitionIndex }))
  await replication.alterPartition({ topics: [{ topicId: 'a', partitions }] })
  t.equal(measures.isrShrinks, 1)
  t.equal(measures.isrExpands, 1)
})
