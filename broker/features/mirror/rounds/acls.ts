// Follows the source's ACLs for the mirrored topics, for groups and for transactional ids, with each DENY that limits
// one of them. Those of the cluster would give permissions on this one, and are left out. The id of a copied ACL is a hash
// of the ACL and of the mirror's id, so the mirror recognizes its own ones, and removes no other.
import { createHash } from 'node:crypto'
import { type Acl, AclOperation, AclPattern, AclPermission, AclResource, WILDCARD } from '../../../../protocol/acls.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { describeAcls } from '../../../../protocol/messages/describe-acls.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { aclKeyOf, creationSteps } from '../../../../replication/controller/security/acls.ts'
import { promotedTopicsOf } from '../../../../replication/metadata/mirror-state.ts'
import type { MirrorContext } from '../context.ts'
import { unlessUnsupported } from '../source/settings.ts'
import type { Source } from '../source/source.ts'
import { change } from '../steps.ts'
import { copiesAclsFromHere } from './reversal.ts'
import { type Findings, NO_FINDINGS, obstaclesOf } from './rounds.ts'

type Stored = Acl & { readonly id: Uuid }

export interface AclChanges {
  readonly added: Stored[]
  readonly removed: Stored[]
}

export const NO_AUTHORIZER = 'the ACLs cannot be copied, because the source has no authorizer'
const EVERYBODY = `User:${WILDCARD}`
const UP_TO = 3
const EVERY_ACL = {
  resourceTypeFilter: AclResource.ANY,
  resourceNameFilter: null,
  patternTypeFilter: AclPattern.ANY,
  principalFilter: null,
  hostFilter: null,
  operation: AclOperation.ANY,
  permissionType: AclPermission.ANY
}

/** `planned` are the names of the topics that are about to be created. */
export async function followAcls(context: MirrorContext, planned: readonly string[]): Promise<Findings> {
  const { parts, mirror } = context
  if (!mirror.settings.copiesAcls) return NO_FINDINGS
  const found = await readAcls(await context.source())
  if (typeof found === 'string') return { obstacles: obstaclesOf(null, [found]), notes: [] }
  const isMutual = mirror.settings.isReverse === true && (await copiesAclsFromHere(parts, await context.source()))
  const { image } = parts.metadata
  const topics = {
    mirrored: [...context.topics().keys(), ...planned],
    promoted: promotedTopicsOf(image, mirror.name).map(each => each.name)
  }
  const { added: missing, removed } = aclChanges(mirror.id, found, topics, [...image.acls.values()])
  // A permission that was just taken away here must not return from its copy at the source.
  const added = isMutual
    ? missing.filter(coversAny(topics.mirrored)).filter(each => isDeny(each) || !isOfSeveral(each))
    : missing
  const refusals: string[] = []
  const apply = async (adds: readonly Stored[], removes: readonly Stored[]): Promise<void> => {
    for (const some of creationSteps(adds))
      refusals.push(...(await change(parts, mirror, { kind: 'acls', added: some, removed: [] })))
    for (const some of creationSteps(removes))
      refusals.push(...(await change(parts, mirror, { kind: 'acls', added: [], removed: some.map(each => each.id) })))
  }
  // Permissions are widened only when all that limits them is in place. An ALLOW that replaces another one comes first.
  await apply(added.filter(isDeny), [])
  await apply(
    refusals.length > 0 ? [] : added.filter(each => !isDeny(each)),
    removed.filter(each => !isDeny(each))
  )
  if (refusals.length === 0) await apply([], removed.filter(isDeny))
  const hasEffect = Boolean(parts.config.get('authorizer.class.name'))
  return {
    obstacles: obstaclesOf(null, refusals),
    notes: hasEffect ? [] : ['the ACLs have no effect here, because the brokers have no authorizer.class.name']
  }
}

/** Returns the reason if the source does not tell. */
export async function readAcls(source: Source): Promise<Acl[] | string> {
  const { errorCode, resources } = await source.any(describeAcls, UP_TO, EVERY_ACL).catch(error => {
    unlessUnsupported(error)
    return { errorCode: ErrorCode.UNSUPPORTED_VERSION, resources: [] }
  })
  if (errorCode === ErrorCode.NONE)
    return resources.flatMap(({ acls, ...resource }) => acls.map(each => ({ ...resource, ...each })))
  if (errorCode === ErrorCode.SECURITY_DISABLED) return NO_AUTHORIZER
  const isDenied = errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const why = isDenied ? "the source's user lacks the permission Describe on the cluster" : errorName(errorCode)
  return `the ACLs cannot be copied: ${why}`
}

