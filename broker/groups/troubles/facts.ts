// What is known about a group when it is judged (judge.ts), and the troubles that can be found. Times are wall-clock.
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'

/** These names are public: they are labels of metrics, and part of the JSON of the commands and the console. */
export const TROUBLE_KINDS = [
  'different-subscriptions',
  'unassigned',
  'slow-handler',
  'failing-record',
  'stalled',
  'deleted-unread',
  'uncommitted'
] as const
export type TroubleKind = (typeof TROUBLE_KINDS)[number]

export interface TroubledPartition extends TopicPartition {
  /** The first record that waits. For `deleted-unread`, the first record that was deleted. */
  readonly offset: Offset
  /** How many offsets wait, or were deleted. */
  readonly records: number
  /** For `deleted-unread`: how many of the remaining records the group has jumped over. */
  readonly skipped: number
}

export interface Trouble {
  readonly kind: TroubleKind
  readonly partitions: readonly TroubledPartition[]
  /** `topics` is filled only for `different-subscriptions`. */
  readonly clients: readonly { readonly name: string; readonly topics: readonly string[] }[]
  /** How often members came back too late, or gave up at the record. For `deleted-unread`: 1 if they have gone on. */
  readonly times: number
  /** How long the handler took, or the records have waited. 0 if that is unknown. */
  readonly forMs: number
  /** The timeout that a slow handler has exceeded. */
  readonly limitMs: number
  /** For `failing-record`: a member has named the records. `times` then counts the attempts in the first partition. */
  readonly isReported?: boolean
  /** The handler's error in the first partition. It can quote the record, so it is only for those who may read that. */
  readonly error?: string
}

/** What a member of `moldau/kafkajs` says in its heartbeats about a record whose handler has failed. */
export interface HandlerFailure extends TopicPartition {
  readonly offset: Offset
  readonly attempts: number
  readonly error: string
}

export interface MemberFacts {
  /** The instance id of a static member, otherwise the member id. */
  readonly id: string
  /** The client id and the host. */
  readonly name: string
  readonly topics: readonly string[]
  readonly partitions: readonly TopicPartition[]
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
}

export interface Membership {
  readonly type: string
  readonly assignor: string
  readonly members: readonly MemberFacts[]
  /** Null unless the group is stable. */
  readonly stableSinceMs: TimestampMs | null
}

export interface Bounds {
  readonly start: Offset
  /** The last stable offset, because no consumer is to blame for what an open transaction holds back. */
  readonly end: Offset
}

/** The end of a membership. */
export interface Departure {
  readonly name: string
  readonly atMs: TimestampMs
  readonly groupSize: number
  /** The timeout that the member has missed; 0 if it has left. */
  readonly limitMs: number
  /** Set when a member that has missed a timeout turns out to be alive. */
  backAtMs: TimestampMs | null
  /**
   * Set instead if its next request is to leave. A slow handler is followed by a heartbeat. But on several brokers,
   * kafkajs sends none while it retries a handler that throws, and leaves when its retries are used up.
   */
  hasGivenUp: boolean
}

/** A record that an application would get: no transaction marker, and not aborted. */
export interface NextRecord {
  readonly offset: Offset
  readonly timestamp: TimestampMs
}

/** The group stood at `from`, the log began at `start`, and the group went on at `resumedAt`. */
export interface Loss {
  readonly from: Offset
  readonly start: Offset
  /** Null while the group still stands at `from`. */
  readonly resumedAt: Offset | null
}

export interface PartitionFacts extends TopicPartition, Bounds {
  readonly isCommitted: boolean
  /** Without a commit: the next member begins where the last one began, and so skips nothing. */
  readonly knowsStart: boolean
  /** 0 if unknown. */
  readonly committedAtMs: TimestampMs
  /** The member that has the partition and subscribes to its topic. */
  readonly owner: MemberFacts | undefined
  /** Null unless a record is known to wait. `records` is their number when they were first seen. */
  readonly waiting: { readonly offset: Offset; readonly sinceMs: TimestampMs; readonly records: number } | null
  /** The owners that went away while this record waited, oldest first. */
  readonly departures: readonly Departure[]
  readonly loss: Loss | null
  /** From the owner's latest heartbeat. */
  readonly failure?: HandlerFailure | undefined
}

export interface GroupFacts extends Membership {
  readonly partitions: readonly PartitionFacts[]
  /** The members that have recently missed a timeout and were alive, oldest first. */
  readonly latecomers: readonly Departure[]
}

export interface Verdict {
  readonly troubles: readonly Trouble[]
  /** The partitions without a commit in which the group is behind, with the offset from which its lag counts. */
  readonly uncommitted: readonly (TopicPartition & { readonly offset: Offset; readonly records: number })[]
  /** The group has `moldau.alerts.enable=false`. */
  readonly isExcused?: boolean
  /** Lag in these topics is no delay: the group does not read them, or a setting says so. */
  readonly ignoredTopics?: readonly string[]
}
