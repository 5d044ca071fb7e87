// The description of a mirror: what the metadata log stores, and what commands send and show.

export interface MirrorSettings {
  /** The bootstrap addresses of the source. */
  readonly from: readonly { readonly host: string; readonly port: number }[]
  /** These three are lists of patterns (broker/features/mirror/patterns.ts). An empty list matches nothing. */
  readonly topics: string
  readonly excludedTopics: string
  readonly groups: string
  readonly copiesAcls: boolean
  /** Whether the source is expected to show the topic of the schema registry. */
  readonly copiesSchemas: boolean
  /** Whether the operator has chosen not to copy that topic. */
  readonly omitsSchemas?: boolean
  /** Bytes per second, for all brokers together; -1: no limit. */
  readonly rate: number
  /** -1: as many replicas as the topic of the groups' offsets gets. */
  readonly replicationFactor: number
  readonly isPaused: boolean
  /** Patterns of the topics that go on by themselves where the source has deleted records that were not copied. */
  readonly skippingTopics?: string
  /** Whether topics of this cluster from which the source's were mirrored and promoted become the copies. */
  readonly isReverse?: boolean
}

/** Kafka Streams deletes their records as soon as it has processed them. */
export const DEFAULT_SKIPPING_TOPICS = '*-repartition'

export const DEFAULT_MIRROR_SETTINGS: Omit<MirrorSettings, 'from' | 'topics'> = {
  excludedTopics: '',
  groups: '*',
  copiesAcls: false,
  copiesSchemas: false,
  rate: -1,
  replicationFactor: -1,
  isPaused: false
}

export interface Mirror {
  readonly name: string
  /** Random. Tells a mirror from an earlier one of the same name. */
  readonly id: string
  readonly settings: MirrorSettings
  readonly sourceClusterId: string
  /** How the brokers log in, such as "SASL_SSL SCRAM-SHA-512". */
  readonly security: string
  readonly createdMs: number
  /** -1 until the topics are opened for writing. */
  readonly promotedMs: number
}

/** Where the partitions of each topic end, on both sides; null if that is not known. */
export type TopicEnds = readonly (readonly [name: string, ends: readonly number[] | null])[]

/** A topic that a mirror has opened for writing. The mirror never copies a topic of this name again. */
export interface PromotedTopic {
  readonly name: string
  readonly topicId: string
  readonly sourceTopicId: string
  readonly promotedMs: number
  /** Where its partitions ended on both sides. Null unless the promotion has waited for that, and has aborted nothing. */
  readonly ends: readonly number[] | null
}

/**
 * Why a partition has stopped.
 * - truncated: the source lacks records that were copied, or has other ones at their offsets
 * - recreated: the source's topic was deleted and made again
 * - dropped: the source has deleted records that were not copied yet
 * - compacted: the source was compacted while the copy was behind for longer than delete.retention.ms
 * - lost-marker: the same with an open transaction, whose outcome is then unknown
 * - reversing: the leader has yet to check that its log ends where the source's copy of it was promoted
 * - diverged: it does not
 * - old-format: the next records are in a format from before Kafka 0.11
 */
export type StopReason =
  'truncated' | 'recreated' | 'dropped' | 'compacted' | 'lost-marker' | 'reversing' | 'diverged' | 'old-format'

export interface Stop {
  readonly reason: StopReason
  /** One line with the offsets. */
  readonly message: string
  /** The end of the copy when it stopped. */
  readonly offset: number
  /** Only for `dropped` and `compacted`: the copy may go on without the missing records. */
  readonly isAccepted: boolean
}

/** The producer ids of mirrored batches are at least this. No cluster gives out such ids. */
export const MIRRORED_PRODUCER_IDS = 2 ** 48
