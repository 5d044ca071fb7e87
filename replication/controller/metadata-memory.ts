// Estimates the memory that the metadata takes on a node, and the memory of a broker's replicas. The controller refuses
// changes that some node would have no memory for, because every node has to apply what is committed.
import type { BrokerId } from '../../protocol/types.ts'
import { UNDELETE_STATE } from '../metadata/feature-state.ts'
import { type MetadataImage, quotaKeyOf } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'

/** The sizes include the second image of the active controller, and the indexes that a broker derives. */
const TOPIC_BYTES = 1000
const PARTITION_BYTES = 300
const ENTRY_BYTES = 700
/** An open log with one segment, and its leader or follower. */
const REPLICA_BYTES = 6500

export class MetadataUsage {
  /** What every node keeps. */
  sharedBytes = 0
  readonly replicas = new Map<BrokerId, number>()

  bytesOn(nodeId: BrokerId): number {
    return this.sharedBytes + (this.replicas.get(nodeId) ?? 0) * REPLICA_BYTES
  }

  addReplicas(brokerIds: readonly BrokerId[], count = 1): void {
    for (const id of brokerIds) this.replicas.set(id, (this.replicas.get(id) ?? 0) + count)
  }

  add({ sharedBytes, replicas }: MetadataUsage): void {
    this.sharedBytes += sharedBytes
    for (const [id, count] of replicas) this.addReplicas([id], count)
  }
}

export function usageOf(image: MetadataImage): MetadataUsage {
  const usage = new MetadataUsage()
  for (const { name, partitions } of image.topicsById.values()) {
    usage.sharedBytes += TOPIC_BYTES + name.length + partitions.length * PARTITION_BYTES
    for (const { replicas } of partitions) usage.addReplicas(replicas)
  }
  for (const { resourceType, resourceName } of image.configResources()) {
    // Soft-deleted topics have their own bound. A deletion must free memory, and must never be refused.
    if (resourceType === UNDELETE_STATE.resourceType) continue
    for (const [name, value] of image.configs(resourceType, resourceName)) {
      usage.sharedBytes += entryBytes([resourceName, name, value])
    }
  }
  for (const [key, { values }] of image.clientQuotas) usage.sharedBytes += values.size * entryBytes(key)
  for (const entries of [image.acls, image.scramCredentials, image.delegationTokens]) {
    for (const entry of entries.values()) usage.sharedBytes += entryBytes(entry)
  }
  return usage
}

/** What `records` add to `image`. Removals are not subtracted, and a replaced value counts only if it grows. */
export function growthOf(image: MetadataImage, records: readonly MetadataRecord[]): MetadataUsage {
  const growth = new MetadataUsage()
  for (const entry of records) {
    // An election may write a partition again (leaderless.ts).
    if (entry.type === 'PartitionRecord' && image.partition(entry.record.topicId, entry.record.partitionId)) continue
    growth.sharedBytes += Math.max(0, sharedGrowthOf(image, entry))
    if (entry.type === 'PartitionRecord') growth.addReplicas(entry.record.replicas)
    if (entry.type !== 'PartitionChangeRecord' || entry.record.replicas === null) continue
    const before = image.partition(entry.record.topicId, entry.record.partitionId)?.replicas ?? []
    growth.addReplicas(entry.record.replicas.filter(id => !before.includes(id)))
  }
  return growth
}

function sharedGrowthOf(image: MetadataImage, { type, record }: MetadataRecord): number {
  switch (type) {
    case 'TopicRecord':
      return TOPIC_BYTES + record.name.length
    case 'PartitionRecord':
      return PARTITION_BYTES
    case 'ConfigRecord': {
      const { resourceType, resourceName, name, value } = record
      const before = image.configs(resourceType, resourceName).get(name)
      if (value === null || resourceType === UNDELETE_STATE.resourceType) return 0
      return before === undefined ? entryBytes([resourceName, name, value]) : contentBytes(value) - contentBytes(before)
    }
    case 'ClientQuotaRecord': {
      const key = quotaKeyOf(record.entity)
      return record.remove || image.clientQuotas.get(key)?.values.has(record.key) ? 0 : entryBytes(key)
    }
    case 'AccessControlEntryRecord':
      return entryBytes(record)
    case 'UserScramCredentialRecord':
      return entryBytes(record) - entryBytes(image.scramCredentials.get(`${record.mechanism} ${record.name}`))
    case 'DelegationTokenRecord':
      return entryBytes(record) - entryBytes(image.delegationTokens.get(record.tokenId))
    default:
      return 0
  }
}

function entryBytes(entry: unknown): number {
  return entry === undefined ? 0 : ENTRY_BYTES + contentBytes(entry)
}

/** A character takes at most two bytes, and most texts are also part of a key. */
function contentBytes(value: unknown): number {
  if (typeof value === 'string') return 32 + 4 * value.length
  if (value instanceof Uint8Array) return 100 + value.length
  if (typeof value !== 'object' || value === null) return 0
  return Object.values(value).reduce<number>((sum, each) => sum + contentBytes(each), 0)
}
