// Answers the requests of a tool that replaces a topic (protocol/calls/replacement.ts). The caller's permissions on both names
// have been checked.

import { parseObject } from '../../../protocol/calls/json.ts'
import {
  isStagedName,
  type PartitionRange,
  type ReplacementAnswers,
  type ReplacementDetails,
  type ReplacementFacts,
  stagedName,
  type TopicIdentity
} from '../../../protocol/calls/replacement.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { SoftDeletion } from '../../../replication/controller/deletions/soft-deleted-entries.ts'
import { replacementRefusal } from '../../../replication/controller/undelete/replace.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import { PAUSED_READS, PAUSED_WRITES, pausesOf, stagingResource } from '../../../replication/metadata/replacements.ts'
import {
  aclsOfTopic,
  isSoftDeleted,
  joinedPieces,
  SOFT_DELETED_PARTITIONS_MAX
} from '../../../replication/metadata/soft-deleted-topics.ts'
import { pause } from '../../../storage/files/pause.ts'
import { markFinished } from './group-positions.ts'
import { newReader, type ReaderCheck, readerText } from './new-readers.ts'
import { catchUp, takeStep, type UndeleteParts, type UndeleteRequest } from './parts.ts'
import { allFacts, haveMembersRejoined } from './survey.ts'

/** Time for the last writes to be committed. A transaction that needs a further partition cannot end during the pause. */
const STABLE_WITHIN_MS = 500
const POLL_MS = 20
const RUN_ID = /^[\w-]{1,64}$/
const PROGRESS_LENGTH_MAX = 2_000_000

type Run = ReplacementDetails & { readonly stagedId: Uuid }

export async function inspect(
  o: UndeleteParts,
  name: string,
  check: ReaderCheck
): Promise<ReplacementAnswers['inspect']> {
  await catchUp(o)
  const { image } = o.metadata
  const refusal = refusalOf(o, name) ?? (check ? exposureOf(o, name, check.maySeeAcls) : null)
  if (refusal !== null) throw new MoldauError('ERR_REQUEST_FAILED', `it cannot be replaced: ${refusal}`)
  const staged = image.topicsByName.get(stagedName(name))
  return {
    present: identityOf(image.topicsByName.get(name)),
    staged: identityOf(staged),
    progress: (staged && joinedPieces(image, stagingResource(staged.topicId))) || null
  }
}

function identityOf(topic: Topic | undefined): TopicIdentity | null {
  return topic ? { topicId: topic.topicId, partitionCount: topic.partitions.length } : null
}

function refusalOf({ metadata: { image }, config }: UndeleteParts, name: string): string | null {
  if (name === config.get('moldau.schema.registry.topic')) return 'two histories of schemas cannot be joined'
  if (image.topicsByName.has(name) && !config.get('delete.topic.enable')) return 'delete.topic.enable is false'
  return replacementRefusal(image, name, []) ?? topicNameRefusal(stagedName(name))
}

function exposureOf({ metadata: { image }, config }: UndeleteParts, name: string, maySeeAcls: boolean): string | null {
  const guarded = (each: string) => ({ name: each, acls: aclsOfTopic(image, each) })
  const allowsIfNoAcl = config.get('allow.everyone.if.no.acl.found')
  const reader = newReader(guarded(name), guarded(stagedName(name)), config.get('super.users'), allowsIfNoAcl)
  if (reader === null) return null
  return `the ACLs of the temporary name ${stagedName(name)} admit readers who cannot read ${name} (${readerText(reader, maySeeAcls)}); restrict them, for example with an ACL that denies Read on the temporary name`
}

export async function saveProgress(o: UndeleteParts, kind: 'claim' | 'save', request: UndeleteRequest): Promise<null> {
  const { stagedId, runId, progress = '' } = await runOf(o, request)
  await takeStep(o, { kind, stagedId, runId, progress })
  return null
}

export async function pauseWrites(o: UndeleteParts, request: UndeleteRequest): Promise<ReplacementAnswers['pause']> {
  const { stagedId, runId, presentId = null } = await runOf(o, request)
  if (presentId === null) return []
  const token = o.random.uuid()
  await takeStep(o, { kind: 'pause', stagedId, runId, presentId, token })
  const endMs = o.clock.monotonicMs() + STABLE_WITHIN_MS
  do {
    const ends = stableEnds(o, presentId, await allFacts(o, presentId))
    if (ends !== null) return ends
    await pause(o.clock, POLL_MS)
  } while (o.clock.monotonicMs() < endMs)
  await takeStep(o, { kind: 'resume', pause: PAUSED_WRITES, topicId: presentId, token })
  return null
}

