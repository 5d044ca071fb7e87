// Resets the committed offsets of a group, either to an offset or time, or by a number of records or a duration.

import { parseAge } from '../../broker/config/units.ts'
import { EARLIEST_LOCAL } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { listed } from '../../protocol/listing.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { type Action, Claim, changedSincePreview, lastRunOf } from './claims.ts'
import { partitionsOf, timesAt } from './group-positions.ts'
import { isProgressGroup } from './internal.ts'
import { type ChosenPartition, partitionsIn, type TopicChoice } from './partitions/choice.ts'
import { plural } from './quantities.ts'
import { countOf, keptJobs, type NotDue, stateKeeping } from './queue-seek.ts'
import type { Bounds, Place } from './ranges.ts'
import { unlessDenied } from './requests/denied.ts'
import { storeOffsets } from './requests/group-offsets.ts'
import type { GroupInfo } from './requests/group-types.ts'
import { groupInfo, type Position, positionsOf } from './requests/groups.ts'
import { boundsOf } from './requests/places.ts'
import { readSpans } from './requests/reader.ts'
import { hasErrorCode, type Remote } from './requests/remote.ts'
import { setShareOffsets } from './requests/share-offsets.ts'
import { deletionWarnings, spansOf } from './requests/spans.ts'
import { allPartitions, keyOf, offsetsAt, queriesAt, topicsOf } from './requests/topics.ts'
import { discardedEndOf, discardText, jobsText, unfinishedJobs } from './unfinished-jobs.ts'

/** A distance from the committed offset. */
export type Shift =
  { readonly kind: 'records'; readonly count: number } | { readonly kind: 'time'; readonly ms: number }

/** Where to move the group: either `to` or `by` is set. Without `topic`, all partitions of the group's topics
 *  are moved. */
export interface SeekTarget {
  readonly to?: Place | undefined
  readonly by?: Shift | undefined
  readonly topic?: readonly TopicChoice[] | undefined
  /** A queue discards its unfinished jobs before `to`, even those that a seek to a time would keep. */
  readonly discard?: boolean | undefined
  /** Called if `to` lies before the start or after the end of the logs, or after unfinished jobs of a queue. */
  readonly onWarnings?: (warnings: readonly string[]) => void
}

export interface Move extends TopicPartition {
  /** The committed offset; null if there is none. */
  readonly from: Offset | null
  readonly to: Offset
  /** The offsets that the group skips, or reads again if negative. Without a commit, they count from the first record. */
  readonly skipped: number
  /** What happens to the unfinished jobs before `to`. Set in all moves of a queue that has such jobs. */
  readonly earlierJobs?: 'kept' | 'discarded'
  /** With 'discarded': the jobs that stay all the same. */
  readonly notDue?: readonly NotDue[]
}

export interface SeekPlan {
  readonly info: GroupInfo
  readonly moves: readonly Move[]
  readonly lastRun: string | null
}

/** In ListOffsets, this timestamp stands for the record with the largest timestamp. */
const NEWEST = -3
const STORAGE_WAIT_MS = 30_000
const NAMED_MAX = 10
const PROGRESS_MOVES =
  'dead letters before its new offsets count as dismissed, and later ones are pending, even if they were redriven'
const NEEDS_NO_MEMBERS = 'a share group can only be moved while it has no members'

/** Parses a number of records or a duration. Throws ERR_USAGE with examples for any other text. */
export function parseShift(text: string): Shift {
  const [, sign = '', amount = ''] = /^([+-]?)(.+)$/.exec(text.trim().toLowerCase()) ?? []
  const factor = sign === '-' ? -1 : 1
  if (/^\d{1,15}$/.test(amount)) return { kind: 'records', count: factor * Number(amount) }
  const ms = parseAge(amount)
  if (ms !== null) return { kind: 'time', ms: factor * ms }
  throw new MoldauError(
    'ERR_USAGE',
    `'${text}' is not a valid shift; enter a number of records (-100, +100) or a duration (-2h, +30m)`
  )
}

