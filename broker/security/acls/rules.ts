// The rules of Kafka's StandardAuthorizer, as pure functions. A super user may do everything. For all other users, a
// DENY ACL wins over an ALLOW ACL. If neither matches, the operation is denied, unless the resource has no ACL at all
// and allow.everyone.if.no.acl.found is set.
import {
  type Acl,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource,
  type Operation,
  type ResourceKind
} from '../../../protocol/acls.ts'
import { AclIndex, type Requester } from './acl-index.ts'

export interface Policy {
  readonly acls: AclIndex
  readonly superUsers: ReadonlySet<string>
  readonly allowsIfNoAcl: boolean
}

export interface Verdict {
  readonly isAllowed: boolean
  readonly reason: 'super-user' | 'denied-by-acl' | 'allowed-by-acl' | 'no-acl-allows' | 'resource-has-no-acl'
  /** The ACL that determined the result, if there is one. */
  readonly acl: Acl | null
}

/** A set of operations is a bit field, in which the code of an operation is the position of its bit. */
export const ALL_OPERATIONS = 0xffff

export function bitOf(operation: Operation): number {
  return 1 << AclOperation[operation]
}

/** The operations that an ALLOW ACL implies in addition to its own operation. A DENY ACL implies nothing. */
const IMPLIED: Readonly<Record<number, number>> = {
  [AclOperation.READ]: bitOf('DESCRIBE'),
  [AclOperation.WRITE]: bitOf('DESCRIBE'),
  [AclOperation.DELETE]: bitOf('DESCRIBE'),
  [AclOperation.ALTER]: bitOf('DESCRIBE'),
  [AclOperation.ALTER_CONFIGS]: bitOf('DESCRIBE_CONFIGS')
}

/** `superUsers` is the value of super.users. The entries are separated by semicolons, because principals may contain
 *  commas. */
export function policyOf(acls: readonly Acl[], superUsers: string, allowsIfNoAcl: boolean): Policy {
  const index = new AclIndex()
  for (const [position, acl] of acls.entries()) index.set(String(position), acl)
  const names = superUsers.split(';').map(each => each.trim())
  return { acls: index, superUsers: new Set(names.filter(each => each !== '')), allowsIfNoAcl }
}

/** Decides about one operation, and returns the reason. */
export function judge(
  policy: Policy,
  caller: Requester,
  operation: Operation,
  kind: ResourceKind,
  name: string
): Verdict {
  if (policy.superUsers.has(caller.principal)) return { isAllowed: true, reason: 'super-user', acl: null }
  const acls = policy.acls.ofResource(caller, AclResource[kind], name)
  if (acls === null) return { isAllowed: policy.allowsIfNoAcl, reason: 'resource-has-no-acl', acl: null }
  const matching = acls.filter(each => covers(each, operation))
  const acl = matching.find(denies) ?? matching[0]
  if (acl === undefined) return { isAllowed: false, reason: 'no-acl-allows', acl: null }
  return { isAllowed: !denies(acl), reason: denies(acl) ? 'denied-by-acl' : 'allowed-by-acl', acl }
}

/** Returns the set of all operations that `judge` allows. */
export function allowedOperations(policy: Policy, caller: Requester, kind: ResourceKind, name: string): number {
  if (policy.superUsers.has(caller.principal)) return ALL_OPERATIONS
  const acls = policy.acls.ofResource(caller, AclResource[kind], name)
  if (acls === null) return policy.allowsIfNoAcl ? ALL_OPERATIONS : 0
  let allowed = 0
  let denied = 0
  for (const acl of acls) {
    if (denies(acl)) denied |= operationsOf(acl)
    else allowed |= operationsOf(acl)
  }
  return allowed & ~denied
}

/** Whether the operation is allowed on at least one possible resource name (Authorizer.authorizeByResourceType,
 *  KIP-679). */
export function allowsSome(policy: Policy, caller: Requester, operation: Operation, kind: ResourceKind): boolean {
  const isAllowed = (name: string): boolean => judge(policy, caller, operation, kind, name).isAllowed
  // A stand-in for any name that has no ACL of its own. No topic name contains this character.
  const other = '\0'
  if (isAllowed(other)) return true
  return policy.acls
    .ofCaller(caller)
    .filter(acl => acl.resourceType === AclResource[kind] && !denies(acl) && covers(acl, operation))
    .some(acl => isAllowed(acl.patternType === AclPattern.PREFIXED ? acl.resourceName + other : acl.resourceName))
}

function denies(acl: Acl): boolean {
  return acl.permissionType !== AclPermission.ALLOW
}

function covers(acl: Acl, operation: Operation): boolean {
  return (operationsOf(acl) & bitOf(operation)) !== 0
}

function operationsOf(acl: Acl): number {
  if (acl.operation === AclOperation.ALL) return ALL_OPERATIONS
  return (1 << acl.operation) | (denies(acl) ? 0 : (IMPLIED[acl.operation] ?? 0))
}
