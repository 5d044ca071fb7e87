// What `moldau restore` and `moldau store` ask a broker, and what it answers. The reports travel as JSON, and the
// commands print them with `-o json`.

import type { Offset, TimestampMs, Uuid } from '../types.ts'
import type { PartitionRange } from './replacement.ts'

/** The report for each action. */
export interface StoreReports {
  readonly status: BrokerReport
  readonly verify: VerifyReport
  readonly backup: TakenSnapshot & { readonly uncovered: readonly UncoveredTopic[] }
  readonly claim: { readonly isChanged: boolean }
  readonly preview: RestoreReport | FinishedRestore
  readonly topics: RestoreReport | FinishedRestore
  readonly finish: RestoreReport | FinishedRestore
  readonly 'preview-one-topic': TopicRestoreReport
  readonly 'one-topic': TopicRestoreReport
  /** A step of a backup snapshot, between brokers (broker/features/backup/snapshots/steps.ts). */
  readonly cut: unknown
}

/** The actions for which a tool starts a job. */
export type StoreJob = Exclude<keyof StoreReports, 'status' | 'cut'>

export interface StoreOptions extends Partial<RestoreOptions & TopicRestoreOptions> {
  readonly isFull?: boolean
  readonly readsAll?: boolean
}

/** The `details` of a request as they arrive, with unchecked values. */
export type StoreDetails = Partial<Record<keyof StoreOptions, unknown>>

/** Moves the options that have no field of their own into `details`. */
export function packStoreOptions({ atMs, takesAllRecords, takesLater, topic, as, isFull, ...fields }: StoreOptions) {
  return { ...fields, details: JSON.stringify({ atMs, takesAllRecords, takesLater, topic, as, isFull }) }
}

export interface BackupStatus {
  /** When the last complete back-up of this broker's part began; -1 if there was none since `sinceMs`. */
  readonly succeededMs: TimestampMs
  /** Of the newest whole snapshot since `sinceMs`, or -1. */
  readonly cutMs: TimestampMs
  readonly sinceMs: TimestampMs
  /** -1 if back-ups are turned off. */
  readonly intervalMs: number
  /** Why the last round has failed, or null. */
  readonly failure: string | null
  /** Why old snapshots or deleted topics do not leave the store, or null. */
  readonly deletionFailure: string | null
  /** A restore is unfinished. Until it is, nothing is backed up or swept. */
  readonly isRestoring: boolean
}

export interface BrokerReport {
  readonly nowMs: TimestampMs
  readonly backup: BackupStatus | null
  /** Why restored compacted partitions cannot be filled from damaged objects. */
  readonly damagedCopies: readonly string[]
  /** Why a partition is not led yet, or null. */
  readonly delay: string | null
}

export interface RestoreOptions {
  readonly from: string
  /** Take the prefix although its cluster has written recently. */
  readonly takesOver: boolean
  readonly acceptsLosses: boolean
  /** Turn retention by time off for the topics that it would shorten at once. */
  readonly keepsExpired: boolean
  /** Take the newest snapshot up to this time. */
  readonly atMs?: TimestampMs | undefined
  /** Also take what was uploaded after the newest snapshot. */
  readonly takesAllRecords?: boolean | undefined
}

export interface TopicRestoreOptions extends Pick<RestoreOptions, 'acceptsLosses' | 'keepsExpired' | 'atMs'> {
  readonly topic: string
  readonly as: string
  /** For a staged topic that is to replace its original: what to take from the later snapshots. `records` includes `offsets`. */
  readonly takesLater?: 'offsets' | 'records' | undefined
}

export interface TopicRestoreReport extends Pick<RestoreReport, 'notes' | 'losses' | 'refusals'> {
  readonly cutMs: TimestampMs
  readonly topic: TopicCoverage
  /** The id that the topic had in the snapshot. */
  readonly originalId: Uuid
  /** The offsets in the snapshot, under the new name. The command commits them. */
  readonly groups: readonly GroupOffsets[]
  /** The offsets that none of the snapshots has. */
  readonly gaps: readonly PartitionRange[]
  /** The offsets that have records of open transactions, which the restore aborts. */
  readonly undecided: readonly PartitionRange[]
  /** Whether the topic is a compacted one in a later snapshot. */
  readonly wasCompacted: boolean
  readonly settings: Readonly<Record<string, string>>
}