function actionOf(group: string, { topic = [] }: SeekTarget): Action {
  return { text: `seek of group ${group}`, resource: group, isOfGroup: true, identity: ['seek', topic] }
}

export async function previewSeek(remote: Remote, info: GroupInfo, target: SeekTarget): Promise<SeekPlan> {
  const lastRun = await lastRunOf(remote, actionOf(info.group, target))
  return { info, lastRun, moves: await planSeek(remote, info, target) }
}

/** Moves the group to the offsets of the plan, or rejects if the plan is outdated. Returns what it has done. */
export async function executeSeek(remote: Remote, target: SeekTarget, plan: SeekPlan): Promise<SeekPlan> {
  const { group, state } = plan.info
  const claim = await Claim.take(remote, actionOf(group, target), plan.lastRun)
  try {
    const found = await groupInfo(remote, group)
    if (found.state === 'Dead' && state !== 'Dead') throw changedSincePreview(`group ${group} has been deleted`)
    const info = found.state === 'Dead' ? plan.info : found
    if (info.type === 'share' && info.members.length > 0) throw stillRuns(info, NEEDS_NO_MEMBERS)
    const positions = await chosenPositions(remote, info, target)
    const planned = movesTo(positions, previewedOffsets(plan, positions))
    const moves = await withEarlierJobs(remote, info, planned, { ...target, onWarnings: () => {} })
    if (moves[0]?.earlierJobs !== plan.moves[0]?.earlierJobs)
      throw changedSincePreview(`queue ${group} has other unfinished jobs`)
    await applySeek(remote, info, moves)
    return { ...plan, info, moves }
  } finally {
    await claim.end()
  }
}

/** The commits of running consumers advance all the time, so only those of other groups must be as they were. */
export function previewedOffsets({ info, moves }: SeekPlan, positions: readonly Current[]): Offset[] {
  const previewed = new Map(moves.map(each => [keyOf(each), each]))
  if (positions.length !== moves.length || positions.some(each => !previewed.has(keyOf(each))))
    throw changedSincePreview(`group ${info.group} has other partitions`)
  const wasRunning = info.type !== 'share' && info.state !== 'Empty' && info.state !== 'Dead'
  return positions.map(each => {
    const { from, to, skipped } = previewed.get(keyOf(each)) as Move
    if (to < each.start || to > each.end) throw changedSincePreview(`${nameOf(each)} has no offset ${to} any more`)
    if (each.committed === from) return to
    if (!wasRunning) throw changedSincePreview(`group ${info.group} has another offset in ${nameOf(each)}`)
    // The preview of a skip from 90 to 100 has promised no repetition, so a group that has reached 120 stays there.
    // Without a commit, its position was unknown: one that began at the end, 120, must still go back to 0.
    return skipped < 0 || from === null ? to : Math.max(to, each.committed ?? to)
  })
}

