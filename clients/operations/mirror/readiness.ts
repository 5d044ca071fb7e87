// Decides from surveys whether a mirror can be promoted without a loss, and says what a promotion at once may lose.
import { someOf } from '../../../protocol/calls/mirror.ts'
import { ageText, plural, sum } from '../quantities.ts'
import { commandText } from '../shell-command.ts'
import { highest, type MirrorStatus, partitionsOf, reportsOf, type Survey } from './status.ts'
import { troublesOf, troubleText } from './troubles.ts'

export interface Observation {
  readonly survey: Survey
  readonly status: MirrorStatus
  /** Before the first request, and after the last answer. */
  readonly beganMs: number
  readonly endedMs: number
}

/** What the source had in an observation. */
interface Positions {
  /** The end offsets of each topic. */
  readonly topics: ReadonlyMap<string, string>
  readonly groups: string
}

/** The first complete observation since the source has last changed. */
export interface Quiet extends Positions {
  readonly sinceMs: number
}

export type Verdict =
  | { readonly kind: 'ready' }
  | { readonly kind: 'refusal'; readonly reasons: readonly string[] }
  /** `cause` stays the same while only the figures in `reason` change. */
  | { readonly kind: 'wait'; readonly cause: string; readonly reason: string; readonly quiet: Quiet | null }

/** A coordinator acknowledges a commit before it writes the markers, so a transaction that looks open may be committed. */
const OPEN_TRANSACTION_FACTOR = 5

/** `quiet` is that of the last verdict. */
export function judge(observation: Observation, quiet: Quiet | null, quietForMs: number): Verdict {
  const reasons = refusalsOf(observation.status)
  if (reasons.length > 0) return { kind: 'refusal', reasons }
  const lacking = unknownIn(observation) ?? missingIn(observation.status)
  if (lacking !== null) return { kind: 'wait', ...lacking, quiet }
  const positions = positionsIn(observation)
  const change = quiet && changeBetween(quiet, positions, observation.status)
  const hasOpen = partitionsOf(observation.status).some(each => each.openTransactions > 0)
  const neededMs = hasOpen ? OPEN_TRANSACTION_FACTOR * quietForMs : quietForMs
  const waiting = {
    cause: 'quiet',
    reason: `everything has arrived; the source must stay quiet for ${spanText(neededMs)}${hasOpen ? ', since transactions are open' : ''}`
  }
  if (quiet === null || change !== null)
    return { kind: 'wait', ...(change ?? waiting), quiet: { ...positions, sinceMs: observation.endedMs } }
  // What a broker has heard before the quiet time was over proves nothing about its end.
  const heardMs = observation.beganMs - oldestNewsMs(observation.status)
  return heardMs - quiet.sinceMs >= neededMs ? { kind: 'ready' } : { kind: 'wait', ...waiting, quiet }
}

interface Wait {
  readonly cause: string
  readonly reason: string
}

function refusalsOf(status: MirrorStatus): string[] {
  const { name, settings } = status.mirror
  const isFinal = partitionsOf(status).some(each => each.state === 'stopped' && !each.stop?.isAccepted)
  const stopped = isFinal ? troublesOf(status).filter(each => each.state === 'stopped') : []
  return [
    ...(settings.isPaused ? [`it is paused; '${commandText(['mirror', 'resume'], [name])}' resumes it`] : []),
    ...stopped.map(each => `stopped: ${troubleText(each)}; ${each.remedy}`),
    ...status.obstacles
  ]
}

function unknownIn({ survey, status }: Observation): Wait | null {
  const because = (reason: string): Wait => ({ cause: reason, reason })
  if (status.failures[0] !== undefined) return because(status.failures[0])
  const reports = reportsOf(survey, status.mirror.name)
  const views = reports.map(({ mirror, topics }) =>
    JSON.stringify([mirror.settings, topics.map(each => `${each.name}/${each.partitionCount}`).sort()])
  )
  if (reports.length < survey.answers.length || new Set(views).size > 1)
    return because('the brokers do not agree on the topics yet')
  if (reports.filter(each => each.topicRound !== null).length !== 1 || status.topicsAgeMs === null)
    return because("the source's topics have not been listed yet")
  if (reports.some(each => each.groupRound === null) || status.groups.ageMs === null)
    return because("the offsets of the source's groups have not been read yet")
  const trouble = troublesOf(status).find(each => each.state !== 'deleted')
  if (trouble !== undefined) return because(troubleText(trouble))
  const unheard = partitionsOf(status).filter(
    each => each.state !== 'deleted' && (each.state !== 'copying' || each.sourceEndOffset < each.endOffset)
  )
  if (unheard.length === 0) return null
  return because(
    `the source's end is not known yet for ${someOf(unheard.map(each => `${each.topic}-${each.partition}`))}`
  )
}

