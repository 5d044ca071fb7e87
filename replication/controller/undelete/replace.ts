// The steps by which a staged topic replaces the topic that has its final name. One batch deletes that topic and renames
// the staged one, so the name never is free. Brokers apply a rename like a deletion and an undelete.
import { finalName, isStagedName } from '../../../protocol/calls/replacement.ts'
import { INTERNAL_TOPICS, ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import { UNDELETE_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { writingMirrorOf } from '../../metadata/mirror-state.ts'
import { NO_LEADER, recordFieldsOf, type Topic } from '../../metadata/partition.ts'
import { kafkaNodeRefusal } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { PAUSED_WRITES, type PauseKind, pausesOf, RUN_ID, stagingResource } from '../../metadata/replacements.ts'
import { type Decision, type Rules, recordFor } from '../decision.ts'
import {
  pieceRecords,
  protectionRefusal,
  type SoftDeletion,
  takeoverRecords
} from '../deletions/soft-deleted-entries.ts'
import { decideDeleteTopics, newNameRefusal } from '../topics/topics.ts'
import { refusedStep, takenStep, type UndeleteOutcome } from './undelete.ts'

interface OfRun {
  readonly stagedId: Uuid
  readonly runId: string
}

interface Replace extends OfRun {
  readonly kind: 'replace'
  readonly presentId: Uuid | null
  /** Of the pause during which the present topic was found to be copied completely. */
  readonly token: string
  readonly keeping: SoftDeletion | null
}

export type ReplacementStep =
  | ({ readonly kind: 'claim' | 'save'; readonly progress: string } & OfRun)
  | ({ readonly kind: 'pause'; readonly presentId: Uuid; readonly token: string } & OfRun)
  | Replace

export interface Resume {
  readonly kind: 'resume'
  readonly pause: PauseKind
  readonly topicId: Uuid
  readonly token: string
}

/** Why no topic can be put in the place of this one, or null. */
export function replacementRefusal(image: MetadataImage, name: string, voters: readonly BrokerId[]): string | null {
  const ofKafka = kafkaNodeRefusal(image, voters)
  if (ofKafka !== null) return ofKafka
  if (isStagedName(name)) return `${name} is the name of a staged topic`
  const present = image.topicsByName.get(name)
  if (present === undefined || INTERNAL_TOPICS.has(name)) return newNameRefusal(image, name)
  const mirror = writingMirrorOf(image, present.topicId)
  return mirror === null ? protectionRefusal(image, name) : `mirror ${mirror} writes to ${name}`
}

export function decideResume(image: MetadataImage, { pause, topicId, token }: Resume): Decision<UndeleteOutcome> {
  return takenStep(
    pausesOf(image, pause).get(topicId) === token ? [UNDELETE_STATE.record(image, pause, topicId, null)] : []
  )
}

export function decideReplacementStep(
  image: MetadataImage,
  step: ReplacementStep,
  rules: Rules
): Decision<UndeleteOutcome> {
  const staged = image.topicsById.get(step.stagedId)
  if (staged === undefined) return refusedStep('the staged topic was deleted')
  // A broker repeats a step whose answer was lost.
  if (!isStagedName(staged.name)) return step.kind === 'replace' ? takenStep([]) : refusedStep('it is replaced already')
  const resource = stagingResource(staged.topicId)
  if (step.kind !== 'claim' && UNDELETE_STATE.texts(image, resource).get(RUN_ID) !== step.runId)
    return refusedStep('another command has taken over the replacement')
  const name = finalName(staged.name)
  const refusal = replacementRefusal(image, name, rules.voters)
  if (refusal !== null) return refusedStep(refusal)
  if ('progress' in step)
    return takenStep([
      ...UNDELETE_STATE.removals(image, resource),
      UNDELETE_STATE.record(image, resource, RUN_ID, step.runId),
      ...pieceRecords(image, resource, step.progress)
    ])
  if ((image.topicsByName.get(name)?.topicId ?? null) !== step.presentId)
    return refusedStep(`${name} was created or deleted meanwhile`)
  if (step.kind === 'replace') return decideReplace(image, staged, step, rules)
  return takenStep([UNDELETE_STATE.record(image, PAUSED_WRITES, step.presentId, step.token)])
}

function decideReplace(image: MetadataImage, staged: Topic, step: Replace, rules: Rules): Decision<UndeleteOutcome> {
  const { presentId, token, keeping } = step
  if (staged.partitions.some(each => each.leader === NO_LEADER))
    return refusedStep(`a partition of ${staged.name} has no leader`)
  if (presentId === null) return takenStep(renamingRecords(image, staged))
  if (pausesOf(image, PAUSED_WRITES).get(presentId) !== token) return refusedStep('the pause of the writes has expired')
  const asReplaced = keeping && { ...keeping, isReplaced: true }
  const deletion = decideDeleteTopics(image, [{ name: null, topicId: presentId }], rules, undefined, asReplaced)
  const failure = deletion.response.find(each => each.errorCode !== ErrorCode.NONE)
  if (failure !== undefined) return refusedStep(failure.errorMessage ?? errorMessage(failure.errorCode))
  return takenStep([
    ...deletion.records,
    UNDELETE_STATE.record(image, PAUSED_WRITES, presentId, null),
    ...renamingRecords(image, staged)
  ])
}

function renamingRecords(image: MetadataImage, staged: Topic): MetadataRecord[] {
  const { topicId, partitions } = staged
  const name = finalName(staged.name)
  // Clients ignore a leader whose epoch is below one that they know for the name.
  const known = [...partitions, ...(image.topicsByName.get(name)?.partitions ?? [])]
  const leaderEpoch = known.reduce((max, each) => Math.max(max, each.leaderEpoch), 0) + 1
  const make = recordFor(image)
  const resource = { resourceType: ResourceType.TOPIC, resourceName: name }
  const settings = [...image.configs(ResourceType.TOPIC, staged.name)]
  return [
    ...UNDELETE_STATE.removals(image, stagingResource(topicId)),
    ...takeoverRecords(image, { topicId, name }, leaderEpoch),
    make('RemoveTopicRecord', { topicId }),
    make('TopicRecord', { name, topicId }),
    ...settings.map(([key, value]) => make('ConfigRecord', { ...resource, name: key, value })),
    ...partitions.map((each, index) => {
      const renamed = { ...each, leaderEpoch, partitionEpoch: each.partitionEpoch + 1 }
      return make('PartitionRecord', recordFieldsOf(topicId, index, renamed))
    })
  ]
}
