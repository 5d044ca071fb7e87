// Chooses the broker for work that only one has to do: the live broker with the lowest id. Each broker asks its own
// metadata, so for a moment two may believe that they are this one, or none.
import type { BrokerId } from '../../protocol/types.ts'
import { isActive } from '../../replication/controller/decision.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'

export function isFirstBroker(o: {
  readonly nodeId: BrokerId
  readonly metadata: Pick<MetadataCache, 'image'>
}): boolean {
  return firstBroker(o.metadata.image) === o.nodeId
}

export function firstBroker(image: MetadataImage): BrokerId | null {
  const live = [...image.brokers.values()].filter(isActive)
  return live.length === 0 ? null : Math.min(...live.map(each => each.brokerId))
}
