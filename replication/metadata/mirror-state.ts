// The mirrors of a cluster, as entries in the metadata log: ConfigRecords of a resource type that no client can name, with
// JSON as their values (like store-state.ts). A topic gets its entry in the batch that creates it, so no leader ever sees
// a mirrored topic as an ordinary one.
import type { Mirror, PromotedTopic, Stop } from '../../protocol/cluster/mirror.ts'
import type { TimestampMs, Uuid } from '../../protocol/types.ts'
import type { ConfigResource } from './delta.ts'
import type { MetadataImage } from './image.ts'

export const MIRROR_RESOURCE = 101
/** This resource has one entry for each mirror, under the mirror's name. */
export const OF_MIRRORS = 'mirrors'
export const SECRETS = 'secrets'
export const TOPIC = 'topic'
const TOPIC_PREFIX = 'topic/'

/** A cluster that has had a mirror gives out only producer ids above this, and so none that a running producer of the
 *  source could have. */
export const OWN_PRODUCER_IDS = 2 ** 40

export interface MirroredTopic {
  readonly mirror: string
  /** The zero uuid if the source has no topic ids. */
  readonly sourceTopicId: Uuid
  /** What the mirror has set last. Only changes are applied, so a value that was set here stays. */
  readonly settings: Readonly<Record<string, string>>
  /** No record was copied before this time. Absent in 0.3.0. */
  readonly createdMs?: TimestampMs
  /** The topic was the source of its source until `createdMs`. */
  readonly isReversed?: boolean
}

export const secretsResource = (mirror: string, piece: number): string => `mirror/${mirror}/${piece}`
export const topicResource = (topicId: Uuid): string => TOPIC_PREFIX + topicId
/** Has a PromotedTopic under each name. */
export const promotedResource = (mirror: string): string => `promoted/${mirror}`
/** Has the settings that the mirror has set last, under the id of each group. */
export const groupsResource = (mirror: string): string => `groups/${mirror}`
export const stopName = (partition: number): string => `stop/${partition}`

function entry<T>(image: MetadataImage, resource: string, name: string): T | null {
  return JSON.parse(image.configs(MIRROR_RESOURCE, resource).get(name) ?? 'null')
}

export function mirrorOf(image: MetadataImage, name: string): Mirror | null {
  return entry(image, OF_MIRRORS, name)
}

export function mirrorsOf(image: MetadataImage): Mirror[] {
  return Array.from(image.configs(MIRROR_RESOURCE, OF_MIRRORS).values(), each => JSON.parse(each))
}

export function isPromoted({ promotedMs }: Mirror): boolean {
  return promotedMs >= 0
}

/** Sealed by broker/features/mirror/source/secrets.ts. */
export function secretsOf(image: MetadataImage, mirror: string): string | null {
  let sealed = ''
  for (let at = 0; ; at++) {
    const piece = entry<string>(image, secretsResource(mirror, at), SECRETS)
    if (piece === null) return sealed || null
    sealed += piece
  }
}

export function mirroredTopicOf(image: MetadataImage, topicId: Uuid): MirroredTopic | null {
  return entry(image, topicResource(topicId), TOPIC)
}

export function promotedTopicsOf(image: MetadataImage, mirror: string): PromotedTopic[] {
  return Array.from(image.configs(MIRROR_RESOURCE, promotedResource(mirror)).values(), each => JSON.parse(each))
}

export function isPromotedName(image: MetadataImage, mirror: string, topic: string): boolean {
  return image.configs(MIRROR_RESOURCE, promotedResource(mirror)).has(topic)
}

export function copiedGroupSettings(image: MetadataImage, mirror: string): Map<string, MirroredTopic['settings']> {
  return new Map(
    Array.from(image.configs(MIRROR_RESOURCE, groupsResource(mirror)), ([id, json]) => [id, JSON.parse(json)])
  )
}

export function stopOf(image: MetadataImage, topicId: Uuid, partition: number): Stop | null {
  return entry(image, topicResource(topicId), stopName(partition))
}

/** The name of the mirror that alone may write to this topic, or null. */
export function writingMirrorOf(image: MetadataImage, topicId: Uuid): string | null {
  if (image.configs(MIRROR_RESOURCE, OF_MIRRORS).size === 0) return null
  const topic = mirroredTopicOf(image, topicId)
  const mirror = topic && mirrorOf(image, topic.mirror)
  return mirror === null || isPromoted(mirror) ? null : mirror.name
}

/** The topics that have entries among `resources`, which may come from an image or from a delta. */
export function* topicsAmong(resources: Iterable<ConfigResource>): Generator<Uuid> {
  for (const { resourceType, resourceName } of resources) {
    if (resourceType === MIRROR_RESOURCE && resourceName.startsWith(TOPIC_PREFIX))
      yield resourceName.slice(TOPIC_PREFIX.length)
  }
}

export function haveMirrorsChanged(resources: readonly ConfigResource[]): boolean {
  return resources.some(each => each.resourceType === MIRROR_RESOURCE && each.resourceName === OF_MIRRORS)
}

export function readOnlyMessage(topic: string, mirror: string): string {
  return `topic ${topic} is a read-only copy kept by the mirror ${mirror}; change it at the source, or open it with 'moldau mirror promote ${mirror}'`
}
