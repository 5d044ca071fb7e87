// Lists, undeletes and purges soft-deleted topics. The caller's permissions on the names have been checked.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import type { PartitionRange } from '../../../protocol/calls/replacement.ts'
import { finalName, isStagedName } from '../../../protocol/calls/replacement.ts'
import { lastOfNameNote, type UndeleteAnswers } from '../../../protocol/calls/undelete.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { purgeableIds } from '../../../replication/controller/undelete/steps.ts'
import { decideUndelete } from '../../../replication/controller/undelete/undelete.ts'
import { kafkaNodeRefusal } from '../../../replication/metadata/programs.ts'
import {
  aclsOfTopic,
  isSoftDeleted,
  type SoftDeletedTopic,
  softDeletedDetailsOf,
  softDeletedTopics
} from '../../../replication/metadata/soft-deleted-topics.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Authorizer } from '../../security/acls/authorizer.ts'
import { ownPositions } from './group-positions.ts'
import { newReader, type ReaderCheck, readerText } from './new-readers.ts'
import { catchUp, takeStep, type UndeleteParts, type UndeleteRequest } from './parts.ts'
import { finishJobs, holdReads, inspect, pauseWrites, replace, saveProgress } from './replacement.ts'
import type { SoftDeletedTopics } from './soft-deleted-topics.ts'
import { allCopies, allPositions, allSizes, areOfAllBrokers, ownCopies, ownFacts, ownSizes } from './survey.ts'

export function carryOut(
  topics: SoftDeletedTopics,
  request: UndeleteRequest,
  context: RequestContext,
  authorizer: Authorizer
): Promise<UndeleteAnswers[keyof UndeleteAnswers]> {
  const o = topics.parts
  const maySeeAcls = authorizer.wouldAllow(context, 'DESCRIBE', 'CLUSTER', CLUSTER_NAME)
  const check = authorizer.isEnabled && !request.allowsNewReaders ? { maySeeAcls } : null
  switch (request.action) {
    case 'list':
      return list(o, name => authorizer.wouldAllow(context, 'DESCRIBE', 'TOPIC', name))
    case 'undelete':
      return undelete(o, request, check)
    case 'preview':
      return preview(o, request, check, group => authorizer.wouldAllow(context, 'DESCRIBE', 'GROUP', group))
    case 'positions':
      return ownPositions(o, request.topicId ?? '')
    case 'purge':
      return purge(o, request)
    case 'sizes':
      return ownSizes(o)
    case 'copies':
      return ownCopies(o, request.topicId ?? '', request.metadataEnd, request.acceptsLoss)
    case 'inspect':
      return inspect(o, request.name, check)
    case 'claim':
    case 'save':
      return saveProgress(o, request.action, request)
    case 'pause':
      return pauseWrites(o, request)
    case 'replace':
      return replace(o, request, topics.softDeletionFor(context))
    case 'hold':
      return holdReads(o, request)
    case 'finish':
      return finishJobs(o, request, group => authorizer.wouldAllow(context, 'READ', 'GROUP', group))
    case 'facts':
      return ownFacts(o, request.topicId ?? '', request.metadataEnd, request.details)
    default:
      request.action satisfies never
      throw new MoldauError('ERR_USAGE', 'this broker does not know the action')
  }
}

async function list(o: UndeleteParts, isVisible: (name: string) => boolean): Promise<UndeleteAnswers['list']> {
  const visible = softDeletedTopics(o.metadata.image).filter(each => isVisible(each.name))
  const sizes = visible.length === 0 ? [] : await allSizes(o)
  return visible.reverse().map(({ name, topicId, partitionCount, deletedMs, deletedBy, isReplaced }) => ({
    name,
    topicId,
    partitions: partitionCount,
    bytes: sizes.reduce((sum, each) => sum + (each[topicId] ?? 0), 0),
    deletedMs,
    expiresMs: deletedMs + o.config.get('moldau.deleted.topics.retention.ms'),
    deletedBy,
    ...(isReplaced && { isReplaced })
  }))
}

async function undelete(
  o: UndeleteParts,
  request: UndeleteRequest,
  check: ReaderCheck
): Promise<UndeleteAnswers['undelete']> {
  await catchUp(o)
  const name = request.newName ?? request.name
  // A client repeats a request whose answer was lost.
  if (o.metadata.image.topicsByName.get(name)?.topicId === request.topicId)
    return { name, topicId: request.topicId, notes: [] }
  const { softDeleted, notes } = chosenTopic(o, request, check)
  const { topicId, leaderEpoch } = softDeleted
  const { acceptsLoss, keepsExpired } = request
  const reports = await allCopies(o, topicId, acceptsLoss)
  const step = { topicId, leaderEpoch, name, acceptsLoss, keepsExpired, reports }
  const ofPartitions = await takeStep(o, { kind: 'undelete', ...step })
  await o.partitions.settled()
  return { name, topicId, notes: [...ofPartitions, ...notes] }
}

