// The controller gives a broker no more replicas than the memory that the broker has reported.
import { test } from 'tap'
import { MetadataLimit } from '../../../broker/controller/metadata-limit.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { type Broker, MetadataImage } from '../../../replication/metadata/image.ts'
import { recordAt } from '../../../replication/metadata/records.ts'

test('a small broker limits its own replicas, and not those of other brokers', async t => {
  const image = new MetadataImage()
  for (const brokerId of [1, 2]) image.brokers.set(brokerId, { brokerId, fenced: false } as Broker)
  const limit = new MetadataLimit(new MemoryLimit(), 9)
  limit.report(1, 100_000)
  limit.report(2, 0)
  const partitionsOn = (brokerId: number) =>
    Array.from({ length: 20 }, (_, partitionId) =>
      recordAt(20, 'PartitionRecord', { topicId: ZERO_UUID, partitionId, replicas: [brokerId], isr: [brokerId] })
    )
  t.throws(() => limit.admit(image, partitionsOn(1)), { code: 'ERR_LIMIT', message: /^node 1 / })
  t.doesNotThrow(() => limit.admit(image, partitionsOn(2)))
})