export interface TakenSnapshot {
  readonly takenMs: TimestampMs
}

export interface UncoveredTopic {
  readonly name: string
  /** `earlier-scope`: moldau 0.3.0 has begun the back-up. `late-uploads`: the topic is tiered, and delays or stops its uploads. */
  readonly reason: 'excluded' | 'earlier-scope' | 'late-uploads'
}

export interface PartitionCoverage {
  readonly partition: number
  readonly startOffset: Offset
  readonly endOffset: Offset
  readonly sizeInBytes: number
  /** The largest timestamp of its records, and the time of its newest upload. Null without records. */
  readonly newestRecordMs: TimestampMs | null
  readonly uploadedMs: TimestampMs | null
  /** The records below this offset are past their retention. */
  readonly expiredOffset: Offset
}

export interface TopicCoverage {
  readonly name: string
  readonly topicId: Uuid
  /** `copied`: neither tiered nor compacted. `none`: the topic was not covered, and comes back empty. */
  readonly source: 'tiered' | 'compacted' | 'copied' | 'none'
  readonly replicationFactor: number
  readonly partitions: readonly PartitionCoverage[]
}

export interface GroupOffsets {
  readonly groupId: string
  readonly isShare: boolean
  readonly offsets: readonly {
    readonly topic: string
    readonly partition: number
    readonly offset: Offset
    readonly metadata: string
    /** The back-up has a higher offset, but not the records up to it. */
    readonly isLowered: boolean
  }[]
}

export interface RestoreReport {
  readonly from: string
  /** `take-over`: the cluster's own store is the source. `copy`: the objects are copied to it. */
  readonly mode: 'take-over' | 'copy'
  readonly state: 'new' | 'unfinished'
  readonly clusterId: string
  /** Up to this time the back-up has all changes of the metadata. */
  readonly backedUpMs: TimestampMs
  /** The time of the snapshot that comes back; null if each partition ends with its last upload. */
  readonly cutMs: TimestampMs | null
  readonly topics: readonly TopicCoverage[]
  readonly groups: readonly GroupOffsets[]
  readonly users: number
  readonly acls: number
  readonly quotas: number
  /** What comes back differently. */
  readonly notes: readonly string[]
  /** What the bucket should have, and lacks. */
  readonly losses: readonly string[]
  /** Why the restore would not begin with these options. */
  readonly refusals: readonly string[]
}

/** In place of a RestoreReport, if this restore has been made. */
export interface FinishedRestore {
  readonly from: string
  readonly state: 'finished'
  readonly finishedMs: TimestampMs
}

export interface Problem {
  readonly kind: 'owner' | 'missing' | 'size' | 'damaged' | 'backup'
  /** The partition, such as orders-0; null for the store as a whole. */
  readonly partition: string | null
  readonly message: string
}

export interface VerifyReport {
  readonly store: string
  readonly partitions: number
  readonly segments: number
  readonly sizeInBytes: number
  /** Null if the store has no back-up. */
  readonly backedUpMs: TimestampMs | null
  /** The times of the oldest and the newest whole snapshot; null without snapshots. */
  readonly cuts: { readonly oldestMs: TimestampMs; readonly newestMs: TimestampMs } | null
  readonly uncovered: readonly UncoveredTopic[]
  readonly problems: readonly Problem[]
  /** Problems beyond those that are listed. */
  readonly moreProblems: number
  /** Objects that no partition needs today. They go with the history, unless their topic is unknown. */
  readonly leftovers: { readonly objects: number; readonly sizeInBytes: number }
}

/** A back-up is late after this many intervals. */
const LATE_INTERVALS = 3
/** With a very short interval, a round may take longer than several of them. */
const LATE_MS_MIN = 10_000

export function lateAfterMs(intervalMs: number): number {
  return Math.max(LATE_MS_MIN, LATE_INTERVALS * intervalMs)
}
