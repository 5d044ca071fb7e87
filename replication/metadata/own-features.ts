// What only moldau keeps in the metadata. Apache Kafka drops settings of topics and groups that it does not know, and
// all entries of unknown resource types, so its snapshots lack them. Hence they cannot be turned on while a node runs
// Kafka, and no node can change to Kafka while they are on. Settings of brokers are harmless: Kafka keeps any name.

import { type OwnFeature, ownFeatureText } from '../../protocol/calls/node-reports.ts'
import { ResourceType } from '../../protocol/constants.ts'
import { DELIVERY_LIMIT, isBeyondKafka, KAFKA_DELIVERY_LIMITS } from '../../protocol/delivery-limit.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { MIRROR_STATE, STORE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import { kafkaNodeRefusal, runsKafka } from './programs.ts'
import type { MetadataRecord } from './records.ts'
import { isRestoring } from './store-state.ts'

const OWN_SETTING = /^moldau\.|^(confluent|redpanda)\.(key|value)\.(schema|subject)\./
const KINDS: Readonly<Record<number, string>> = {
  [ResourceType.TOPIC]: 'topic',
  [ResourceType.GROUP]: 'group'
}
const TIERED = "is tiered, and Kafka cannot read moldau's store; copy the topic, or turn its tiering off"
const SHARED_MACHINE =
  "has several brokers on one machine, where Kafka's controller would put replicas of the same partition; drain and unregister the additional brokers"
const MIRRORED = "has a mirror; promote it, and end it with 'moldau mirror delete'"

export function ownFeaturesInUse(image: MetadataImage): OwnFeature[] {
  const found: OwnFeature[] = []
  let hasMirror = false
  for (const { resourceType, resourceName: name } of image.configResources()) {
    hasMirror ||= resourceType === MIRROR_STATE.resourceType
    const kind = KINDS[resourceType]
    if (kind === undefined) continue
    const settings = image.configs(resourceType, name)
    if (settings.get('remote.storage.enable')?.trim().toLowerCase() === 'true') found.push({ kind, name, text: TIERED })
    const own = [...settings.keys()].filter(key => OWN_SETTING.test(key))
    if (own.length > 0) found.push({ kind, name, text: `sets ${own.join(', ')}, which Kafka would drop; unset that` })
    const limit = settings.get(DELIVERY_LIMIT)
    if (isBeyondKafka(limit, KAFKA_DELIVERY_LIMITS.raisedMax))
      found.push({ kind, name, text: `sets ${DELIVERY_LIMIT}=${limit}, which Kafka does not allow; choose 2 to 10` })
  }
  const machines = [...image.brokers.values()].flatMap(each => each.machine ?? [])
  if (new Set(machines).size < machines.length) found.push({ kind: 'cluster', name: '', text: SHARED_MACHINE })
  if (hasMirror) found.push({ kind: 'cluster', name: '', text: MIRRORED })
  if (isRestoring(image)) found.push({ kind: 'cluster', name: '', text: "is being restored; finish 'moldau restore'" })
  return found
}

/** Removing a setting is always allowed. */
export function ownSettingRefusal(
  image: MetadataImage,
  resourceType: number,
  changes: ReadonlyMap<string, string | null>,
  voters: readonly BrokerId[]
): string | null {
  if (KINDS[resourceType] === undefined) return null
  for (const [key, value] of changes) {
    const isTiering = key === 'remote.storage.enable' && value?.trim().toLowerCase() === 'true'
    if (!isTiering && (value === null || !OWN_SETTING.test(key))) continue
    const refusal = kafkaNodeRefusal(image, voters)
    return refusal && `${key}${isTiering ? '=true with an object store' : ''}: ${refusal}`
  }
  return null
}

/** A leader that runs Apache Kafka would apply another delivery limit. */
export function deliveryLimitRefusal(
  image: MetadataImage,
  changes: ReadonlyMap<string, string | null>,
  { voters, givenDeliveryLimitMax }: { voters: readonly BrokerId[]; givenDeliveryLimitMax?: number | undefined }
): string | null {
  const limit = changes.get(DELIVERY_LIMIT)
  if (!isBeyondKafka(limit, givenDeliveryLimitMax)) return null
  const refusal = kafkaNodeRefusal(image, voters)
  return refusal && `${DELIVERY_LIMIT}=${limit}: ${refusal}`
}

/** Why this node cannot begin to run Kafka, or null. One that runs it already is never refused: cutting it off would
 *  save nothing, and might stop the cluster. */
export function kafkaJoinRefusal(image: MetadataImage, nodeId: BrokerId): string | null {
  if ([image.brokers.get(nodeId), image.controllers.get(nodeId)].some(each => each && runsKafka(each))) return null
  const [first] = ownFeaturesInUse(image)
  return first ? `Apache Kafka cannot join: ${ownFeatureText(first)} ('moldau move-in status --back' lists all)` : null
}

/** The records that remove the entries about the object store when a node of Kafka registers. Otherwise each node would
 *  have them or not, depending on who has written its snapshot. No topic is tiered then, so only back-ups end. */
export function droppedStoreEntries(image: MetadataImage): MetadataRecord[] {
  if (ownFeaturesInUse(image).length > 0) return []
  return STORE_STATE.allRemovals(image)
}
