// The mirrors of a cluster, as entries in the metadata log (feature-state.ts). A topic gets its entry in the batch that
// creates it, so no leader ever sees a mirrored topic as an ordinary one.
import type { Mirror, PromotedTopic, Stop } from '../../protocol/calls/mirror-description.ts'
import type { TimestampMs, Uuid } from '../../protocol/types.ts'
import type { ConfigResource } from './delta.ts'
import { joinValue, MIRROR_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'

export const OF_MIRRORS = 'mirrors'
const TOPIC_PREFIX = 'topic/'

/** A cluster that has had a mirror gives out only producer ids above this, and so none that a running producer of
 *  Apache Kafka could have. Those of a moldau source are random. */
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

export const topicResource = (topicId: Uuid): string => TOPIC_PREFIX + topicId
export const promotedResource = (mirror: string): string => `promoted/${mirror}`
export const groupsResource = (mirror: string): string => `groups/${mirror}`

/** By the mirror's name. */
export const mirrorTable = MIRROR_STATE.table<Mirror>(OF_MIRRORS)
/** By the topic's name. */
export const promotedTable = (mirror: string) => MIRROR_STATE.table<PromotedTopic>(promotedResource(mirror))
/** The settings that the mirror has set last, by group id. */
export const groupTable = (mirror: string) => MIRROR_STATE.table<MirroredTopic['settings']>(groupsResource(mirror))
export const secretsEntry = (mirror: string, piece: number) =>
  MIRROR_STATE.entry<string>(`mirror/${mirror}/${piece}`, 'secrets')
export const mirroredTopicEntry = (topicId: Uuid) => MIRROR_STATE.entry<MirroredTopic>(topicResource(topicId), 'topic')
export const stopEntry = (topicId: Uuid, partition: number) =>
  MIRROR_STATE.entry<Stop>(topicResource(topicId), `stop/${partition}`)

export function mirrorOf(image: MetadataImage, name: string): Mirror | null {
  return mirrorTable.entry(name).read(image)
}

export function mirrorsOf(image: MetadataImage): Mirror[] {
  return [...mirrorTable.read(image).values()]
}

export function isPromoted({ promotedMs }: Mirror): boolean {
  return promotedMs >= 0
}

/** Sealed by broker/features/mirror/source/secrets.ts. */
export function secretsOf(image: MetadataImage, mirror: string): string | null {
  return joinValue(piece => secretsEntry(mirror, piece).read(image)) || null
}

export function mirroredTopicOf(image: MetadataImage, topicId: Uuid): MirroredTopic | null {
  return mirroredTopicEntry(topicId).read(image)
}

export function promotedTopicsOf(image: MetadataImage, mirror: string): PromotedTopic[] {
  return [...promotedTable(mirror).read(image).values()]
}

export function isPromotedName(image: MetadataImage, mirror: string, topic: string): boolean {
  return promotedTable(mirror).has(image, topic)
}

export function copiedGroupSettings(image: MetadataImage, mirror: string): Map<string, MirroredTopic['settings']> {
  return groupTable(mirror).read(image)
}

export function stopOf(image: MetadataImage, topicId: Uuid, partition: number): Stop | null {
  return stopEntry(topicId, partition).read(image)
}

/** The name of the mirror that alone may write to this topic, or null. */
export function writingMirrorOf(image: MetadataImage, topicId: Uuid): string | null {
  if (MIRROR_STATE.texts(image, OF_MIRRORS).size === 0) return null
  const topic = mirroredTopicOf(image, topicId)
  const mirror = topic && mirrorOf(image, topic.mirror)
  return mirror === null || isPromoted(mirror) ? null : mirror.name
}

/** The topics that have entries among `resources`, which may come from an image or from a delta. */
export function topicsAmong(resources: Iterable<ConfigResource>): Generator<Uuid> {
  return MIRROR_STATE.among(resources, TOPIC_PREFIX)
}

export function haveMirrorsChanged(resources: readonly ConfigResource[]): boolean {
  return MIRROR_STATE.isAmong(resources, OF_MIRRORS)
}

export function readOnlyMessage(topic: string, mirror: string): string {
  return `topic ${topic} is a read-only copy kept by the mirror ${mirror}; change it at the source, or open it with 'moldau mirror promote ${mirror}'`
}
