// Lists what a sequence of metadata records has changed. A delta does not contain the new values; listeners read the
// values from the image.
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import type { Topic } from './partition.ts'

export interface ConfigResource {
  readonly resourceType: number
  readonly resourceName: string
}

export class MetadataDelta {
  readonly createdTopics = new Set<Uuid>()
  /** Deleted topics, in their state before the first deletion. One that was undeleted is also among the created ones. */
  readonly deletedTopics = new Map<Uuid, Topic>()
  /** New or changed partitions by topic id, without those of deleted topics. */
  readonly partitions = new Map<Uuid, Set<number>>()
  readonly brokers = new Set<BrokerId>()
  readonly controllers = new Set<BrokerId>()
  /** The ids of created and deleted ACLs. */
  readonly acls = new Set<Uuid>()
  readonly #configs = new Map<string, ConfigResource>()
  featuresChanged = false
  clientQuotasChanged = false
  scramChanged = false
  delegationTokensChanged = false
  producerIdsChanged = false

  get configs(): readonly ConfigResource[] {
    return [...this.#configs.values()]
  }

  topicCreated(topicId: Uuid): void {
    this.createdTopics.add(topicId)
  }

  topicDeleted(topic: Topic): void {
    this.createdTopics.delete(topic.topicId)
    this.partitions.delete(topic.topicId)
    if (!this.deletedTopics.has(topic.topicId)) this.deletedTopics.set(topic.topicId, topic)
  }

  partitionChanged(topicId: Uuid, partitionId: number): void {
    const known = this.partitions.get(topicId)
    if (known) known.add(partitionId)
    else this.partitions.set(topicId, new Set([partitionId]))
  }

  aclChanged(id: Uuid): void {
    this.acls.add(id)
  }

  configChanged(resourceType: number, resourceName: string): void {
    const resource = { resourceType, resourceName }
    this.#configs.set(configResourceKey(resource), resource)
  }
}

/** A delta for callers that do not need the changes. This delta ignores all changes of topics, partitions, ACLs and
 *  settings. So it stays small, and all callers can share one instance. */
export class IgnoredDelta extends MetadataDelta {
  override topicCreated(): void {}
  override topicDeleted(): void {}
  override partitionChanged(): void {}
  override aclChanged(): void {}
  override configChanged(): void {}
}

export function configResourceKey({ resourceType, resourceName }: ConfigResource): string {
  return `${resourceType} ${resourceName}`
}
