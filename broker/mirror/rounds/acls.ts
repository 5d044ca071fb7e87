// Follows the source's ACLs for the mirrored topics, for groups and for transactional ids. Those of the cluster would give
// rights on this one, and are left out. The id of a copied ACL is a hash of the ACL and of the mirror's id, so the mirror
// recognizes its own ones, and removes no other.
import { createHash } from 'node:crypto'
import { type Acl, AclOperation, AclPattern, AclPermission, AclResource, WILDCARD } from '../../../protocol/acls.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { aclKeyOf, creationSteps } from '../../../replication/controller/security/acls.ts'
import type { MirrorContext } from '../context.ts'
import type { Source } from '../source/source.ts'
import { change } from '../steps.ts'
import { type Findings, NO_FINDINGS } from './rounds.ts'

type Stored = Acl & { readonly id: Uuid }

export interface AclChanges {
  readonly added: Stored[]
  readonly removed: Stored[]
}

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

export async function followAcls(context: MirrorContext): Promise<Findings> {
  const { parts, mirror } = context
  if (!mirror.settings.copiesAcls) return NO_FINDINGS
  const found = await readAcls(await context.source())
  if (typeof found === 'string') return { obstacles: [found], notes: [] }
  const topics = [...context.topics().keys()]
  const { added, removed } = aclChanges(mirror.id, found, topics, [...parts.metadata.image.acls.values()])
  const obstacles: string[] = []
  for (const some of creationSteps(added))
    obstacles.push(...(await change(parts, mirror, { kind: 'acls', added: some, removed: [] })))
  // In the reverse order, a DENY goes last.
  for (const some of creationSteps(removed).reverse())
    obstacles.push(...(await change(parts, mirror, { kind: 'acls', added: [], removed: some.map(each => each.id) })))
  const hasEffect = Boolean(parts.config.get('authorizer.class.name'))
  return {
    obstacles,
    notes: hasEffect ? [] : ['the ACLs have no effect here, because the brokers have no authorizer.class.name']
  }
}

/** Returns the reason if the source does not tell. */
export async function readAcls(source: Source): Promise<Acl[] | string> {
  const { errorCode, resources } = await source.any(describeAcls, UP_TO, EVERY_ACL)
  if (errorCode === ErrorCode.NONE)
    return resources.flatMap(({ acls, ...resource }) => acls.map(each => ({ ...resource, ...each })))
  if (errorCode === ErrorCode.SECURITY_DISABLED)
    return 'the ACLs cannot be copied, because the source has no authorizer'
  const isDenied = errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const why = isDenied ? "the source's user lacks the right Describe on the cluster" : errorName(errorCode)
  return `the ACLs cannot be copied: ${why}`
}

export function aclChanges(
  mirrorId: string,
  found: readonly Acl[],
  topics: readonly string[],
  present: readonly Stored[]
): AclChanges {
  const idOf = (acl: Acl): Uuid =>
    createHash('sha256')
      .update(mirrorId + aclKeyOf(acl))
      .digest()
      .subarray(0, 16)
      .toString('base64url')
  const names = new Set(topics)
  const isWanted = ({ resourceType, resourceName, patternType }: Acl): boolean => {
    if (resourceType !== AclResource.TOPIC)
      return resourceType === AclResource.GROUP || resourceType === AclResource.TRANSACTIONAL_ID
    if (patternType === AclPattern.PREFIXED) return topics.some(name => name.startsWith(resourceName))
    return resourceName === WILDCARD || names.has(resourceName)
  }
  const atSource = new Set(found.map(aclKeyOf))
  const here = new Set(present.map(aclKeyOf))
  return {
    added: found.filter(acl => !here.has(aclKeyOf(acl)) && isWanted(acl)).map(acl => ({ ...acl, id: idOf(acl) })),
    removed: present.filter(acl => !atSource.has(aclKeyOf(acl)) && acl.id === idOf(acl))
  }
}
