// The columns of the table: what can happen to each request and to each callback of the application.
import { ErrorCode, type ErrorName, isRetriable } from '../../../protocol/errors.ts'

const CONNECTION_FAULTS = [
  'closed before',
  'closed after',
  'reset in response',
  'silence',
  'slow response',
  'late response',
  'late request'
] as const

export interface Fault {
  /** The name of an API or of a callback. */
  readonly target: string
  /** With 'error after', the broker has handled the request. */
  readonly kind: (typeof CONNECTION_FAULTS)[number] | 'error' | 'error after' | 'throws'
  readonly error?: ErrorName
  /** A lasting fault ends when the call has ended, or after more time than any default timeout allows. */
  readonly duration: 'once' | 'briefly' | 'lasting'
}

const COORDINATOR = ['COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE', 'NOT_COORDINATOR'] as const
const GROUP = [...COORDINATOR, 'GROUP_AUTHORIZATION_FAILED'] as const
const MEMBER = [...GROUP, 'UNKNOWN_MEMBER_ID', 'REBALANCE_IN_PROGRESS'] as const
const TOPIC = ['UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED'] as const
const LEADER = [...TOPIC, 'NOT_LEADER_OR_FOLLOWER', 'LEADER_NOT_AVAILABLE', 'KAFKA_STORAGE_ERROR'] as const
const READ = [...LEADER, 'REPLICA_NOT_AVAILABLE', 'FENCED_LEADER_EPOCH', 'UNKNOWN_LEADER_EPOCH'] as const
const CONTROLLER = ['NOT_CONTROLLER', 'REQUEST_TIMED_OUT', 'CLUSTER_AUTHORIZATION_FAILED', 'INVALID_REQUEST'] as const
const TOPIC_CHANGE = [...CONTROLLER, 'TOPIC_AUTHORIZATION_FAILED', 'THROTTLING_QUOTA_EXCEEDED'] as const
const CONFIG_CHANGE = [...TOPIC, ...CONTROLLER, 'INVALID_CONFIG', 'POLICY_VIOLATION'] as const
const COMMIT = [
  ...MEMBER,
  ...TOPIC,
  'ILLEGAL_GENERATION',
  'OFFSET_METADATA_TOO_LARGE',
  'INVALID_COMMIT_OFFSET_SIZE',
  'REQUEST_TIMED_OUT'
] as const
const OWNER = ['CONCURRENT_TRANSACTIONS', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'INVALID_PRODUCER_EPOCH'] as const
const TRANSACTION = [
  ...COORDINATOR,
  ...OWNER,
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_TXN_STATE',
  'TRANSACTION_ABORTABLE'
] as const

export type ErrorsByApi = Readonly<Record<string, readonly ErrorName[]>>

/** Every request can also get UNKNOWN_SERVER_ERROR. */
const ERRORS: ErrorsByApi = {
  ApiVersions: ['UNSUPPORTED_VERSION', 'INVALID_REQUEST'],
  SaslHandshake: ['UNSUPPORTED_SASL_MECHANISM', 'ILLEGAL_SASL_STATE'],
  SaslAuthenticate: ['SASL_AUTHENTICATION_FAILED', 'ILLEGAL_SASL_STATE'],
  Metadata: [
    ...TOPIC,
    'LEADER_NOT_AVAILABLE',
    'INVALID_TOPIC_EXCEPTION',
    'INVALID_REPLICATION_FACTOR',
    'LISTENER_NOT_FOUND',
    'REPLICA_NOT_AVAILABLE'
  ],
  FindCoordinator: ['COORDINATOR_NOT_AVAILABLE', 'GROUP_AUTHORIZATION_FAILED', 'INVALID_REQUEST'],
  Produce: [
    ...LEADER,
    'CORRUPT_MESSAGE',
    'MESSAGE_TOO_LARGE',
    'RECORD_LIST_TOO_LARGE',
    'INVALID_RECORD',
    'INVALID_TIMESTAMP',
    'INVALID_TOPIC_EXCEPTION',
    'INVALID_REQUIRED_ACKS',
    'NOT_ENOUGH_REPLICAS',
    'NETWORK_EXCEPTION',
    'REQUEST_TIMED_OUT',
    'UNSUPPORTED_COMPRESSION_TYPE',
    'UNSUPPORTED_FOR_MESSAGE_FORMAT'
  ],
  Fetch: [...READ, 'OFFSET_OUT_OF_RANGE', 'OFFSET_NOT_AVAILABLE', 'CORRUPT_MESSAGE', 'UNSUPPORTED_COMPRESSION_TYPE'],
  ListOffsets: [...READ, 'OFFSET_NOT_AVAILABLE', 'REQUEST_TIMED_OUT'],
  OffsetForLeaderEpoch: READ,
  JoinGroup: [
    ...MEMBER,
    'INCONSISTENT_GROUP_PROTOCOL',
    'INVALID_SESSION_TIMEOUT',
    'INVALID_GROUP_ID',
    'GROUP_MAX_SIZE_REACHED'
  ],
  SyncGroup: [...MEMBER, 'ILLEGAL_GENERATION'],
  Heartbeat: [...MEMBER, 'ILLEGAL_GENERATION'],
  LeaveGroup: [...GROUP, 'UNKNOWN_MEMBER_ID'],
  OffsetCommit: COMMIT,
  OffsetFetch: [...GROUP, ...TOPIC, 'UNSTABLE_OFFSET_COMMIT'],
  InitProducerId: [...COORDINATOR, 'CLUSTER_AUTHORIZATION_FAILED'],
  AddPartitionsToTxn: [...TRANSACTION, ...TOPIC, 'PRODUCER_FENCED'],
  AddOffsetsToTxn: [...TRANSACTION, 'PRODUCER_FENCED', 'GROUP_AUTHORIZATION_FAILED'],
  TxnOffsetCommit: [...TRANSACTION, ...COMMIT],
  EndTxn: [...TRANSACTION, 'PRODUCER_FENCED'],
  CreateTopics: [
    ...TOPIC_CHANGE,
    'TOPIC_ALREADY_EXISTS',
    'INVALID_TOPIC_EXCEPTION',
    'INVALID_PARTITIONS',
    'INVALID_REPLICATION_FACTOR',
    'INVALID_REPLICA_ASSIGNMENT',
    'INVALID_CONFIG',
    'POLICY_VIOLATION'
  ],
  DeleteTopics: [...TOPIC_CHANGE, ...TOPIC, 'TOPIC_DELETION_DISABLED'],
  CreatePartitions: [...TOPIC_CHANGE, ...TOPIC, 'INVALID_PARTITIONS', 'INVALID_REPLICA_ASSIGNMENT'],
  DeleteRecords: [...LEADER, 'OFFSET_OUT_OF_RANGE', 'POLICY_VIOLATION', 'REQUEST_TIMED_OUT'],
  DescribeCluster: [],
  DescribeConfigs: [...TOPIC, 'INVALID_REQUEST'],
  AlterConfigs: CONFIG_CHANGE,
  ListGroups: ['COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE'],
  DescribeGroups: GROUP,
  DeleteGroups: [...GROUP, 'NON_EMPTY_GROUP', 'GROUP_ID_NOT_FOUND'],
  CreateAcls: [...CONTROLLER, 'SECURITY_DISABLED'],
  DescribeAcls: ['CLUSTER_AUTHORIZATION_FAILED', 'SECURITY_DISABLED'],
  DeleteAcls: [...CONTROLLER, 'SECURITY_DISABLED'],
  AlterPartitionReassignments: [...CONTROLLER, 'UNKNOWN_TOPIC_OR_PARTITION', 'INVALID_REPLICA_ASSIGNMENT'],
  ListPartitionReassignments: CONTROLLER
}

