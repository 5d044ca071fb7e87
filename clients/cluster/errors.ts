// What each error means to a client. An error is retried unless it is known to be permanent.
import type { Operation } from '../../protocol/acls.ts'
import { ErrorCode, type ErrorName, errorMessage, errorName } from '../../protocol/errors.ts'
import { type FailureCode, isFailure, MoldauError } from '../../protocol/failure.ts'

/** Codes that are not listed, including those of later brokers, mean 'retry': with fresh metadata, and at the current
 *  coordinator. Such a request may have had its effect. */
const MEANINGS = {
  /** The request had no effect, and is repeated at the same broker. */
  busy: ['CONCURRENT_TRANSACTIONS', 'COORDINATOR_LOAD_IN_PROGRESS', 'UNSTABLE_OFFSET_COMMIT'],
  /** The member's generation is over. */
  rejoin: [
    'FENCED_MEMBER_EPOCH',
    'ILLEGAL_GENERATION',
    'MEMBER_ID_REQUIRED',
    'REBALANCE_IN_PROGRESS',
    'STALE_MEMBER_EPOCH',
    'UNKNOWN_MEMBER_ID'
  ],
  /** The producer's epoch is not the current one. From a transaction coordinator, this is final. */
  fenced: ['INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED'],
  /** This leader lacks the producer's previous batch. Another replica may have it. */
  'sequence-gap': ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID'],
  'too-large': ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'],
  /** The same request would fail again. */
  permanent: [
    // Permissions and logins
    'CLUSTER_AUTHORIZATION_FAILED',
    'DELEGATION_TOKEN_AUTH_DISABLED',
    'DELEGATION_TOKEN_AUTHORIZATION_FAILED',
    'DELEGATION_TOKEN_EXPIRED',
    'DELEGATION_TOKEN_NOT_FOUND',
    'DELEGATION_TOKEN_OWNER_MISMATCH',
    'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
    'GROUP_AUTHORIZATION_FAILED',
    'ILLEGAL_SASL_STATE',
    'INVALID_PRINCIPAL_TYPE',
    'PRINCIPAL_DESERIALIZATION_FAILURE',
    'SASL_AUTHENTICATION_FAILED',
    'SECURITY_DISABLED',
    'TOPIC_AUTHORIZATION_FAILED',
    'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
    'UNACCEPTABLE_CREDENTIAL',
    'UNSUPPORTED_SASL_MECHANISM',
    // Requests of any kind
    'INCONSISTENT_CLUSTER_ID',
    'INVALID_REGULAR_EXPRESSION',
    'INVALID_REQUEST',
    'MISMATCHED_ENDPOINT_TYPE',
    'POLICY_VIOLATION',
    'UNSUPPORTED_ENDPOINT_TYPE',
    'UNSUPPORTED_VERSION',
    // Records
    'DUPLICATE_SEQUENCE_NUMBER',
    'INVALID_FETCH_SIZE',
    'INVALID_RECORD',
    'INVALID_REQUIRED_ACKS',
    'INVALID_TIMESTAMP',
    'INVALID_TOPIC_EXCEPTION',
    'OFFSET_MOVED_TO_TIERED_STORAGE',
    'OFFSET_OUT_OF_RANGE',
    'UNSUPPORTED_COMPRESSION_TYPE',
    'UNSUPPORTED_FOR_MESSAGE_FORMAT',
    // Groups
    'FENCED_INSTANCE_ID',
    'GROUP_DELETION_FAILED',
    'GROUP_ID_NOT_FOUND',
    'GROUP_MAX_SIZE_REACHED',
    'GROUP_SUBSCRIBED_TO_TOPIC',
    'INCONSISTENT_GROUP_PROTOCOL',
    'INVALID_COMMIT_OFFSET_SIZE',
    'INVALID_GROUP_ID',
    'INVALID_RECORD_STATE',
    'INVALID_SESSION_TIMEOUT',
    'NON_EMPTY_GROUP',
    'OFFSET_METADATA_TOO_LARGE',
    'UNRELEASED_INSTANCE_ID',
    'UNSUPPORTED_ASSIGNOR',
    // Transactions
    'INVALID_PRODUCER_ID_MAPPING',
    'INVALID_TRANSACTION_TIMEOUT',
    'INVALID_TXN_STATE',
    'TRANSACTION_ABORTABLE',
    'TRANSACTION_COORDINATOR_FENCED',
    'TRANSACTIONAL_ID_NOT_FOUND',
    // Administration
    'BROKER_ID_NOT_REGISTERED',
    'CONTROLLER_ID_NOT_REGISTERED',
    'DUPLICATE_RESOURCE',
    'DUPLICATE_VOTER',
    'FEATURE_UPDATE_FAILED',
    'INCONSISTENT_VOTER_SET',
    'INELIGIBLE_REPLICA',
    'INVALID_CONFIG',
    'INVALID_PARTITIONS',
    'INVALID_REPLICA_ASSIGNMENT',
    'INVALID_REPLICATION_FACTOR',
    'INVALID_UPDATE_VERSION',
    'INVALID_VOTER_KEY',
    'LOG_DIR_NOT_FOUND',
    'NO_REASSIGNMENT_IN_PROGRESS',
    'REASSIGNMENT_IN_PROGRESS',
    'RESOURCE_NOT_FOUND',
    'TOPIC_ALREADY_EXISTS',
    'TOPIC_DELETION_DISABLED',
    'UNKNOWN_CONTROLLER_ID',
    'VOTER_NOT_FOUND'
  ]
} satisfies Record<string, ErrorName[]>

