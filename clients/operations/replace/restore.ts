// Restores a topic from the backup in the place of the topic that has its name.

import { stagedName, type TopicIdentity } from '../../../protocol/calls/replacement.ts'
import type { TopicRestoreOptions, TopicRestoreReport } from '../../../protocol/calls/store.ts'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { Offset, TimestampMs, TopicPartition, Uuid } from '../../../protocol/types.ts'
import { FETCH_BY_NAME } from '../../cluster/fetch/broker-loop.ts'
import { deletedTopics } from '../deleted-topics.ts'
import type { Bounds, Place } from '../ranges.ts'
import { offsetsOf } from '../requests/places.ts'
import { type Remote, ResponseError } from '../requests/remote.ts'
import { leaderOf, topicsOf } from '../requests/topics.ts'
import { demandsOf, judgeSpace, type SpaceVerdict, surveySpace } from '../store/disk-demand.ts'
import { storeJob, type Watch } from '../store/jobs.ts'
import { setAllOffsets } from '../store/restore.ts'
import type { Effect, Recovered } from './effects.ts'
import { forecast } from './forecast.ts'
import { boundsOfAll, type Replaced, replaceTopic } from './replace.ts'
import { type CopyRange, Requests } from './requests.ts'

const MARKER_BYTES_MAX = 1024 * 1024
const STORE_WAIT_MS = 5000

export interface ReplacingOptions extends TopicRestoreOptions {
  /** See `Recovery.command`. */
  readonly command: string
  /** The records of the present topic before this place are not appended. */
  readonly dropsUntil: Place | null
  readonly keepsOrder?: boolean | undefined
}

interface Origin {
  readonly originalId: Uuid
  readonly cutMs?: TimestampMs
  /** Where the partitions end in the snapshot. */
  readonly ends: readonly Offset[]
  /** `dropsUntil` in the topic that had the name when the command began. */
  readonly kept: { readonly topicId: Uuid; readonly from: readonly Offset[] } | null
}

/** The numbers count offsets after the snapshot. */
export interface ReplacementPreview {
  readonly appends: number
  readonly drops: number
  readonly space: SpaceVerdict
  readonly effects: readonly Effect[]
}

/** Dropped records must not come back from later snapshots. */
export function stagingOf({
  topic,
  as,
  atMs,
  acceptsLosses,
  keepsExpired,
  dropsUntil
}: ReplacingOptions): TopicRestoreOptions {
  const takesLater = dropsUntil === null ? 'records' : 'offsets'
  return { topic, as: stagedName(as), atMs, acceptsLosses, keepsExpired, takesLater }
}

/** As it is if no topic has the name. */
export function recoveredIn(report: TopicRestoreReport): Recovered {
  const { gaps, undecided, settings, wasCompacted } = report
  const { partitions } = report.topic
  const rangesUpTo = (end: 'endOffset' | 'expiredOffset') =>
    partitions.map(each => ({ partition: each.partition, from: each.startOffset, to: each[end] }))
  const ranges = { partitions: rangesUpTo('endOffset'), expired: rangesUpTo('expiredOffset'), gaps, undecided }
  return { source: 'snapshot', isOfPresent: false, keptFrom: [], settings, wasCompacted, ...ranges }
}

export async function previewReplacement(
  remote: Remote,
  options: ReplacingOptions,
  report: TopicRestoreReport
): Promise<ReplacementPreview> {
  const { originalId, topic, groups, cutMs: sinceMs } = report
  const { present } = await new Requests(remote, { name: options.as }).inspect()
  const bounds = await boundsOfAll(remote, options.as, present?.partitionCount ?? 0)
  if (present?.topicId !== originalId && options.dropsUntil === null) await refuseRepetition(remote, report, bounds)
  const kept = await keptPart(remote, options)
  const survey = await surveySpace(remote)
  const sizes = survey.sizesOf(options.as)
  const demands = demandsOf(topic, survey)
  const preview = { appends: 0, drops: 0 }
  for (const { partition, start, end } of bounds) {
    const restoredEnd = present?.topicId === originalId ? (topic.partitions[partition]?.endOffset ?? 0) : 0
    const first = Math.max(start, restoredEnd)
    const from = Math.max(first, kept?.from[partition] ?? 0)
    preview.drops += from - first
    preview.appends += Math.max(0, end - from)
    if (end <= from) continue
    const bytes = Math.ceil(((sizes.get(partition) ?? 0) * (end - from)) / (end - start))
    demands.push({ bytes, replicas: topic.replicationFactor })
  }
  const recovered = {
    ...recoveredIn(report),
    isOfPresent: present?.topicId === originalId,
    keptFrom: kept?.from ?? []
  }
  const effects = await forecast(remote, { ...options, name: options.as, recovered, groups, sinceMs, bounds })
  return { ...preview, effects, space: judgeSpace(survey.disks, demands) }
}