export function aclChanges(
  mirrorId: string,
  found: readonly Acl[],
  { mirrored, promoted }: Readonly<Record<'mirrored' | 'promoted', readonly string[]>>,
  present: readonly Stored[]
): AclChanges {
  const idOf = (acl: Acl): Uuid =>
    createHash('sha256')
      .update(mirrorId + aclKeyOf(acl))
      .digest()
      .subarray(0, 16)
      .toString('base64url')
  const coversMirrored = coversAny(mirrored)
  const coversPromoted = coversAny(promoted)
  // Its producers lose their permissions at the source, and need them here.
  const isFrozen = (acl: Acl): boolean => coversPromoted(acl) && !coversMirrored(acl)
  const isNeeded = (acl: Acl): boolean => isOfClients(acl) || coversMirrored(acl) || isOfAllTopics(acl)
  const allows = [...found.filter(isNeeded), ...present.filter(acl => acl.id === idOf(acl))].filter(acl => !isDeny(acl))
  const limitsAllow = (acl: Acl): boolean =>
    isDeny(acl) &&
    allows.some(
      each =>
        covers(each, acl.resourceName) || (each.resourceType === AclResource.TOPIC && covers(acl, each.resourceName))
    )
  const isWanted = (acl: Acl): boolean =>
    !isFrozen(acl) && (isNeeded(acl) || (acl.resourceType === AclResource.TOPIC && limitsAllow(acl)))
  const atSource = new Set(found.map(aclKeyOf))
  const here = new Set(present.map(aclKeyOf))
  const wanted = found.filter(acl => !here.has(aclKeyOf(acl)) && isWanted(acl))
  const frozenDenies = found.filter(acl => isDeny(acl) && isFrozen(acl))
  const limits = wanted.filter(acl => !isDeny(acl)).flatMap(allow => limitsOf(allow, frozenDenies, present))
  const added = new Map([...wanted, ...limits].map(acl => [aclKeyOf(acl), acl]))
  return {
    added: [...added].filter(([key]) => !here.has(key)).map(([, acl]) => ({ ...acl, id: idOf(acl) })),
    removed: present.filter(acl => !atSource.has(aclKeyOf(acl)) && acl.id === idOf(acl) && !isFrozen(acl))
  }
}

/** The DENYs of promoted topics that a new ALLOW needs. One that would take away a present right is left out, because it
 *  keeps a client that has moved here from using the source. */
function limitsOf(allow: Acl, denies: readonly Acl[], present: readonly Acl[]): Acl[] {
  return denies
    .filter(deny => overlap(allow, deny))
    .map(deny => (deny.principal === EVERYBODY ? { ...deny, principal: allow.principal } : deny))
    .filter(deny => !present.some(each => !isDeny(each) && overlap(each, deny)))
}

function overlap(a: Acl, b: Acl): boolean {
  const meet = <T>(one: T, other: T, all: T): boolean => one === other || one === all || other === all
  return (
    a.resourceType === b.resourceType &&
    (covers(a, b.resourceName) || covers(b, a.resourceName)) &&
    meet(a.principal, b.principal, EVERYBODY) &&
    meet<number>(a.operation, b.operation, AclOperation.ALL)
  )
}

function isOfSeveral(acl: Acl): boolean {
  return acl.patternType === AclPattern.PREFIXED || isOfAllTopics(acl)
}

export function isDeny({ permissionType }: Acl): boolean {
  return permissionType === AclPermission.DENY
}

export function isOfClients({ resourceType }: Acl): boolean {
  return resourceType === AclResource.GROUP || resourceType === AclResource.TRANSACTIONAL_ID
}

function isOfAllTopics({ resourceType, resourceName, patternType }: Acl): boolean {
  return resourceType === AclResource.TOPIC && patternType === AclPattern.LITERAL && resourceName === WILDCARD
}

function covers(acl: Acl, topic: string): boolean {
  if (acl.resourceType !== AclResource.TOPIC) return false
  return acl.patternType === AclPattern.PREFIXED
    ? topic.startsWith(acl.resourceName)
    : isOfAllTopics(acl) || acl.resourceName === topic
}

export function coversAny(topics: readonly string[]): (acl: Acl) => boolean {
  const names = new Set(topics)
  return acl =>
    isOfSeveral(acl)
      ? topics.some(each => covers(acl, each))
      : acl.resourceType === AclResource.TOPIC && names.has(acl.resourceName)
}