export type Meaning = keyof typeof MEANINGS | 'retry'

const BY_CODE = new Map<number, Meaning>(
  Object.entries(MEANINGS).flatMap(([meaning, names]) => names.map(name => [ErrorCode[name], meaning as Meaning]))
)
const LOST: readonly FailureCode[] = ['ERR_REFUSED', 'ERR_DISCONNECTED', 'ERR_TIMEOUT']

export const meaningOf = (code: number): Meaning => BY_CODE.get(code) ?? 'retry'

export function isTransient(code: number): boolean {
  return code !== ErrorCode.NONE && (meaningOf(code) === 'retry' || meaningOf(code) === 'busy')
}

/** True if the request got no response. */
export const isLost = (error: unknown): boolean => isFailure(error) && LOST.includes(error.code)

/** Whether a later attempt may succeed. Code that calls the application reports its errors as lost connections. */
export function mayPass(error: unknown): boolean {
  return isLost(error) || (error instanceof ResponseError && isTransient(error.errorCode))
}

/** The code that decides about a response with one code for each partition. A permanent error takes precedence. */
export function decisiveCode(codes: readonly number[]): number {
  const errors = codes.filter(each => each !== ErrorCode.NONE)
  const causes = errors.filter(each => each !== ErrorCode.OPERATION_NOT_ATTEMPTED)
  return causes.find(each => !isTransient(each)) ?? causes[0] ?? errors[0] ?? ErrorCode.NONE
}

/** The authorization error codes, each with the type of the resource that it refers to. */
export const DENIED_RESOURCES: Readonly<Record<number, string>> = {
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED]: 'topic',
  [ErrorCode.GROUP_AUTHORIZATION_FAILED]: 'group',
  [ErrorCode.CLUSTER_AUTHORIZATION_FAILED]: 'cluster',
  [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED]: 'transactional id'
}

/** An error code in a response. */
export class ResponseError extends MoldauError {
  readonly errorCode: number
  /** The message without `what` and without the name of the error code. */
  readonly reason: string

  /** `what` names the topic, group or partition. `message` is the broker's own message. It is used if present, because
   *  it is more precise. `needed` is the operation to name if the error is an authorization error. */
  constructor(errorCode: number, what: string, message?: string | null, needed?: Operation) {
    // For an authorization error the broker's message is not used, because Kafka may put a dump of the whole request in
    // that message.
    const permission = needed === undefined ? 'a permission' : `the permission ${needed}`
    const resource = DENIED_RESOURCES[errorCode]
    const denial = resource && `this user lacks ${permission} on the ${resource}; see 'moldau acl allow'`
    const reason = denial || message || errorMessage(errorCode)
    super('ERR_REQUEST_FAILED', `${what}: ${reason} (${errorName(errorCode)})`)
    this.errorCode = errorCode
    this.reason = reason
  }
}

/** The arguments are those of ResponseError. */
export function throwIfError(errorCode: number, what: string, message?: string | null, needed?: Operation): void {
  if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, what, message, needed)
}

export function hasErrorCode(error: unknown, errorCode: number): boolean {
  return error instanceof ResponseError && error.errorCode === errorCode
}

export function hasMeaning(error: unknown, meaning: Meaning): boolean {
  return error instanceof ResponseError && meaningOf(error.errorCode) === meaning
}
