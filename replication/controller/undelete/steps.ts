// The steps by which brokers change soft-deleted topics. Each can be repeated, also by two brokers at once.

import { MoldauError } from '../../../protocol/failure.ts'
import type { TimestampMs, Uuid } from '../../../protocol/types.ts'
import { UNDELETE_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { kafkaNodeRefusal } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import {
  detailsResource,
  OF_PURGED,
  outcomeEntry,
  outcomeOf,
  type SoftDeletedTopic,
  softDeletedTable,
  softDeletedTopicOf,
  softDeletedTopics
} from '../../metadata/soft-deleted-topics.ts'
import { storeDeletions } from '../../metadata/store-deletions.ts'
import type { Decision, Rules } from '../decision.ts'
import { droppingRecords } from '../deletions/soft-deleted-entries.ts'
import { storeDeletionRecords } from '../deletions/store-deletions.ts'
import { decideReplacementStep, decideResume, type ReplacementStep, type Resume } from './replace.ts'
import { decideUndelete, refusedStep, takenStep, type Undelete, type UndeleteOutcome } from './undelete.ts'

/** A late step must not apply to a later deletion of the same topic. */
type Deletions = readonly Pick<SoftDeletedTopic, 'topicId' | 'leaderEpoch'>[]

export type UndeleteStep =
  | ({ readonly kind: 'undelete' } & Undelete)
  | ReplacementStep
  | Resume
  | { readonly kind: 'purge'; readonly name: string; readonly topicIds: readonly Uuid[] }
  | { readonly kind: 'drop'; readonly topics: Deletions }
  | { readonly kind: 'set-time'; readonly topics: Deletions; readonly deletedMs: TimestampMs }
  | {
      readonly kind: 'end-transaction'
      readonly topics: Deletions
      readonly producerId: number
      readonly commits: boolean
    }

/** Beyond this, the outcomes of a topic's transactions stay unknown. */
const ENTRIES_MAX = 5000
const PURGED_MAX = 1000

export function parseUndeleteStep(json: Buffer): UndeleteStep {
  try {
    const step = JSON.parse(json.toString())
    if (Array.isArray(step.topics ?? step.topicIds ?? step.reports)) return step
    if (typeof (step.kind === 'resume' ? step.topicId : step.stagedId) === 'string') return step
  } catch (cause) {
    throw new MoldauError('ERR_MALFORMED', 'the step is not a JSON object', { cause })
  }
  throw new MoldauError('ERR_MALFORMED', 'the step names no topics')
}

/** The deleted topics of this name that may still have records on the disks or in the store. */
export function purgeableIds(image: MetadataImage, name: string): Uuid[] {
  const softDeleted = softDeletedTopics(image).filter(each => each.name === name)
  const stored = [...storeDeletions(image)].filter(([, each]) => each.name === name)
  const ids = new Set([...softDeleted.map(each => each.topicId), ...stored.map(([topicId]) => topicId)])
  return [...ids].filter(topicId => !image.topicsById.has(topicId))
}

export function decideUndeleteStep(image: MetadataImage, step: UndeleteStep, rules: Rules): Decision<UndeleteOutcome> {
  switch (step.kind) {
    case 'undelete':
      return decideUndelete(image, step, rules)
    case 'claim':
    case 'save':
    case 'pause':
    case 'replace':
      return decideReplacementStep(image, step, rules)
    case 'resume':
      return decideResume(image, step)
    case 'purge':
      return decidePurge(image, step.name, step.topicIds, rules)
    case 'drop':
      return forEach(image, step.topics, each => droppingRecords(image, each.topicId))
    case 'set-time':
      return forEach(image, step.topics, each => {
        const agreed: SoftDeletedTopic = { ...each, deletedMs: step.deletedMs, isTimeAgreed: true }
        return each.isTimeAgreed ? [] : [softDeletedTable.entry(each.topicId).record(image, agreed)]
      })
    case 'end-transaction':
      return forEach(image, step.topics, ({ topicId }) => {
        const resource = detailsResource(topicId)
        // The producer's later transactions have written to another topic of the same name.
        if (outcomeOf(image, topicId, step.producerId) !== null) return []
        if (UNDELETE_STATE.texts(image, resource).size >= ENTRIES_MAX) return []
        return [outcomeEntry(topicId, step.producerId).record(image, step.commits === true)]
      })
    default:
      step satisfies never
      return refusedStep('the active controller does not know this step; upgrade it')
  }
}

function decidePurge(
  image: MetadataImage,
  name: string,
  topicIds: readonly Uuid[],
  rules: Rules
): Decision<UndeleteOutcome> {
  if (topicIds.some(each => image.topicsById.has(each))) return refusedStep('it has just been undeleted')
  const purged = purgeableIds(image, name).filter(topicId => topicIds.includes(topicId))
  const records = purged.flatMap(topicId => [
    ...droppingRecords(image, topicId),
    ...storeDeletionRecords(image, { topicId, name }, { isPurged: true })
  ])
  if (kafkaNodeRefusal(image, rules.voters) === null) records.push(...purgeMarks(image, purged))
  return takenStep(records)
}

function purgeMarks(image: MetadataImage, topicIds: readonly Uuid[]): MetadataRecord[] {
  const known = UNDELETE_STATE.texts(image, OF_PURGED)
  const added = topicIds.filter(each => !known.has(each)).slice(-PURGED_MAX)
  const forgotten = [...known.keys(), ...added].slice(0, -PURGED_MAX)
  return [
    ...forgotten.map(each => UNDELETE_STATE.record(image, OF_PURGED, each, null)),
    ...added.map(each => UNDELETE_STATE.record(image, OF_PURGED, each, 'true'))
  ]
}

function forEach(
  image: MetadataImage,
  topics: Deletions,
  recordsOf: (topic: SoftDeletedTopic) => MetadataRecord[]
): Decision<UndeleteOutcome> {
  const records = topics.flatMap(({ topicId, leaderEpoch }) => {
    const softDeleted = softDeletedTopicOf(image, topicId)
    return softDeleted !== null && softDeleted.leaderEpoch === leaderEpoch ? recordsOf(softDeleted) : []
  })
  return takenStep(records)
}
