// Merges the reports of all brokers into one status for each mirror. Runs in the browser too.

import type { BrokerMirrors, MirrorReport, PartitionReport, PartitionState } from '../../../protocol/calls/mirror.ts'
import type { Mirror, Stop } from '../../../protocol/calls/mirror-description.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { sum } from '../quantities.ts'
import { commandText } from '../shell-command.ts'

export interface Survey {
  readonly answers: readonly BrokerMirrors[]
  /** The live brokers that have not answered. */
  readonly silent: readonly { readonly nodeId: BrokerId; readonly reason: string }[]
}

export interface PartitionStatus extends Omit<PartitionReport, 'state'> {
  /** `unknown`: no broker has reported it, or several have. Its offsets and times are -1. */
  readonly state: PartitionState | 'unknown'
  readonly leader: BrokerId | null
  /** Counts offsets, so markers and the gaps of compaction too. Null if the end of the source is unknown. */
  readonly lagRecords: number | null
  /** What to do about a stopped partition. */
  readonly remedy: string | null
}

/** Of several partitions: the state that needs most attention, the sum of the known lags, and the longest one. */
export interface Summary {
  readonly state: PartitionStatus['state']
  /** Null if it is unknown for all partitions. */
  readonly lagRecords: number | null
  readonly lagMs: number | null
}

export interface TopicStatus extends Summary {
  readonly name: string
  readonly isPromoted: boolean
  readonly partitions: readonly PartitionStatus[]
}

export interface MirrorStatus extends Omit<Summary, 'state'> {
  readonly mirror: Mirror
  readonly state: 'copying' | 'waiting' | 'paused' | 'stopped' | 'opening' | 'promoted'
  readonly topics: readonly TopicStatus[]
  /** `ageMs` is that of the oldest copy of offsets; null if a broker has made none. */
  readonly groups: {
    readonly count: number
    readonly behind: number
    readonly active: readonly string[]
    readonly ageMs: number | null
  }
  /** Since topics and settings were compared with the source; null if that is unknown. */
  readonly topicsAgeMs: number | null
  /** Since the brokers have started. */
  readonly copiedBytes: number
  /** Why topics or groups do not follow the source at the moment, and which brokers have not answered. */
  readonly failures: readonly string[]
  readonly obstacles: readonly string[]
  readonly notes: readonly string[]
}

export type BrokerReport = MirrorReport & { readonly nodeId: BrokerId }

const MOST_ATTENTION_FIRST = [
  'stopped',
  'unknown',
  'waiting',
  'paused',
  'opening',
  'copying',
  'open',
  'deleted'
] as const

/** Sorted by name. */
export function statusesOf(survey: Survey): MirrorStatus[] {
  const names = new Set(survey.answers.flatMap(each => each.mirrors.map(({ mirror }) => mirror.name)))
  return [...names].sort().flatMap(name => statusOf(survey, name) ?? [])
}

/** A broker whose metadata is late may still report an earlier mirror of that name. Its report is left out. */
export function reportsOf({ answers }: Survey, name: string): BrokerReport[] {
  const all = answers.flatMap(({ nodeId, mirrors }) =>
    mirrors.filter(each => each.mirror.name === name).map(each => ({ ...each, nodeId }))
  )
  const newest = [...all].sort((a, b) => b.mirror.createdMs - a.mirror.createdMs)[0]
  return all.filter(each => each.mirror.id === newest?.mirror.id)
}

export function statusOf(survey: Survey, name: string): MirrorStatus | null {
  const reports = reportsOf(survey, name)
  const mirror = (reports.find(each => each.mirror.promotedMs >= 0) ?? reports[0])?.mirror
  if (mirror === undefined) return null
  const topics = topicsOf(mirror, reports)
  const topicRounds = reports.flatMap(each => each.topicRound ?? [])
  const groupRounds = reports.flatMap(each => each.groupRound ?? [])
  const rounds = [...topicRounds, ...groupRounds]
  const roundFailures = distinct(rounds.flatMap(each => each.failure ?? []))
  const summary = summaryOf(topics.flatMap(each => each.partitions))
  return {
    mirror,
    ...summary,
    state: stateOf(mirror, rounds.some(each => each.isStopped) ? 'stopped' : summary.state, roundFailures.length > 0),
    topics,
    groups: {
      count: sum(groupRounds.map(each => each.groups)),
      behind: sum(groupRounds.map(each => each.behind)),
      active: distinct(groupRounds.flatMap(each => each.active)).sort(),
      ageMs: oldest(groupRounds)
    },
    topicsAgeMs: oldest(topicRounds),
    copiedBytes: sum(reports.map(each => each.copiedBytes)),
    failures: [...survey.silent.map(each => `no report from broker ${each.nodeId}: ${each.reason}`), ...roundFailures],
    obstacles: distinct(rounds.flatMap(each => each.obstacles)),
    notes: distinct(rounds.flatMap(each => each.notes))
  }
}