/** The tool's pause may have expired. So the ends are compared in a new pause, which the controller requires to last. */
export async function replace(
  o: UndeleteParts,
  request: UndeleteRequest,
  keeping: SoftDeletion | null
): Promise<ReplacementAnswers['replace']> {
  const { stagedId, runId, presentId = null, ends } = await runOf(o, request)
  const answer = (obstacle: string | null) => ({
    obstacle,
    isPresentKept: isSoftDeleted(o.metadata.image, presentId ?? '')
  })
  // A client repeats a request whose answer was lost.
  if (o.metadata.image.topicsById.get(stagedId)?.name === request.name) return answer(null)
  const token = o.random.uuid()
  if (presentId !== null) await takeStep(o, { kind: 'pause', stagedId, runId, presentId, token })
  try {
    const facts = await allFacts(o, presentId ?? stagedId)
    // A broker deletes a log that it has no space to rename.
    if (facts.some(each => each.isDiskLow))
      throw new MoldauError('ERR_REQUEST_FAILED', 'a broker has too little free disk space')
    if (presentId !== null && JSON.stringify(stableEnds(o, presentId, facts)) !== JSON.stringify(ends ?? []))
      throw new MoldauError('ERR_REQUEST_FAILED', 'not all of its records are copied')
    await takeStep(o, { kind: 'replace', stagedId, runId, presentId, token, keeping })
  } catch (error) {
    if (!isFailure(error, 'ERR_REQUEST_FAILED')) throw error
    if (presentId !== null) await takeStep(o, { kind: 'resume', pause: PAUSED_WRITES, topicId: presentId, token })
    return answer(error.message)
  }
  await o.partitions.settled()
  return answer(null)
}

export async function holdReads(o: UndeleteParts, request: UndeleteRequest): Promise<ReplacementAnswers['hold']> {
  const { stagedId, ranges = [] } = await runOf(o, request)
  const { image } = o.metadata
  const isRead = image.topicsById.get(stagedId)?.name === request.name && !pausesOf(image, PAUSED_READS).has(stagedId)
  return { isSettled: haveMembersRejoined(o, await allFacts(o, stagedId, ranges)) && isRead }
}

export async function finishJobs(
  o: UndeleteParts,
  request: UndeleteRequest,
  mayRead: (group: string) => boolean
): Promise<null> {
  const { stagedId, groupId = '', ranges = [] } = await runOf(o, request)
  if (!mayRead(groupId)) throw new MoldauError('ERR_REQUEST_FAILED', `this user needs READ on the group ${groupId}`)
  if (o.metadata.image.topicsById.get(stagedId)?.name === request.name)
    throw new MoldauError('ERR_REQUEST_FAILED', 'it is replaced already')
  await Promise.all(ranges.map(range => markFinished(o, groupId, stagedId, range)))
  return null
}

/** Null unless every partition has one. During an election, two brokers may report the same partition. */
function stableEnds({ metadata }: UndeleteParts, topicId: Uuid, facts: readonly ReplacementFacts[]): Offset[] | null {
  const ends = metadata.image.topicsById.get(topicId)?.partitions.map(() => -1)
  if (ends === undefined) return null
  for (const [partition, end] of facts.flatMap(each => each.stableEnds))
    ends[partition] = Math.max(ends[partition] ?? -1, end)
  return ends.includes(-1) ? null : ends
}

/** The permissions were checked for the name, so the id must belong to it. */
async function runOf(o: UndeleteParts, { name, topicId, details }: UndeleteRequest): Promise<Run> {
  const run = parseDetails(details)
  if (!o.metadata.image.topicsById.has(topicId ?? '')) await catchUp(o)
  const staged = o.metadata.image.topicsById.get(topicId ?? '')
  if (staged === undefined || ![stagedName(name), name].includes(staged.name))
    throw new MoldauError('ERR_UNKNOWN_NAME', `the staged topic ${stagedName(name)} was deleted`)
  const refusal = refusalOf(o, name)
  if (refusal !== null && (staged.name !== name || isStagedName(name)))
    throw new MoldauError('ERR_REQUEST_FAILED', refusal)
  return { ...run, stagedId: staged.topicId }
}

function parseDetails(json: Buffer): ReplacementDetails {
  const details: ReplacementDetails = parseObject(json, 'the details of the request are not JSON')
  const { runId, progress = '', groupId = '', ranges = [] } = details
  const isProgress = typeof progress === 'string' && progress.length <= PROGRESS_LENGTH_MAX && !/[^ -~]/.test(progress)
  const areRanges = Array.isArray(ranges) && ranges.length <= SOFT_DELETED_PARTITIONS_MAX && ranges.every(isRange)
  if (typeof runId === 'string' && RUN_ID.test(runId) && isProgress && typeof groupId === 'string' && areRanges)
    return details
  throw new MoldauError('ERR_MALFORMED', 'the details of the request are invalid')
}

function isRange(range: PartitionRange | null): boolean {
  return [range?.partition, range?.from, range?.to].every(Number.isSafeInteger)
}