const SEQUENCE = ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID', 'INVALID_PRODUCER_EPOCH'] as const
export const IDEMPOTENT_ERRORS: ErrorsByApi = { Produce: [...SEQUENCE, 'CLUSTER_AUTHORIZATION_FAILED'] }
export const TRANSACTIONAL_ERRORS: ErrorsByApi = {
  FindCoordinator: ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED'],
  InitProducerId: [...OWNER, 'PRODUCER_FENCED', 'INVALID_TRANSACTION_TIMEOUT'],
  Produce: [...SEQUENCE, ...TRANSACTION]
}

/** A broker can return these although the request has taken effect. */
const ERRORS_AFTER: ErrorsByApi = {
  Produce: ['NOT_ENOUGH_REPLICAS_AFTER_APPEND', 'REQUEST_TIMED_OUT', 'NOT_LEADER_OR_FOLLOWER', 'UNKNOWN_SERVER_ERROR'],
  InitProducerId: ['NOT_COORDINATOR'],
  OffsetCommit: ['NOT_COORDINATOR'],
  TxnOffsetCommit: ['NOT_COORDINATOR'],
  EndTxn: ['NOT_COORDINATOR', 'UNKNOWN_SERVER_ERROR'],
  CreateTopics: ['REQUEST_TIMED_OUT'],
  DeleteTopics: ['REQUEST_TIMED_OUT'],
  CreatePartitions: ['REQUEST_TIMED_OUT']
}

export function faultsOfRequest(target: string, more: ErrorsByApi = {}): Fault[] {
  const listed = ERRORS[target]
  if (listed === undefined) throw new Error(`the client sends ${target}; list its errors in faults.ts`)
  const faults: Fault[] = CONNECTION_FAULTS.map(kind => ({ target, kind, duration: 'once' }))
  faults.push(
    { target, kind: 'closed before', duration: 'briefly' },
    { target, kind: 'closed after', duration: 'lasting' },
    { target, kind: 'silence', duration: 'lasting' }
  )
  for (const error of new Set<ErrorName>([...listed, ...(more[target] ?? []), 'UNKNOWN_SERVER_ERROR'])) {
    for (const duration of ['once', 'lasting'] as const) faults.push({ target, kind: 'error', error, duration })
  }
  for (const error of ERRORS_AFTER[target] ?? []) faults.push({ target, kind: 'error after', error, duration: 'once' })
  return faults
}

export function faultsOfCallback(target: string): Fault[] {
  return (['once', 'briefly', 'lasting'] as const).map(duration => ({ target, kind: 'throws', duration }))
}

export function nameOf({ target, kind, error, duration }: Fault): string {
  return `${target}, ${kind.replace('error', String(error))}, ${duration}`
}

export const isPermanent = ({ error }: Fault): boolean => error !== undefined && !isRetriable(ErrorCode[error])