/** Leaves out the topics that were promoted on their own. */
export function withoutPromoted({ answers, silent }: Survey): Survey {
  const narrowed = (report: MirrorReport): MirrorReport => ({
    ...report,
    topics: report.topics.filter(each => !each.isPromoted)
  })
  return { silent, answers: answers.map(each => ({ ...each, mirrors: each.mirrors.map(narrowed) })) }
}

export function partitionsOf({ topics }: MirrorStatus): PartitionStatus[] {
  return topics.flatMap(each => each.partitions)
}

function stateOf(mirror: Mirror, worst: Summary['state'], hasFailed: boolean): MirrorStatus['state'] {
  if (mirror.promotedMs >= 0) return worst === 'opening' ? 'opening' : 'promoted'
  if (worst === 'stopped') return 'stopped'
  if (mirror.settings.isPaused) return 'paused'
  return hasFailed || worst === 'waiting' || worst === 'unknown' || worst === 'paused' ? 'waiting' : 'copying'
}

function topicsOf(mirror: Mirror, reports: readonly BrokerReport[]): TopicStatus[] {
  const reported = groupedBy(
    reports.flatMap(({ nodeId, partitions }) => partitions.map(report => ({ nodeId, report }))),
    ({ report }) => `${report.topic}/${report.partition}`
  )
  const known = groupedBy(
    reports.flatMap(each => each.topics),
    each => each.name
  )
  return [...known.keys()].sort().map(name => {
    const length = highest(known.get(name)?.map(each => each.partitionCount) ?? []) ?? 0
    const partitions = Array.from({ length }, (_, partition) => {
      const [first, second] = reported.get(`${name}/${partition}`) ?? []
      if (first !== undefined && second === undefined) return partitionOf(mirror, first.report, first.nodeId)
      const reason = first === undefined ? 'no leader, or its leader has not responded' : 'the leader is changing'
      return { ...UNKNOWN, topic: name, partition, reason }
    })
    const isPromoted = mirror.promotedMs >= 0 || known.get(name)!.some(each => each.isPromoted)
    return { name, isPromoted, ...summaryOf(partitions), partitions }
  })
}

const UNKNOWN: Omit<PartitionStatus, 'topic' | 'partition' | 'reason'> = {
  state: 'unknown',
  stop: null,
  endOffset: -1,
  sourceEndOffset: -1,
  heardAgoMs: -1,
  lagMs: -1,
  openTransactions: 0,
  leader: null,
  lagRecords: null,
  remedy: null
}

function partitionOf(mirror: Mirror, report: PartitionReport, leader: BrokerId): PartitionStatus {
  const { state, stop, topic, endOffset, sourceEndOffset } = report
  const isOver = state === 'deleted' || state === 'opening' || state === 'open'
  const known = sourceEndOffset < 0 ? null : Math.max(0, sourceEndOffset - endOffset)
  return {
    ...report,
    leader,
    lagRecords: isOver ? 0 : known,
    lagMs: isOver ? 0 : report.lagMs,
    reason: state === 'stopped' ? (stop?.message ?? report.reason) : report.reason,
    remedy: state === 'stopped' && stop !== null ? remedyOf(mirror.name, topic, stop) : null
  }
}

const LONGER_RETENTION = "a first copy must take less than the source's delete.retention.ms"

function remedyOf(name: string, topic: string, { reason }: Stop): string {
  const anew = `'${commandText(['topic', 'delete'], [topic])}' on this cluster deletes the copy, and the mirror copies the topic again`
  const accept = `'${commandText(['mirror', 'resume'], [name], ['--accept-losses'])}'`
  switch (reason) {
    case 'dropped':
      return `${accept} continues without the missing records`
    case 'compacted':
      return `${anew}; or resume the mirror with --accept-losses, and keys that the source has deleted may stay here; ${LONGER_RETENTION}`
    case 'lost-marker':
      return `${anew}; ${LONGER_RETENTION}`
    case 'old-format':
      return `delete the old records at the source, or let them expire; then ${anew}`
    default:
      return `save the records that only this cluster has, if you need them; then ${anew}`
  }
}

function summaryOf(partitions: readonly PartitionStatus[]): Summary {
  if (partitions.length === 0) return { state: 'copying', lagRecords: 0, lagMs: 0 }
  const states = new Set(partitions.map(each => each.state))
  const lags = partitions.flatMap(each => each.lagRecords ?? [])
  return {
    state: MOST_ATTENTION_FIRST.find(each => states.has(each)) ?? 'unknown',
    lagRecords: lags.length === 0 ? null : sum(lags),
    lagMs: highest(partitions.map(each => each.lagMs).filter(each => each >= 0))
  }
}

function oldest(rounds: readonly { readonly ageMs: number }[]): number | null {
  return rounds.some(each => each.ageMs < 0) ? null : highest(rounds.map(each => each.ageMs))
}

export function highest(numbers: readonly number[]): number | null {
  return numbers.length === 0 ? null : numbers.reduce((a, b) => Math.max(a, b))
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)]
}