/** A group that is behind is not waited for: it may have committed an offset beyond the source's end. */
function missingIn({ topics, lagRecords }: MirrorStatus): Wait | null {
  const behind = topics.filter(each => each.lagRecords !== 0).map(each => each.name)
  if (behind.length === 0) return null
  return { cause: 'records', reason: `${plural(lagRecords ?? 0, 'record')} of ${someOf(behind)} still to copy` }
}

function positionsIn({ survey, status }: Observation): Positions {
  const rounds = reportsOf(survey, status.mirror.name).map(each => `${each.nodeId}:${each.groupRound?.digest}`)
  return {
    topics: new Map(status.topics.map(({ name, partitions }) => [name, partitions.map(each => each.endOffset).join()])),
    groups: rounds.sort().join()
  }
}

function changeBetween(before: Positions, now: Positions, { groups }: MirrorStatus): Wait | null {
  const names = new Set([...before.topics.keys(), ...now.topics.keys()])
  const grown = [...names].filter(name => before.topics.get(name) !== now.topics.get(name))
  if (grown.length > 0)
    return { cause: 'producers', reason: `the source still gets records in ${someOf(grown)}; stop their producers` }
  if (before.groups === now.groups) return null
  const which = groups.active.length > 0 ? `; stop the consumers of ${someOf(groups.active)}` : ''
  return { cause: 'consumers', reason: `groups still commit offsets at the source${which}` }
}

function oldestNewsMs(status: MirrorStatus): number {
  const heard = partitionsOf(status).flatMap(each => (each.state === 'deleted' ? [] : each.heardAgoMs))
  return highest([...heard, status.topicsAgeMs ?? 0, status.groups.ageMs ?? 0]) ?? 0
}

function spanText(ms: number): string {
  return ms > 0 && ms < 1000 ? `${ms}ms` : ageText(ms)
}

/** What users should know of any promotion in this state. */
export function warningsOf(status: MirrorStatus): string[] {
  const { active } = status.groups
  const open = partitionsOf(status).filter(each => each.openTransactions > 0)
  const deleted = status.topics.filter(each => each.state === 'deleted').map(each => each.name)
  const places = someOf(open.map(each => `${each.topic}-${each.partition}`))
  return [
    active.length > 0 && `still with members at the source, whose later commits are not copied: ${someOf(active)}`,
    open.length > 0 && `transactions that are open at the source are aborted here, in ${places}`,
    deleted.length > 0 && `deleted at the source, and kept here: ${someOf(deleted)}`,
    ...status.notes
  ].filter(each => each !== false)
}

/** What may be missing after a promotion that does not wait for the source. */
export function risksOf(status: MirrorStatus): string[] {
  const { topics, groups, topicsAgeMs } = status
  const partitions = partitionsOf(status).filter(each => each.state !== 'deleted')
  const unknown = partitions.filter(each => each.lagRecords === null).map(each => `${each.topic}-${each.partition}`)
  const heardAgoMs = highest(partitions.map(each => each.heardAgoMs).filter(each => each >= 0))
  const since = (ms: number | null): string => (ms === null ? 'at an unknown time' : `${ageText(ms)} ago`)
  const missing = topics.flatMap(({ name, partitions }) => {
    const count = sum(partitions.map(each => each.lagRecords ?? 0))
    return count === 0 ? [] : `${name}: ${plural(count, 'record')} of the source ${count === 1 ? 'is' : 'are'} missing`
  })
  return [
    ...missing,
    ...troublesOf(status).flatMap(each => (each.state === 'stopped' ? `stopped: ${troubleText(each)}` : [])),
    ...status.obstacles,
    heardAgoMs !== null && `the source was last reached ${since(heardAgoMs)}; records written since then are missing`,
    unknown.length > 0 && `it is unknown how much is missing in ${someOf(unknown)}`,
    `topics and settings were last compared ${since(topicsAgeMs)}`,
    status.mirror.settings.groups !== '' &&
      `the groups' offsets were last copied ${since(groups.ageMs)}; consumers read again what they have committed since`,
    groups.behind > 0 && `${plural(groups.behind, 'group')} had read records that are missing here`
  ].filter(each => each !== false)
}
