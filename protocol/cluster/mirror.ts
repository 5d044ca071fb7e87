// The description of a mirror: what the metadata log stores, and what commands send and show.

export interface MirrorSettings {
  /** The bootstrap addresses of the source. */
  readonly from: readonly { readonly host: string; readonly port: number }[]
  /** These three are lists of patterns (broker/mirror/patterns.ts). An empty list matches nothing. */
  readonly topics: string
  readonly excludedTopics: string
  readonly groups: string
  readonly copiesAcls: boolean
  /** Whether the topic of the schema registry is among the mirrored ones. */
  readonly copiesSchemas: boolean
  /** Bytes per second, for all brokers together; -1: no limit. */
  readonly rate: number
  /** -1: as many replicas as the topic of the groups' offsets gets. */
  readonly replicationFactor: number
  readonly isPaused: boolean
}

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

/**
 * Why a partition has stopped.
 * - truncated: the source lacks records that were copied, or has other ones at their offsets
 * - recreated: the source's topic was deleted and made again
 * - dropped: the source has deleted records that were not copied yet
 * - compacted: the source was compacted during an interruption longer than delete.retention.ms
 * - old-format: the next records are in a format from before Kafka 0.11
 */
export type StopReason = 'truncated' | 'recreated' | 'dropped' | 'compacted' | 'old-format'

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
