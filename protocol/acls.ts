// The representation of ACLs in requests and metadata records: the codes of ACL fields, and the filters of DescribeAcls
// and DeleteAcls (KIP-140, KIP-290). ANY and MATCH occur only in filters.

export const AclResource = {
  ANY: 1,
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7
} as const
export const AclPattern = { ANY: 1, MATCH: 2, LITERAL: 3, PREFIXED: 4 } as const
export const AclPermission = { ANY: 1, DENY: 2, ALLOW: 3 } as const
export const AclOperation = {
  ANY: 1,
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15
} as const

export type ResourceKind = Exclude<keyof typeof AclResource, 'ANY'>
export type Operation = Exclude<keyof typeof AclOperation, 'ANY' | 'ALL'>

/** The name of the only resource of the type CLUSTER. */
export const CLUSTER_NAME = 'kafka-cluster'
/** The wildcard. As a literal resource name, it matches all resources of a type. As a host, it matches all
 *  addresses. */
export const WILDCARD = '*'
export const EVERY_USER = 'User:*'

/** The operations that have a meaning for each type of resource (AclEntry.supportedOperations). */
export const OPERATIONS_OF: Readonly<Record<ResourceKind, readonly Operation[]>> = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: ['CREATE', 'ALTER', 'DESCRIBE', 'CLUSTER_ACTION', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE', 'TWO_PHASE_COMMIT'],
  DELEGATION_TOKEN: ['DESCRIBE'],
  USER: ['CREATE_TOKENS', 'DESCRIBE_TOKENS']
}

/** The value of an authorized-operations field in a response if the client did not request that field (KIP-430). */
export const OPERATIONS_NOT_ASKED = -2147483648

export interface Acl {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

/** A field that is null or ANY matches every ACL. */
export interface AclFilter {
  readonly resourceTypeFilter: number
  readonly resourceNameFilter: string | null
  readonly patternTypeFilter: number
  readonly principalFilter: string | null
  readonly hostFilter: string | null
  readonly operation: number
  readonly permissionType: number
}

/** Returns why a filter is invalid, or null. */
export function filterRefusal(filter: AclFilter): string | null {
  return (
    codeRefusal('resource type', AclResource, filter.resourceTypeFilter) ??
    codeRefusal('pattern type', AclPattern, filter.patternTypeFilter) ??
    codeRefusal('operation', AclOperation, filter.operation) ??
    codeRefusal('permission type', AclPermission, filter.permissionType)
  )
}

function codeRefusal(field: string, codes: Readonly<Record<string, number>>, code: number): string | null {
  return Object.values(codes).includes(code) ? null : `there is no ${field} with the code ${code}`
}

/** Principals, hosts and operations are compared as they are written: a filter for one user does not match `User:*`. */
export function matchesFilter(acl: Acl, filter: AclFilter): boolean {
  return (
    (filter.resourceTypeFilter === AclResource.ANY || filter.resourceTypeFilter === acl.resourceType) &&
    (filter.operation === AclOperation.ANY || filter.operation === acl.operation) &&
    (filter.permissionType === AclPermission.ANY || filter.permissionType === acl.permissionType) &&
    (filter.principalFilter === null || filter.principalFilter === acl.principal) &&
    (filter.hostFilter === null || filter.hostFilter === acl.host) &&
    matchesPattern(acl, filter)
  )
}

function matchesPattern({ patternType, resourceName }: Acl, filter: AclFilter): boolean {
  const { patternTypeFilter: wanted, resourceNameFilter: name } = filter
  if (wanted !== AclPattern.MATCH) {
    return (wanted === AclPattern.ANY || wanted === patternType) && (name === null || name === resourceName)
  }
  if (name === null) return true
  if (patternType === AclPattern.PREFIXED) return name.startsWith(resourceName)
  return name === resourceName || resourceName === WILDCARD
}

/** `needed` is, for example, "Read on topic orders". */
export function missingPermissionText(principal: string, needed: string): string {
  return `${principal} lacks a permission: this needs ${needed}`
}
