// Creates and deletes ACLs (AclControlManager.java, AclApis.scala). Each ACL and each filter succeeds or fails on its own,
// unless the request as a whole is too large.
import {
  type Acl,
  type AclFilter,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource,
  CLUSTER_NAME,
  filterRefusal,
  matchesFilter
} from '../../../protocol/acls.ts'
import { rangeOf } from '../../../protocol/address-ranges.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type Decision, DONE, type Outcome, RECORDS_MAX, type Rules, recordFor, refused } from '../decision.ts'

/** The first metadata.version in which a host may be a range of addresses (4.4-IV1, KIP-1276). */
const LEVEL_WITH_RANGES = 32
/** The maximum number of ACLs that one controller decision creates, so that the decision does not block the event loop
 *  for long. */
const STEP_ACLS = 250
/** The maximum number of characters in the ACLs of one decision. A character takes up to 3 bytes, so the record batch
 *  stays below 8 MiB, the maximum batch size of Kafka's metadata log. */
const STEP_CHARACTERS_MAX = 2_000_000
/** The maximum number of comparisons of a filter with an ACL in one DeleteAcls request, so that the request does not
 *  block the event loop for long. */
const COMPARISONS_MAX = 2_000_000
/** Limits the size of a DeleteAcls response, which repeats an ACL for each filter that matches it. */
const MATCHES_MAX = 5 * RECORDS_MAX

const TOO_LONG = refused(
  ErrorCode.POLICY_VIOLATION,
  'the names are too long for one request; create fewer ACLs at once'
)
const TOO_WIDE = refused(
  ErrorCode.INVALID_REQUEST,
  `the request has too many filters, or they match more than ${RECORDS_MAX} ACLs; delete the ACLs in several requests`
)

type Stored = Acl & { readonly id: Uuid }

/** Splits the ACLs of a request into steps. The controller commits each step separately. DENY ACLs come first, so that
 *  an ALLOW ACL never takes effect while a DENY ACL from the same request is still missing. */
export function creationSteps<T extends Acl>(acls: readonly T[]): T[][] {
  const denies = (acl: Acl): boolean => acl.permissionType === AclPermission.DENY
  const ordered = [...acls.filter(denies), ...acls.filter(each => !denies(each))]
  return Array.from({ length: Math.ceil(acls.length / STEP_ACLS) }, (_, at) =>
    ordered.slice(at * STEP_ACLS, (at + 1) * STEP_ACLS)
  )
}

/** An ACL that exists already is not stored again, and counts as created. */
export function decideCreateAcls(
  image: MetadataImage,
  acls: readonly Acl[],
  { random }: Pick<Rules, 'random'>
): Decision<Outcome[]> {
  const length = acls.reduce((sum, acl) => sum + acl.resourceName.length + acl.principal.length + acl.host.length, 0)
  if (length > STEP_CHARACTERS_MAX) return { records: [], response: acls.map(() => TOO_LONG) }
  const response = acls.map(acl => refusalOf(acl, image.metadataVersion) ?? DONE)
  const missing = new Map(acls.filter((_, index) => response[index] === DONE).map(acl => [aclKeyOf(acl), acl]))
  const names = new Set(acls.map(each => each.resourceName))
  const principals = new Set(acls.map(each => each.principal))
  for (const acl of image.acls.values()) {
    // Rule out most ACLs by resource name and principal first, because building a key is expensive.
    if (names.has(acl.resourceName) && principals.has(acl.principal)) missing.delete(aclKeyOf(acl))
  }
  const make = recordFor(image)
  const records = Array.from(missing.values(), acl => make('AccessControlEntryRecord', { id: random.uuid(), ...acl }))
  return { records, response }
}

export function aclKeyOf({
  resourceType,
  resourceName,
  patternType,
  principal,
  host,
  operation,
  permissionType
}: Acl): string {
  return JSON.stringify([resourceType, resourceName, patternType, principal, host, operation, permissionType])
}

