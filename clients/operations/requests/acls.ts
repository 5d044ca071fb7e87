// Lists, adds and removes ACLs. In this file, the fields of an ACL hold Kafka's names instead of the protocol's numeric
// codes.
import {
  type Acl,
  type AclFilter,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource,
  type Operation,
  type ResourceKind,
  WILDCARD
} from '../../../protocol/acls.ts'
import { addressOf } from '../../../protocol/address-ranges.ts'
import { deleteMatchingAcls, findAcls, storeAcls } from './acl-requests.ts'
import type { Remote } from './remote.ts'

export interface NamedAcl {
  readonly principal: string
  readonly permission: 'ALLOW' | 'DENY'
  readonly operation: Operation | 'ALL'
  readonly resourceType: ResourceKind
  readonly patternType: 'LITERAL' | 'PREFIXED'
  readonly resourceName: string
  readonly host: string
}

/** A missing field matches every ACL. The pattern type MATCH selects all ACLs that apply to the resource name. */
export type AclSelection = Partial<Omit<NamedAcl, 'patternType'> & { readonly patternType: keyof typeof AclPattern }>

/** Returns the ACLs ordered by principal and resource. Rejects with SECURITY_DISABLED if there is no authorizer. */
export async function listAcls(remote: Remote, selection: AclSelection = {}): Promise<NamedAcl[]> {
  const resources = await findAcls(remote, filterOf(selection))
  return sorted(resources.flatMap(resource => resource.acls.map(acl => named({ ...resource, ...acl }))))
}

/** An ACL that exists already is not an error. */
export async function addAcls(remote: Remote, acls: readonly NamedAcl[]): Promise<void> {
  await storeAcls(
    remote,
    acls.map(each => ({ ...coded(each), host: javaHost(each.host) }))
  )
}

/** Returns the ACLs that were removed. */
export async function removeAcls(remote: Remote, selections: readonly AclSelection[]): Promise<NamedAcl[]> {
  const results = await remote.persist(() => deleteMatchingAcls(remote, selections.map(filterOf)))
  return sorted(results.flatMap(each => each.matchingAcls).map(named))
}

/** Spells an IPv6 address as Java does, such as 0:0:0:0:0:0:0:1, because Kafka may compare the host of an ACL as text. */
export function javaHost(host: string): string {
  const address = /^[\da-f:]+$/i.test(host) ? addressOf(host) : null
  // `addressOf` marks an IPv6 address with an extra leading hex digit, which `slice` removes. Only IPv6 gives eight
  // groups.
  const groups = address?.toString(16).slice(1).match(/.{4}/g)
  return groups?.length === 8 ? groups.map(group => group.replace(/^0+(?=.)/, '')).join(':') : host
}

/** Adds the prefix `User:` to a name without a principal type. A colon after an equals sign does not indicate a
 *  principal type, because that colon is part of a certificate's subject. */
export function principalOf(name: string): string {
  return /^[A-Za-z]+:/.test(name) ? name.replace(/^user:/i, 'User:') : `User:${name}`
}

/** Formats an ACL: "ALLOW User:alice to WRITE on topic orders from 10.0.0.1". */
export function aclText(acl: NamedAcl): string {
  const from = acl.host === WILDCARD ? '' : ` from ${acl.host}`
  return `${acl.permission} ${acl.principal} to ${acl.operation} on ${resourceText(acl)}${from}`
}

export function resourceText(resource: Pick<NamedAcl, 'resourceType' | 'resourceName'> & AclSelection): string {
  const { resourceType, resourceName, patternType } = resource
  if (resourceType === 'CLUSTER') return 'the cluster'
  const kind = resourceType.toLowerCase().replace('_', ' ')
  if (patternType === 'PREFIXED') return `every ${kind} that begins with ${resourceName}`
  return resourceName === WILDCARD ? `every ${kind}` : `${kind} ${resourceName}`
}

export function coded(acl: NamedAcl): Acl {
  return {
    principal: acl.principal,
    permissionType: AclPermission[acl.permission],
    operation: AclOperation[acl.operation],
    resourceType: AclResource[acl.resourceType],
    patternType: AclPattern[acl.patternType],
    resourceName: acl.resourceName,
    host: acl.host
  }
}

export function named(acl: Acl): NamedAcl {
  return {
    principal: acl.principal,
    permission: nameOf(AclPermission, acl.permissionType),
    operation: nameOf(AclOperation, acl.operation),
    resourceType: nameOf(AclResource, acl.resourceType),
    patternType: nameOf(AclPattern, acl.patternType),
    resourceName: acl.resourceName,
    host: acl.host
  } as NamedAcl
}

export async function selectedAcls(remote: Remote, selections: readonly AclSelection[]): Promise<NamedAcl[]> {
  return sorted((await Promise.all(selections.map(each => listAcls(remote, each)))).flat())
}

/** Orders ACLs by principal and resource, and removes duplicates. */
export function sorted(acls: readonly NamedAcl[]): NamedAcl[] {
  const keyOf = (acl: NamedAcl): string => [acl.principal, acl.resourceType, acl.resourceName, aclText(acl)].join('\0')
  return [...new Map(acls.map(acl => [keyOf(acl), acl]))].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, acl]) => acl)
}

function nameOf(codes: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(codes).find(name => codes[name] === code) ?? 'UNKNOWN'
}

function filterOf(selection: AclSelection): AclFilter {
  return {
    principalFilter: selection.principal ?? null,
    permissionType: AclPermission[selection.permission ?? 'ANY'],
    operation: AclOperation[selection.operation ?? 'ANY'],
    resourceTypeFilter: AclResource[selection.resourceType ?? 'ANY'],
    patternTypeFilter: AclPattern[selection.patternType ?? 'ANY'],
    resourceNameFilter: selection.resourceName ?? null,
    hostFilter: selection.host ?? null
  }
}
