// The entries for a name that passes from one topic to another while clients use it. Clients keep positions and sequence
// numbers by name, and these do not fit the other topic. The entries have the resource type of soft-deleted-topics.ts.
import { isStagedName } from '../../protocol/calls/replacement.ts'
import type { LeaderEpoch, Uuid } from '../../protocol/types.ts'
import type { MetadataDelta } from './delta.ts'
import { UNDELETE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import { detailsResource, endingsResource } from './soft-deleted-topics.ts'

/** These resources have a token under the id of each paused topic. Each new pause has another token. */
export const PAUSED_WRITES = 'paused-writes'
export const PAUSED_READS = 'paused-reads'
export type PauseKind = typeof PAUSED_WRITES | typeof PAUSED_READS

/** Has the progress of the tool that fills a staged topic, in pieces, and RUN_ID. */
export const stagingResource = (topicId: Uuid): string => `staging/${topicId}`
export const RUN_ID = 'run'
/** Among the details of a soft-deleted topic: another topic has had its name since the deletion. */
export const nameReusedEntry = (topicId: Uuid) => UNDELETE_STATE.entry<true>(detailsResource(topicId), 'name-reused')
/** Among the endings of a topic: the leader epoch in which it took over its name. */
export const takeoverEntry = (topicId: Uuid) =>
  UNDELETE_STATE.entry<LeaderEpoch>(endingsResource(topicId), 'takeover-epoch')

export function areReadsPaused(image: MetadataImage, topicId: Uuid, name: string): boolean {
  return isStagedName(name) || pausesOf(image, PAUSED_READS).has(topicId)
}

export function areWritesPaused(image: MetadataImage, topicId: Uuid): boolean {
  // The partitions of a replaced topic stay open until the broker has applied its deletion.
  return pausesOf(image, PAUSED_WRITES).has(topicId) || !image.topicsById.has(topicId)
}

export function pausesOf(image: MetadataImage, kind: PauseKind): ReadonlyMap<Uuid, string> {
  return UNDELETE_STATE.texts(image, kind)
}

export function takeoverEpochOf(image: MetadataImage, topicId: Uuid): LeaderEpoch {
  return takeoverEntry(topicId).read(image) ?? -1
}

export function havePausesChanged({ configs }: MetadataDelta): boolean {
  return UNDELETE_STATE.isAmong(configs, PAUSED_WRITES) || UNDELETE_STATE.isAmong(configs, PAUSED_READS)
}
