// Computes the write rules of a topic from the entries of mirrors and replacements.
import { isStagedName } from '../../protocol/calls/replacement.ts'
import type { Uuid } from '../../protocol/types.ts'
import { USUAL_RULES, type WriteRules } from '../write-rules.ts'
import type { MetadataImage } from './image.ts'
import { readOnlyMessage, writingMirrorOf } from './mirror-state.ts'
import { areWritesPaused, takeoverEpochOf } from './replacements.ts'

export function writeRulesOf(image: MetadataImage, topicId: Uuid, name: string, before = USUAL_RULES): WriteRules {
  const mirror = writingMirrorOf(image, topicId)
  const ofMirror = mirror === null ? null : readOnlyMessage(name, mirror)
  // A deletion removes the mirror's entry too, which must not count as a promotion.
  const readOnlyReason = image.topicsById.has(topicId) ? ofMirror : before.readOnlyReason
  const pauseReason = areWritesPaused(image, topicId) ? `topic ${name} is being replaced` : null
  const checksContents = !isStagedName(name)
  const takeoverEpoch = takeoverEpochOf(image, topicId)
  const isUsual = readOnlyReason === null && pauseReason === null && checksContents && takeoverEpoch < 0
  return isUsual ? USUAL_RULES : { readOnlyReason, pauseReason, checksContents, takeoverEpoch }
}