async function preview(
  o: UndeleteParts,
  request: UndeleteRequest,
  check: ReaderCheck,
  isVisible: (group: string) => boolean
): Promise<UndeleteAnswers['preview']> {
  await catchUp(o)
  const { softDeleted, notes } = chosenTopic(o, request, check)
  const { topicId } = softDeleted
  const [reports, positions] = await Promise.all([allCopies(o, topicId, false), allPositions(o, topicId)])
  const { image } = o.metadata
  const { acceptsLoss, keepsExpired } = request
  const step = { ...softDeleted, name: request.newName ?? request.name, acceptsLoss, keepsExpired, reports }
  const { response } = decideUndelete(image, step, { voters: [] })
  if (response.refusal !== null || !isSoftDeleted(image, topicId))
    throw new MoldauError('ERR_REQUEST_FAILED', response.refusal ?? 'it has just been undeleted')
  if (!areOfAllBrokers(o, positions)) notes.push('a broker has not reported its groups, so they are not considered')
  const ends = new Array<number>(softDeleted.partitionCount).fill(0)
  const expired = new Map<number, PartitionRange>()
  for (const { partition, endOffset, expired: range } of reports.flatMap(each => each.copies)) {
    ends[partition] = Math.max(ends[partition] ?? 0, endOffset)
    if (range && !keepsExpired && range.to > (expired.get(partition)?.to ?? 0))
      expired.set(partition, { partition, ...range })
  }
  const own = Object.fromEntries(softDeletedDetailsOf(image, topicId).settings)
  return {
    ends,
    expired: [...expired.values()].sort((a, b) => a.partition - b.partition),
    settings: { 'cleanup.policy': own['cleanup.policy'] ?? o.config.textOf('log.cleanup.policy') ?? '' },
    groups: positions.flat().filter(each => isVisible(each.groupId)),
    notes: [...response.notes, ...notes]
  }
}

function chosenTopic(
  o: UndeleteParts,
  request: UndeleteRequest,
  check: ReaderCheck
): { softDeleted: SoftDeletedTopic; notes: string[] } {
  const name = request.newName ?? request.name
  const named = softDeletedTopics(o.metadata.image).filter(each => each.name === request.name)
  const softDeleted = named.findLast(each => request.topicId === null || each.topicId === request.topicId)
  if (softDeleted === undefined) {
    const advice = kafkaNodeRefusal(o.metadata.image, []) ?? "see 'moldau topic list --deleted'"
    throw new MoldauError('ERR_UNKNOWN_NAME', `there is no such soft-deleted topic; ${advice}`)
  }
  if (check) checkReaders(o, softDeleted, name, check.maySeeAcls)
  if (check && isStagedName(name)) checkReaders(o, softDeleted, finalName(name), check.maySeeAcls)
  return { softDeleted, notes: request.topicId === null && named.length > 1 ? [lastOfNameNote(named.length)] : [] }
}

function checkReaders(
  { metadata: { image }, config }: UndeleteParts,
  softDeleted: SoftDeletedTopic,
  name: string,
  maySeeAcls: boolean
): void {
  const before = { name: softDeleted.name, acls: softDeletedDetailsOf(image, softDeleted.topicId).acls }
  const after = { name, acls: aclsOfTopic(image, name) }
  const reader = newReader(before, after, config.get('super.users'), config.get('allow.everyone.if.no.acl.found'))
  if (reader === null) return
  throw new MoldauError(
    'ERR_REQUEST_FAILED',
    `the ACLs of the name ${name} admit readers who could not read the topic when it was deleted (${readerText(reader, maySeeAcls)}); choose another name with --as, or add --allow-new-readers`
  )
}

async function purge(o: UndeleteParts, { name, topicId }: UndeleteRequest): Promise<UndeleteAnswers['purge']> {
  await catchUp(o)
  const topicIds = purgeableIds(o.metadata.image, name).filter(each => topicId === null || each === topicId)
  if (topicIds.length === 0) return { count: 0 }
  await takeStep(o, { kind: 'purge', name, topicIds })
  await o.partitions.softDeletedLogsClosed()
  return { count: topicIds.length }
}