function refusalOf(acl: Acl, metadataVersion: number): Outcome | null {
  const reason = codesRefusal(acl) ?? namesRefusal(acl)
  if (reason !== null) return refused(ErrorCode.INVALID_REQUEST, reason)
  if (!acl.host.includes('/')) return null
  if (metadataVersion < LEVEL_WITH_RANGES) {
    return refused(ErrorCode.UNSUPPORTED_VERSION, 'a range of addresses needs metadata.version 4.4-IV1 or later')
  }
  if (rangeOf(acl.host) !== null) return null
  return refused(ErrorCode.INVALID_REQUEST, 'the host is not a range of addresses such as 10.0.0.0/8 or 2001:db8::/32')
}

function codesRefusal({ resourceType, patternType, operation, permissionType }: Acl): string | null {
  const isOneOf = (codes: { readonly ANY: number }, code: number): boolean =>
    code !== codes.ANY && Object.values(codes).includes(code)
  if (!isOneOf(AclResource, resourceType)) return `an ACL cannot have the resource type ${resourceType}`
  if (!isOneOf(AclPattern, patternType) || patternType === AclPattern.MATCH)
    return 'the pattern type must be LITERAL or PREFIXED'
  if (!isOneOf(AclOperation, operation)) return `an ACL cannot have the operation ${operation}`
  return isOneOf(AclPermission, permissionType) ? null : 'the permission type must be ALLOW or DENY'
}

function namesRefusal({ resourceType, resourceName, principal, host }: Acl): string | null {
  if (resourceType === AclResource.CLUSTER && resourceName !== CLUSTER_NAME)
    return `the name of the cluster resource must be ${CLUSTER_NAME}`
  if (resourceName === '') return 'the resource name is empty'
  if (!principal.includes(':')) return 'the principal needs a type and a name, as in User:alice'
  return host === '' ? 'the host is empty; * matches all hosts' : null
}

export interface DeletedAcls extends Outcome {
  readonly matchingAcls?: readonly Acl[]
}

export function decideDeleteAcls(image: MetadataImage, filters: readonly AclFilter[]): Decision<DeletedAcls[]> {
  const refusal = { records: [], response: filters.map(() => TOO_WIDE) }
  if (filters.length > RECORDS_MAX) return refusal
  const candidatesOf = candidatesIn([...image.acls.values()], filters)
  if (filters.reduce((sum, filter) => sum + candidatesOf(filter).length, 0) > COMPARISONS_MAX) return refusal
  const ids = new Set<Uuid>()
  const response: DeletedAcls[] = []
  let matches = 0
  for (const filter of filters) {
    const reason = filterRefusal(filter)
    const matchingAcls = reason === null ? candidatesOf(filter).filter(acl => matchesFilter(acl, filter)) : []
    for (const { id } of matchingAcls) ids.add(id)
    matches += matchingAcls.length
    if (ids.size > RECORDS_MAX || matches > MATCHES_MAX) return refusal
    response.push(reason === null ? { ...DONE, matchingAcls } : refused(ErrorCode.INVALID_REQUEST, reason))
  }
  const make = recordFor(image)
  return { records: Array.from(ids, id => make('RemoveAccessControlEntryRecord', { id })), response }
}

/** Returns a function that gives the ACLs which a filter could match. Admin tools send one filter for each ACL to
 *  delete, so comparing every filter with every ACL would be slow. The ACLs are therefore indexed by resource name and
 *  by principal. */
function candidatesIn(all: readonly Stored[], filters: readonly AclFilter[]): (filter: AclFilter) => readonly Stored[] {
  const byName = new Map(filters.map(each => [each.resourceNameFilter, [] as Stored[]]))
  const byPrincipal = new Map(filters.map(each => [each.principalFilter, [] as Stored[]]))
  byName.delete(null)
  byPrincipal.delete(null)
  for (const acl of all) {
    byName.get(acl.resourceName)?.push(acl)
    byPrincipal.get(acl.principal)?.push(acl)
  }
  return ({ patternTypeFilter, resourceNameFilter, principalFilter }) => {
    const ofName = patternTypeFilter === AclPattern.MATCH ? all : (byName.get(resourceNameFilter) ?? all)
    const ofPrincipal = byPrincipal.get(principalFilter) ?? all
    return ofName.length < ofPrincipal.length ? ofName : ofPrincipal
  }
}
