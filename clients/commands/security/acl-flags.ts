// Defines and interprets the flags with which `moldau acl` names resources and operations.

import { type Command, InvalidArgumentError } from 'commander'
import { AclOperation, CLUSTER_NAME, OPERATIONS_OF, type ResourceKind, WILDCARD } from '../../../protocol/acls.ts'
import { rangeOf } from '../../../protocol/address-ranges.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { ROLES } from '../../operations/acl-roles.ts'
import { type NamedAcl, principalOf, resourceText } from '../../operations/requests/acls.ts'
import { checkAclNames } from '../../operations/typed-names.ts'

type Operation = NamedAcl['operation']
export type Resource = Pick<NamedAcl, 'resourceType' | 'patternType' | 'resourceName'>
export type Permission = Resource & { readonly operation: Operation }

const NAMED_RESOURCES = {
  topic: 'TOPIC',
  group: 'GROUP',
  transactionalId: 'TRANSACTIONAL_ID',
  delegationToken: 'DELEGATION_TOKEN',
  userPrincipal: 'USER'
} as const

export interface AclFlags extends Partial<Record<keyof typeof NAMED_RESOURCES, readonly string[]>> {
  readonly cluster?: boolean
  readonly prefix?: boolean
  readonly operation?: readonly Operation[]
  readonly producer?: boolean
  readonly consumer?: boolean
}

const OPERATIONS = Object.keys(AclOperation).filter(name => name !== 'ANY') as Operation[]

export function withResources(command: Command): Command {
  return command
    .option('-t, --topic <NAME>', "a topic, or '*' for all; may be repeated", collectNames)
    .option('-g, --group <NAME>', 'a consumer group; may be repeated', collectNames)
    .option('--transactional-id <ID>', 'a transactional id; may be repeated', collectNames)
    .option('--cluster', 'the cluster itself')
    .option('--delegation-token <ID>', 'a delegation token; may be repeated', collectNames)
    .option('--user-principal <USER>', 'a user as the owner of delegation tokens; may be repeated', collectNames)
}

export function withOperations(command: Command): Command {
  return withResources(command)
    .option('--operation <LIST>', typedNames(OPERATIONS), collectOperations)
    .option('--producer', 'the operations of a producer on topics and transactional ids')
    .option('--consumer', 'the operations of a consumer on topics and groups')
}

export function parsePrincipal(text: string): string {
  const principal = principalOf(text)
  if (/^\w+:\s*$/.test(principal)) throw new InvalidArgumentError('The name of the user is empty.')
  return principal
}

/** Rejects host names. Kafka accepts a host name in an ACL but compares only IP addresses, so a DENY for a host name
 *  would have no effect. */
export function collectHosts(text: string, earlier: readonly string[] = []): readonly string[] {
  if (text === WILDCARD || rangeOf(text) !== null) return [...earlier, text]
  throw new InvalidArgumentError('Write an IP address, or a range such as 10.0.0.0/8. Host names are not resolved.')
}

export function resourcesOf(flags: AclFlags): Resource[] {
  const patternType = flags.prefix ? 'PREFIXED' : 'LITERAL'
  const resources = Object.entries(NAMED_RESOURCES).flatMap(([flag, resourceType]) =>
    (flags[flag as keyof typeof NAMED_RESOURCES] ?? []).map((name): Resource => {
      const resourceName = resourceType === 'USER' && name !== WILDCARD ? principalOf(name) : name
      return { resourceType, patternType, resourceName }
    })
  )
  if (flags.cluster) resources.push({ resourceType: 'CLUSTER', patternType: 'LITERAL', resourceName: CLUSTER_NAME })
  return resources
}

export function namesOperations({ operation, producer, consumer }: AclFlags): boolean {
  return operation !== undefined || producer === true || consumer === true
}

/** Returns each resource with its operations. If `ofRoles` is 'essential', --producer means only WRITE and --consumer
 *  only READ. DENY ACLs use this mode, because denying DESCRIBE to a producer would also stop the same user's
 *  consumers. */
export function permissionsOf(flags: AclFlags, ofRoles: 'all' | 'essential'): Permission[] {
  const resources = resourcesOf(flags)
  if (resources.length === 0) throw usage('name a resource: --topic, --group, --transactional-id or --cluster')
  if (!namesOperations(flags)) throw usage('name the operations: --producer, --consumer or --operation read,write')
  const roles = (['producer', 'consumer'] as const).filter(role => flags[role])
  return resources.flatMap(resource => {
    const kind = resource.resourceType
    const implied = roles.flatMap(role => ROLES[role][kind]?.slice(0, ofRoles === 'all' ? undefined : 1) ?? [])
    const operations = [...new Set([...implied, ...(flags.operation ?? [])])]
    if (operations.length === 0 || operations.some(each => !appliesTo(kind, each))) {
      throw usage(`for ${resourceText(resource)}, --operation can be ${typedNames(['ALL', ...OPERATIONS_OF[kind]])}`)
    }
    return operations.map(operation => ({ ...resource, operation }))
  })
}

/** The ACLs that `acl allow` or `acl deny` adds. */
export function aclsOf(
  permission: NamedAcl['permission'],
  principal: string,
  flags: AclFlags & { readonly host?: readonly string[] }
): NamedAcl[] {
  const permissions = permissionsOf(flags, permission === 'ALLOW' ? 'all' : 'essential')
  for (const each of permissions) {
    checkNoPattern(each)
    checkAclNames({ principal, ...each })
  }
  return permissions.flatMap(each => (flags.host ?? [WILDCARD]).map(host => ({ principal, permission, ...each, host })))
}

/** Refuses a name such as orders*, which would match only a resource with a star in its name. */
export function checkNoPattern({ resourceName, patternType }: Resource): void {
  if (!resourceName.includes(WILDCARD) || (resourceName === WILDCARD && patternType === 'LITERAL')) return
  throw usage(`'${resourceName}' would be compared literally; write '*' alone, or use --prefix and omit the star`)
}

function appliesTo(kind: ResourceKind, operation: Operation): boolean {
  return operation === 'ALL' || OPERATIONS_OF[kind].includes(operation)
}

function collectNames(text: string, earlier: readonly string[] = []): readonly string[] {
  if (text === '') throw new InvalidArgumentError('The name is empty.')
  return [...earlier, text]
}

/** Accepts describe-configs, DESCRIBE_CONFIGS and DescribeConfigs. */
export function collectOperations(text: string, earlier: readonly Operation[] = []): readonly Operation[] {
  const letters = (name: string): string => name.replace(/[\s_-]/g, '').toUpperCase()
  const operations = text.split(',').map(typed => {
    const found = OPERATIONS.find(each => letters(each) === letters(typed))
    if (found === undefined) throw new InvalidArgumentError(`The operations are ${typedNames(OPERATIONS)}.`)
    return found
  })
  return [...earlier, ...operations]
}

function typedNames(operations: readonly Operation[]): string {
  return operations.join(', ').toLowerCase().replaceAll('_', '-')
}

function usage(message: string): MoldauError {
  return new MoldauError('ERR_USAGE', message)
}
