// Numbers and names that Kafka's protocol fixes, and that several folders need.
import type { Uuid } from './types.ts'

/** The isolation level of a consumer that reads only committed records. */
export const READ_COMMITTED = 1
export const READ_UNCOMMITTED = 0

/** A producer's `acks` that waits for all in-sync replicas. */
export const ACKS_ALL = -1

/** Timestamps in ListOffsets that ask for the log end offset, the log start offset, and the record with the largest
 *  timestamp. */
export const LATEST = -1
export const EARLIEST = -2
export const MAX_TIMESTAMP = -3
/** The first offset on the broker's disk (KIP-405). */
export const EARLIEST_LOCAL = -4

/** ConfigResource.Type: the meaning of resourceType in requests about settings, and in a config record. */
export const ResourceType = { TOPIC: 2, BROKER: 4, BROKER_LOGGER: 8, CLIENT_METRICS: 16, GROUP: 32 } as const

/** The topic with groups and their offsets. */
export const CONSUMER_OFFSETS = '__consumer_offsets'
/** The topic with the state of each transactional id. */
export const TRANSACTION_STATE = '__transaction_state'
export const SHARE_GROUP_STATE = '__share_group_state'
/** Topics that the broker writes. Clients may read them, and only admin tools may change them. */
export const INTERNAL_TOPICS: ReadonlySet<string> = new Set([CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE])
/** A topic whose replication factor nobody has chosen has a replica on each machine, up to this number. */
export const DEFAULT_REPLICAS = 3
/** The name of the metadata log. No topic may have this name. */
export const METADATA_TOPIC = '__cluster_metadata'
/** Uuid.METADATA_TOPIC_ID: the 128-bit number 1. */
export const METADATA_TOPIC_ID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** Special directory ids (DirectoryId.java): the 128-bit numbers 1 and 2. The first hundred ids are reserved and never
 *  generated. */
export const UNASSIGNED_DIRECTORY: Uuid = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const LOST_DIRECTORY: Uuid = 'AAAAAAAAAAAAAAAAAAAAAg'

/** The software name that `moldau/kafkajs` sends in ApiVersions. */
export const KAFKAJS_SOFTWARE = 'moldau-kafkajs'
/** The metadata of a commit with which `moldau/kafkajs` records where it starts, if the application commits manually. */
export const INITIAL_COMMIT = 'moldau:initial'
/** The metadata with which a broker gives `moldau/kafkajs` a start that it has inferred, in place of a committed offset. */
export const INFERRED_START = 'moldau:inferred'

/** With this client id, an operator reaches a broker that is overloaded or at its connection limit. */
export const DOCTOR_CLIENT_ID = 'moldau-doctor'

/** Of the schema registry. */
export const COMPATIBILITY_LEVELS = [
  'NONE',
  'BACKWARD',
  'FORWARD',
  'FULL',
  'BACKWARD_TRANSITIVE',
  'FORWARD_TRANSITIVE',
  'FULL_TRANSITIVE'
] as const

/** The share group with this suffix stores which dead letters of a group have been redriven or dismissed. */
export const REDRIVE_SUFFIX = '.redrive'

/** A tool's claim to a seek, a redrive or a replay expires unless it is renewed within this time. */
export const CLAIM_MS = 10_000

/** A leader recognizes the duplicates of this many batches of a producer (Kafka's ProducerStateEntry). */
export const REMEMBERED_BATCHES = 5