type Current = Bounds & { readonly committed: Offset | null }

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}:${partition}`

/** A partition without a commit belongs to the group too. */
async function ownPartitions(
  remote: Remote,
  info: GroupInfo,
  committed: readonly Position[]
): Promise<ChosenPartition[]> {
  const names = new Set(partitionsOf(info, committed).map(each => each.topic))
  const topics = (await topicsOf(remote, null)).filter(each => names.delete(each.name))
  // The others are deleted or hidden. Only the assignments of members show a hidden topic; its commits are hidden too.
  const others = names.size === 0 ? [] : (await remote.persist(() => remote.metadata([...names]))).topics
  const hidden = others.filter(each => each.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  if (hidden.length > 0) {
    const which = `topics on which this user lacks Read: ${listed(hidden, NAMED_MAX, each => `${each.name}`)}`
    throw new MoldauError('ERR_REQUEST_FAILED', `group ${info.group} also reads ${which}; name the topics to move`)
  }
  return allPartitions(topics)
}

/** Rejects unless all chosen partitions can be moved. A shift omits only empty ones without a commit. */
async function chosenPositions(remote: Remote, info: GroupInfo, { by, topic }: SeekTarget): Promise<Current[]> {
  const committed = await positionsOf(remote, info)
  const offsets = new Map(committed.map(each => [keyOf(each), each.offset]))
  const chosen = await (topic ? partitionsIn(remote, topic) : ownPartitions(remote, info, committed))
  const refusal = (why: string) => new MoldauError('ERR_REQUEST_FAILED', `group ${info.group} ${why}`)
  const leaderless = chosen.filter(each => each.leader < 0)
  if (leaderless.length > 0)
    throw refusal(`cannot be moved in partitions without a leader: ${listed(leaderless, NAMED_MAX, nameOf)}`)
  if (chosen.length === 0) throw refusal('has no committed offset to move; name a topic: --topic orders')
  const partitions = chosen.map(({ topic, partition }) => ({ topic, partition }))
  const all = (await boundsOf(remote, partitions)).map(each => ({
    ...each,
    committed: offsets.get(keyOf(each)) ?? null
  }))
  if (by === undefined) return all
  const shiftable = all.filter(each => each.committed !== null)
  if (shiftable.length === 0) throw refusal('has no committed offset to move; use --to instead of --by')
  const missing = all.filter(each => each.committed === null && each.start < each.end)
  if (missing.length === 0) return shiftable
  const hint = 'use --to instead of --by, or name the other partitions'
  throw refusal(`has no committed offset to move in ${listed(missing, NAMED_MAX, nameOf)}; ${hint}`)
}

function movesTo(positions: readonly Current[], targets: readonly Offset[]): Move[] {
  return positions.map(({ topic, partition, start, end, committed }, index) => {
    const to = targets[index] ?? end
    return { topic, partition, from: committed, to, skipped: to - (committed ?? start) }
  })
}

/** Computes the new offsets. Changes nothing. */
export async function planSeek(remote: Remote, info: GroupInfo, target: SeekTarget): Promise<readonly Move[]> {
  const { to, by } = target
  const bounds = await chosenPositions(remote, info, target)
  const partitions = bounds.map(({ topic, partition }) => ({ topic, partition }))
  const positions = bounds.map(each => ({ ...each, offset: each.committed ?? each.start }))
  const placed = by === undefined ? await spansOf(remote, partitions, { from: to as Place, exact: false }) : null
  const warnings = placed === null ? [] : [...deletionWarnings(placed.deleted), ...placed.warnings]
  if (isProgressGroup(info)) warnings.push(`group ${info.group} is internal: ${PROGRESS_MOVES}`)
  if (warnings.length > 0) target.onWarnings?.(warnings)
  const targets = placed?.spans.map(each => each.from) ?? (await shifted(remote, positions, by as Shift))
  return await withEarlierJobs(remote, info, movesTo(bounds, targets), target)
}

async function withEarlierJobs(
  remote: Remote,
  { group, type }: GroupInfo,
  moves: readonly Move[],
  { to, discard, onWarnings }: SeekTarget
): Promise<readonly Move[]> {
  if (type !== 'share') return moves
  const count = await unlessDenied(unfinishedJobs(remote, group, discardedEndOf(moves)), 0)
  if (count === 0) return moves
  const kept = to?.kind === 'time' && !discard ? await keptJobs(remote, group, moves) : new Map<string, NotDue[]>()
  const notDue = kept === 'all' ? count : countOf([...kept.values()].flat())
  if (kept === 'all' || notDue >= count) {
    onWarnings?.([`queue ${group} keeps ${jobsText(count)} from before that time; --discard skips them`])
    return moves.map(each => ({ ...each, earlierJobs: 'kept' }))
  }
  const rest = `it keeps ${plural(notDue, 'job that is', 'jobs that are')} not yet due; --discard skips those too`
  onWarnings?.([discardText(group, count - notDue), ...(notDue > 0 ? [rest] : [])])
  return moves.map(each => {
    const own = kept.get(keyOf(each))
    return { ...each, earlierJobs: 'discarded', ...(own && { notDue: own }) }
  })
}

/** For JSON output, in which `notDue` is a number of jobs. */
export function reportedMove({ notDue, ...move }: Move) {
  return { ...move, ...(notDue && { notDue: countOf(notDue) }) }
}

/** Returns the new offset of each partition. A duration is added to the time of the next record that the group would
 *  read. If the group has read everything, the duration is added to the time of the newest record. */
async function shifted(
  remote: Remote,
  positions: readonly (Bounds & { readonly offset: Offset })[],
  by: Shift
): Promise<readonly Offset[]> {
  const inside = ({ start, end }: Bounds, offset: Offset): Offset => Math.min(end, Math.max(start, offset))
  if (by.kind === 'records') return positions.map(each => inside(each, each.offset + by.count))
  const known = await timesAt(remote, positions, 'any')
  const times = await Promise.all(positions.map((each, index) => known[index] ?? timeInStore(remote, each)))
  const newest = await offsetsAt(remote, queriesAt(positions, NEWEST))
  const newestTimes = new Map(newest.map(each => [keyOf(each), each.timestamp]))
  const found = await offsetsAt(
    remote,
    positions.map(({ topic, partition }, index) => {
      const from = times[index] ?? newestTimes.get(keyOf({ topic, partition })) ?? 0
      return { topic, partition, timestamp: Math.max(0, from + by.ms) }
    })
  )
  const targets = new Map(found.map(each => [keyOf(each), each.offset]))
  return positions.map(each => {
    const target = targets.get(keyOf(each)) ?? -1
    return target < 0 ? each.end : inside(each, target)
  })
}

export async function applySeek(remote: Remote, info: GroupInfo, moves: readonly Move[]): Promise<void> {
  if (info.type !== 'share') return await commitMoves(remote, info, moves)
  try {
    await setShareOffsets(
      remote,
      info.group,
      moves.map(each => ({ ...each, ...stateKeeping(each.notDue ?? [], each.to) })),
      { isRewind: moves.some(each => each.earlierJobs === 'kept') }
    )
  } catch (error) {
    if (!hasErrorCode(error, ErrorCode.NON_EMPTY_GROUP)) throw error
    throw stillRuns(info, NEEDS_NO_MEMBERS)
  }
}

/** Commits the new offsets. moldau then removes all members of the group, so that they join again and continue at the
 *  new offsets. Apache Kafka refuses the request while the group has members. */
async function commitMoves(remote: Remote, info: GroupInfo, moves: readonly Move[]): Promise<void> {
  const offsets = moves.map(({ topic, partition, to }) => ({ topic, partition, offset: BigInt(to), metadata: '' }))
  try {
    await storeOffsets(remote, info.group, offsets, { removeMembers: true })
  } catch (error) {
    if (!hasErrorCode(error, ErrorCode.UNKNOWN_MEMBER_ID)) throw error
    throw stillRuns(info, 'only moldau brokers can move a group with running members')
  }
}

function stillRuns({ group, members }: GroupInfo, why: string): MoldauError {
  const running = members.length <= 1 ? 'a running member; stop it' : `${members.length} running members; stop them`
  return new MoldauError('ERR_REQUEST_FAILED', `group ${group} has ${running} first, since ${why}`)
}

/** `timesAt` does not wait for an object store that is slow or down, but a shift must begin at the right time. Null if
 *  the position is not in the store. */
async function timeInStore(remote: Remote, position: Bounds & { readonly offset: Offset }): Promise<number | null> {
  const { topic, partition, start, end } = position
  const from = Math.max(start, position.offset)
  if (from >= end) return null
  const [local] = await offsetsAt(remote, [{ topic, partition, timestamp: EARLIEST_LOCAL }]).catch(error => {
    if (hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) return []
    throw error
  })
  if (local === undefined || from >= local.offset) return null
  const options = { isolation: 'read_uncommitted', storageWaitMs: STORAGE_WAIT_MS } as const
  for await (const { records } of readSpans(remote, [{ topic, partition, from, to: end }], options)) {
    return records[0]?.timestamp ?? null
  }
  return null
}
