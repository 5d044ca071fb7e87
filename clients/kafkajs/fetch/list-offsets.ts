// Asks the leaders of partitions for offsets.
import { groupedBy } from '../../../protocol/grouped.ts'
import { type ByKey, byTopic, flatten, keyOf, type Place } from '../by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { isRetriable } from '../waiting.ts'

/** One attempt. The result omits the partitions whose leaders could not respond. `timestamp` may be LATEST or EARLIEST. */
export async function listOffsets(
  cluster: Cluster,
  places: Place[],
  timestamp: number,
  isolationLevel: number
): Promise<ByKey<number>> {
  const offsets = new Map<string, number>()
  const byLeader = groupedBy(places, each => cluster.leaderOf(each) ?? -1)
  const requests = Array.from(byLeader, async ([nodeId, led]) => {
    const topics = byTopic(led.map(({ topic, partition }) => ({ topic, partition, timestamp })))
    try {
      const leader = await cluster.findBroker({ nodeId })
      const { responses } = await leader.listOffsets({ isolationLevel, topics })
      for (const each of flatten(responses)) offsets.set(keyOf(each), Number(each.offset))
    } catch (error) {
      if (!isRetriable(error)) throw error
      cluster.expireMetadata()
    }
  })
  await Promise.all(requests)
  return offsets
}
