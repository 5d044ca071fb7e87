// Computes the changes between two committed images. This is needed when a node loads a snapshot instead of the records
// between the two images. Listeners then see the same changes as if the records had been applied.
import { MetadataDelta } from './delta.ts'
import type { MetadataImage } from './image.ts'
import type { Topic } from './partition.ts'

/** `after` is `before` with more records applied. */
export function deltaBetween(before: MetadataImage, after: MetadataImage): MetadataDelta {
  const delta = new MetadataDelta()
  for (const topic of before.topicsById.values()) {
    // A topic has another name if it was deleted and undeleted.
    if (after.topicsById.get(topic.topicId)?.name !== topic.name) delta.topicDeleted(topic)
  }
  for (const topic of after.topicsById.values()) {
    const earlier = delta.deletedTopics.has(topic.topicId) ? undefined : before.topicsById.get(topic.topicId)
    changedPartitions(earlier, topic, delta)
  }
  for (const id of changedKeys(before.brokers, after.brokers)) delta.brokers.add(id)
  for (const id of changedKeys(before.controllers, after.controllers)) delta.controllers.add(id)
  changedConfigs(before, after, delta)
  delta.featuresChanged = differs(before.features, after.features)
  delta.clientQuotasChanged = differs(before.clientQuotas, after.clientQuotas)
  delta.scramChanged = differs(before.scramCredentials, after.scramCredentials)
  // An ACL is immutable, so comparing ids is enough.
  for (const id of before.acls.keys()) if (!after.acls.has(id)) delta.aclChanged(id)
  for (const id of after.acls.keys()) if (!before.acls.has(id)) delta.aclChanged(id)
  delta.delegationTokensChanged = differs(before.delegationTokens, after.delegationTokens)
  delta.producerIdsChanged = before.nextProducerId !== after.nextProducerId
  return delta
}

/** Compares only partition epochs, because every change of a partition increases its partition epoch. */
function changedPartitions(before: Topic | undefined, after: Topic, delta: MetadataDelta): void {
  if (before === undefined) delta.topicCreated(after.topicId)
  after.partitions.forEach((partition, id) => {
    if (before?.partitions[id]?.partitionEpoch !== partition.partitionEpoch) delta.partitionChanged(after.topicId, id)
  })
}

function changedConfigs(before: MetadataImage, after: MetadataImage, delta: MetadataDelta): void {
  for (const one of [before, after]) {
    for (const { resourceType, resourceName } of one.configResources()) {
      const was = before.configs(resourceType, resourceName)
      if (differs(was, after.configs(resourceType, resourceName))) delta.configChanged(resourceType, resourceName)
    }
  }
}

function differs(before: ReadonlyMap<unknown, unknown>, after: ReadonlyMap<unknown, unknown>): boolean {
  return !changedKeys(before, after).next().done
}

function* changedKeys<K>(before: ReadonlyMap<K, unknown>, after: ReadonlyMap<K, unknown>): Generator<K> {
  for (const [key, value] of after) {
    if (!before.has(key) || textOf(before.get(key)) !== textOf(value)) yield key
  }
  for (const key of before.keys()) if (!after.has(key)) yield key
}

/** Converts a value to text for the comparison. JSON supports neither maps nor 64-bit numbers, so those two types are
 *  converted first. */
function textOf(value: unknown): string | undefined {
  return JSON.stringify(value, (_, each: unknown) => {
    if (each instanceof Map) return [...each]
    return typeof each === 'bigint' ? String(each) : each
  })
}
