// The steps by which brokers change kept topics. Each can be repeated, also by two brokers at once.

import { MoldauError } from '../../../protocol/failure.ts'
import type { TimestampMs, Uuid } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import {
  detailsResource,
  KEPT_RESOURCE,
  type KeptTopic,
  keptTopicOf,
  keptTopics,
  OF_PURGED,
  OF_TOPICS,
  outcomeName,
  outcomeOf
} from '../../metadata/kept-topics.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { storeDeletions } from '../../metadata/store-deletions.ts'
import type { Decision, Rules } from '../decision.ts'
import { droppingRecords, keepingRefusal, keptRecord } from '../deletions/kept-entries.ts'
import { storeDeletionRecords } from '../deletions/store-deletions.ts'
import { decideReplacementStep, decideResume, type ReplacementStep, type Resume } from './replace.ts'
import { decideUndelete, type KeptOutcome, refusedStep, takenStep, type Undelete } from './undelete.ts'

/** A late step must not apply to a later deletion of the same topic. */
type Deletions = readonly Pick<KeptTopic, 'topicId' | 'leaderEpoch'>[]

export type KeptStep =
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

export function parseKeptStep(json: Buffer): KeptStep {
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
  const kept = keptTopics(image).filter(each => each.name === name)
  const stored = [...storeDeletions(image)].filter(([, each]) => each.name === name)
  const ids = new Set([...kept.map(each => each.topicId), ...stored.map(([topicId]) => topicId)])
  return [...ids].filter(topicId => !image.topicsById.has(topicId))
}

export function decideKeptStep(image: MetadataImage, step: KeptStep, rules: Rules): Decision<KeptOutcome> {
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
        const agreed: KeptTopic = { ...each, deletedMs: step.deletedMs, isTimeAgreed: true }
        return each.isTimeAgreed ? [] : [keptRecord(image, OF_TOPICS, each.topicId, JSON.stringify(agreed))]
      })
    case 'end-transaction':
      return forEach(image, step.topics, ({ topicId }) => {
        const resource = detailsResource(topicId)
        // The producer's later transactions have written to another topic of the same name.
        if (outcomeOf(image, topicId, step.producerId) !== null) return []
        if (image.configs(KEPT_RESOURCE, resource).size >= ENTRIES_MAX) return []
        return [keptRecord(image, resource, outcomeName(step.producerId), String(step.commits === true))]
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
): Decision<KeptOutcome> {
  if (topicIds.some(each => image.topicsById.has(each))) return refusedStep('it has just been undeleted')
  const purged = purgeableIds(image, name).filter(topicId => topicIds.includes(topicId))
  const records = purged.flatMap(topicId => [
    ...droppingRecords(image, topicId),
    ...storeDeletionRecords(image, { topicId, name }, { isPurged: true })
  ])
  if (keepingRefusal(image, rules.voters) === null) records.push(...purgeMarks(image, purged))
  return takenStep(records)
}

function purgeMarks(image: MetadataImage, topicIds: readonly Uuid[]): MetadataRecord[] {
  const known = image.configs(KEPT_RESOURCE, OF_PURGED)
  const added = topicIds.filter(each => !known.has(each)).slice(-PURGED_MAX)
  const forgotten = [...known.keys(), ...added].slice(0, -PURGED_MAX)
  return [
    ...forgotten.map(each => keptRecord(image, OF_PURGED, each, null)),
    ...added.map(each => keptRecord(image, OF_PURGED, each, 'true'))
  ]
}

function forEach(
  image: MetadataImage,
  topics: Deletions,
  recordsOf: (topic: KeptTopic) => MetadataRecord[]
): Decision<KeptOutcome> {
  const records = topics.flatMap(({ topicId, leaderEpoch }) => {
    const kept = keptTopicOf(image, topicId)
    return kept !== null && kept.leaderEpoch === leaderEpoch ? recordsOf(kept) : []
  })
  return takenStep(records)
}