/** A command that is repeated after its rename would append the restored records to themselves. */
async function refuseRepetition(
  remote: Remote,
  { originalId, topic }: TopicRestoreReport,
  bounds: readonly Bounds[]
): Promise<void> {
  const original = (await deletedTopics(remote)).find(each => each.topicId === originalId)
  const overlaps = bounds.some(
    ({ partition, start, end }) => start < Math.min(end, topic.partitions[partition]?.endOffset ?? 0)
  )
  if (!original?.isReplaced || original.name !== bounds[0]?.topic || !overlaps) return
  const advice = 'to restore it again, leave out what the topic has with --drop-until, or choose a later --at'
  throw new MoldauError('ERR_REQUEST_FAILED', `topic ${original.name} has been replaced since that snapshot; ${advice}`)
}

export async function restoreInPlace(outer: Remote, options: ReplacingOptions, watch: Watch = {}): Promise<Replaced> {
  const { command, as: name, keepsOrder } = options
  const stage = async (remote: Remote): Promise<Origin> => {
    const kept = await keptPart(remote, options)
    const request = { action: 'one-topic', ...stagingOf(options) } as const
    const { originalId, cutMs, topic, groups } = await storeJob(remote, request, watch)
    await setAllOffsets(remote, groups)
    return { originalId, cutMs, ends: topic.partitions.map(each => each.endOffset), kept }
  }
  const rangeOf = (remote: Remote, origin: Origin, present: TopicIdentity, bases: readonly Offset[]) =>
    rangeAfterSnapshot(remote, name, origin, present, bases)
  return await replaceTopic(outer, { name, command, keepsOrder, stage, rangeOf }, watch)
}

async function keptPart(remote: Remote, { as: name, dropsUntil }: ReplacingOptions): Promise<Origin['kept']> {
  if (dropsUntil === null) return null
  const { present } = await new Requests(remote, { name }).inspect()
  if (present === null) return null
  const bounds = await boundsOfAll(remote, name, present.partitionCount)
  return { topicId: present.topicId, from: await offsetsOf(remote, dropsUntil, bounds) }
}

async function rangeAfterSnapshot(
  remote: Remote,
  name: string,
  { originalId, cutMs = 0, ends, kept }: Origin,
  present: TopicIdentity,
  bases: readonly Offset[]
): Promise<Pick<CopyRange, 'from' | 'sharedEnds' | 'trim'>> {
  const staged = stagedName(name)
  const keptFrom = kept?.topicId === present.topicId ? kept.from : []
  if (present.topicId !== originalId) return { from: keptFrom, sharedEnds: null }
  // The staged topic ends earlier if objects are lost, and later by the markers that abort open transactions.
  const sharedEnds = bases.map((base, partition) => Math.min(base, ends[partition] ?? 0))
  const from: Offset[] = []
  for (let partition = 0; partition < present.partitionCount; partition++) {
    const end = sharedEnds[partition] ?? 0
    const hasMarkers = end < (bases[partition] ?? 0)
    const first = hasMarkers ? await remote.persist(() => firstAborted(remote, { topic: staged, partition }, end)) : end
    from.push(Math.max(first, keptFrom[partition] ?? 0))
  }
  const starts = (await boundsOfAll(remote, name, present.partitionCount)).map(each => each.start)
  return { from, sharedEnds, trim: { starts, sinceMs: cutMs } }
}

/** Where the first of the transactions begins whose markers follow `end`. The present topic may have committed them. */
async function firstAborted(remote: Remote, { topic, partition }: TopicPartition, end: Offset): Promise<Offset> {
  const [info] = await topicsOf(remote, [topic])
  const leader = leaderOf(new Map([[topic, info!]]), { topic, partition })
  const topics = [{ topic, partitions: [{ partition, fetchOffset: end, partitionMaxBytes: MARKER_BYTES_MAX }] }]
  const request = { maxWaitMs: STORE_WAIT_MS, minBytes: 1, isolationLevel: READ_COMMITTED, topics }
  const response = await remote.to(leader, fetch, request, { upTo: FETCH_BY_NAME })
  const fetched = response.responses[0]?.partitions[0]
  if (!fetched?.records?.length)
    throw new ResponseError(fetched?.errorCode || ErrorCode.REQUEST_TIMED_OUT, `topic ${topic}, partition ${partition}`)
  return Math.min(end, ...(fetched.abortedTransactions ?? []).map(each => each.firstOffset))
}
