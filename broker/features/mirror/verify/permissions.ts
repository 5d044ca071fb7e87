// Compares the ACLs that cover the mirrored topics, and those of groups and transactional ids if the mirror copies them.
import { type Acl, AclOperation, AclPattern, AclResource, WILDCARD } from '../../../../protocol/acls.ts'
import { someOf } from '../../../../protocol/calls/mirror.ts'
import { aclKeyOf } from '../../../../replication/controller/security/acls.ts'
import { aclsOfTopic } from '../../../../replication/metadata/soft-deleted-topics.ts'
import type { MirrorContext } from '../context.ts'
import { coversAny, isDeny, isOfClients, NO_AUTHORIZER, readAcls } from '../rounds/acls.ts'
import type { Compared } from './settings.ts'

export async function comparePermissions(context: MirrorContext, topics: readonly string[]): Promise<Compared> {
  const { config, metadata } = context.parts
  const there = await readAcls(await context.source())
  // Everybody has all permissions there.
  if (there === NO_AUTHORIZER) return { differences: [], unchecked: [] }
  if (typeof there === 'string')
    return {
      differences: [],
      unchecked: ['permissions: the source does not show its ACLs; its user needs Describe on the cluster']
    }
  if (!config.get('authorizer.class.name'))
    return {
      differences: ['the source checks permissions, and everybody has all of them here; see authorizer.class.name'],
      unchecked: []
    }
  const here = [...metadata.image.acls.values()]
  const coversTopic = coversAny(topics)
  const isRelevant = (acl: Acl): boolean => coversTopic(acl) || (isOfClients(acl) && context.mirror.settings.copiesAcls)
  const onlyIn = (these: readonly Acl[], others: readonly Acl[]): string[] => {
    const keys = new Set(others.map(aclKeyOf))
    return these.filter(each => isRelevant(each) && !keys.has(aclKeyOf(each))).map(textOf)
  }
  const open = config.get('allow.everyone.if.no.acl.found')
    ? topics.filter(name => aclsOfTopic(metadata.image, name).length === 0)
    : []
  return {
    differences: [
      ...onlyIn(here, there).map(text => `only here: ${text}`),
      ...onlyIn(there, here).map(text => `only at the source: ${text}`)
    ],
    unchecked:
      open.length === 0
        ? []
        : [`whether the source opens ${someOf(open)} to everybody, as allow.everyone.if.no.acl.found does here`]
  }
}

function textOf(acl: Acl): string {
  const { principal, host, operation, resourceType, resourceName, patternType } = acl
  const nameIn = (codes: object, code: number): string =>
    Object.entries(codes).find(([, each]) => each === code)?.[0] ?? String(code)
  const resource = `${nameIn(AclResource, resourceType).toLowerCase()} ${resourceName}${patternType === AclPattern.PREFIXED ? '*' : ''}`
  return `${isDeny(acl) ? 'DENY' : 'ALLOW'} ${nameIn(AclOperation, operation)} on ${resource} for ${principal}${host === WILDCARD ? '' : ` from ${host}`}`
}
