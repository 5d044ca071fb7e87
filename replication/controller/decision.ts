// The common parts of all controller decisions. A decision takes the newest image, a request and the settings of the
// cluster. It returns records and a response. The records are appended as one atomic batch, and the response is sent
// once the records are committed.
import { UNASSIGNED_DIRECTORY } from '../../protocol/constants.ts'
import { ErrorCode, errorMessage as messageOf } from '../../protocol/errors.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import type { Broker, MetadataImage } from '../metadata/image.ts'
import type { Partition } from '../metadata/partition.ts'
import { type MetadataRecord, recordAt } from '../metadata/records.ts'

export interface Decision<T> {
  readonly records: readonly MetadataRecord[]
  readonly response: T
}

/** The outcome of a request or a part of it. If there is no error, `errorMessage` is null, because clients would show
 *  an empty string. */
export interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const DONE: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }

export function refused(errorCode: number, errorMessage: string = messageOf(errorCode)): Outcome {
  return { errorCode, errorMessage }
}

export interface Chance {
  /** A random integer with 0 <= n < limit. */
  below(limit: number): number
}

/** The settings and random numbers that decisions use. The settings are read for each decision, because settings are
 *  dynamic. */
export interface Rules {
  readonly random: Chance & { uuid(): Uuid }
  readonly numPartitions: number
  /** Null if default.replication.factor is not set. */
  readonly defaultReplicationFactor: number | null
  readonly deleteTopicEnable: boolean
  /** auto.leader.rebalance.enable. Absent: true. */
  readonly movesLeaders?: boolean
  /** The voters of the metadata quorum. */
  readonly voters: readonly BrokerId[]
  /** Whether the active controller is also a broker. */
  readonly isCombined: boolean
  /** The min.insync.replicas that applies to a topic. `overrides` are the settings of the topic itself. */
  minInsyncReplicas(overrides: ReadonlyMap<string, string>): number
  /** The unclean.leader.election.enable that applies to a topic. `overrides` are the settings of the topic itself. */
  mayElectUnclean(overrides: ReadonlyMap<string, string>): boolean
  /** False while the broker reports that all its disks are full, or that the disk with its replica of `partition` is
   *  full. */
  hasRoom(brokerId: BrokerId, partition?: Partition): boolean
  /** True while the broker reports that it could not open its log of the partition. */
  isRefused(brokerId: BrokerId, topicId: Uuid, partitionId: number): boolean
  /** True while the broker makes no progress, or has not been well for long enough (health/). It is to lead nothing
   *  that another broker can lead. */
  isDegraded(brokerId: BrokerId): boolean
  /** True for a degraded broker that is to be only in those in-sync sets that are too small without it. */
  isKeptOutOfIsr(brokerId: BrokerId): boolean
  /** The brokers to which a degraded broker has a bad link. Absent: none. */
  badPeersOf?(brokerId: BrokerId): readonly BrokerId[]
  /** True if the broker's process is dead or its heartbeats are long overdue, even if it is not fenced yet. */
  isDown?(brokerId: BrokerId): boolean
  /** The broker's recent client traffic in bytes per second, as reported by the broker. */
  loadOf(brokerId: BrokerId): number
  /** group.share.max.delivery.count.limit, if it is set. */
  readonly givenDeliveryLimitMax?: number | undefined
  /** Validates all settings of a resource together; returns the error, or null. */
  configRefusal(resourceType: number, resourceName: string, configs: ReadonlyMap<string, string>): string | null
  /** The default of a list setting; null for other settings. */
  listDefault(resourceType: number, name: string): string | null
}

/** The maximum number of records for one request, which must fit into one batch (Kafka's MAX_RECORDS_PER_USER_OP). */
export const RECORDS_MAX = 10_000

/** Registered, unfenced and not shutting down. */
export function isActive(broker: Broker | undefined): boolean {
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown
}

export function isRunning(image: MetadataImage, brokerId: BrokerId, rules: Rules): boolean {
  return isActive(image.brokers.get(brokerId)) && !rules.isDown?.(brokerId)
}

/** All directories of the broker are cordoned: it takes no new replicas (KIP-1066). */
export function isCordoned({ logDirs, cordonedLogDirs }: Pick<Broker, 'logDirs' | 'cordonedLogDirs'>): boolean {
  return logDirs.length > 0 && logDirs.every(directory => cordonedLogDirs?.includes(directory))
}

/** The directory for a new replica on this broker. If the broker has several directories, the result is
 *  UNASSIGNED_DIRECTORY, and the broker chooses a directory later (KIP-858). */
export function defaultDirectory(image: MetadataImage, brokerId: BrokerId): Uuid {
  const directories = image.brokers.get(brokerId)?.logDirs ?? []
  return directories.length === 1 ? directories[0]! : UNASSIGNED_DIRECTORY
}

/** Returns null if `brokerEpoch` belongs to the broker's current registration, otherwise an error. For an unknown
 *  broker the error is BROKER_ID_NOT_REGISTERED, so that the broker registers again. Kafka returns STALE_BROKER_EPOCH
 *  in this case too (ClusterControlManager.checkBrokerEpoch). */
export function brokerEpochRefusal(image: MetadataImage, brokerId: BrokerId, brokerEpoch: number): Outcome | null {
  const broker = image.brokers.get(brokerId)
  if (broker?.brokerEpoch === brokerEpoch) return null
  return refused(broker ? ErrorCode.STALE_BROKER_EPOCH : ErrorCode.BROKER_ID_NOT_REGISTERED)
}

export function isElrEnabled(image: MetadataImage): boolean {
  return (image.features.get('eligible.leader.replicas.version') ?? 0) >= 1
}

/** Creates records in the version that the finalised metadata.version requires. */
export const recordFor = (image: MetadataImage): RecordMaker => {
  const at = image.metadataVersion
  return (type, draft) => recordAt(at, type, draft)
}

type RecordMaker = <T extends MetadataRecord['type']>(
  type: T,
  draft: Parameters<typeof recordAt<T>>[2]
) => MetadataRecord
