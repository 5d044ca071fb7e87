// kafka-acls: adds, lists and removes ACLs.
import {
  AclOperation,
  AclPattern,
  CLUSTER_NAME,
  OPERATIONS_OF,
  type ResourceKind,
  WILDCARD
} from '../../protocol/acls.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { printLine } from '../commands/base/print.ts'
import { keepingAdministrator } from '../operations/last-administrator.ts'
import {
  type AclSelection,
  addAcls,
  type NamedAcl,
  removeAcls,
  selectedAcls,
  sorted
} from '../operations/requests/acls.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { CONNECTION_FLAGS, withCluster } from './cluster-access.ts'
import { Flags, refuse } from './flags.ts'

type Resource = Required<Pick<AclSelection, 'resourceType' | 'resourceName' | 'patternType'>>
type Operation = NamedAcl['operation']

const RESOURCES: Readonly<Record<string, ResourceKind>> = {
  topic: 'TOPIC',
  group: 'GROUP',
  'transactional-id': 'TRANSACTIONAL_ID',
  'delegation-token': 'DELEGATION_TOKEN',
  'user-principal': 'USER'
}
const ROLES: Readonly<Record<string, Partial<Record<ResourceKind, readonly Operation[]>>>> = {
  producer: { TOPIC: ['WRITE', 'DESCRIBE', 'CREATE'], TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'] },
  consumer: { TOPIC: ['READ', 'DESCRIBE'], GROUP: ['READ'] },
  idempotent: { CLUSTER: ['IDEMPOTENT_WRITE'] }
}
const NAMES = {
  withValue: [
    ...CONNECTION_FLAGS,
    ...Object.keys(RESOURCES),
    'allow-principal',
    'deny-principal',
    'allow-host',
    'deny-host',
    'principal',
    'operation',
    'resource-pattern-type'
  ],
  switches: ['add', 'remove', 'list', 'cluster', 'force', ...Object.keys(ROLES)]
}

export async function run(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, NAMES)
  const action = flags.action('add', 'remove', 'list')
  const resources = resourcesOf(flags)
  if (action === 'list') return await withCluster(flags, remote => list(remote, resources, flags.all('principal')))
  if (flags.has('principal')) refuse('--principal needs --list; write --allow-principal or --deny-principal')
  if (resources.length === 0) refuse('name a resource: --topic, --group, --transactional-id or --cluster')
  const acls = resources.flatMap(resource => aclsOf(resource, flags))
  if (action === 'remove') {
    if (!flags.has('force')) refuse('--remove needs --force')
    const namesPrincipal = flags.has('allow-principal') || flags.has('deny-principal')
    return await withCluster(flags, remote => remove(remote, namesPrincipal ? acls : resources))
  }
  if (acls.length === 0) refuse('--add needs --allow-principal or --deny-principal')
  if (acls.some(each => each.patternType !== 'LITERAL' && each.patternType !== 'PREFIXED')) {
    refuse('--add needs the pattern type literal or prefixed')
  }
  await withCluster(flags, remote => keepingAdministrator(remote, { added: acls }, () => addAcls(remote, acls)))
  print('Adding', acls)
}

async function remove(remote: Remote, selections: readonly AclSelection[]): Promise<void> {
  const removed = await selectedAcls(remote, selections)
  await keepingAdministrator(remote, { removed }, () => removeAcls(remote, selections))
}

/** Finds a name whatever its case, with or without underscores: DescribeConfigs is DESCRIBE_CONFIGS. */
function nameIn<Name extends string>(codes: Readonly<Record<Name, number>>, text: string, flag: string): Name {
  const letters = (name: string): string => name.replaceAll('_', '').trim().toUpperCase()
  const found = (Object.keys(codes) as Name[]).find(name => letters(name) === letters(text))
  return found ?? refuse(`--${flag} ${text} is unknown`)
}

function resourcesOf(flags: Flags): Resource[] {
  const patternType = nameIn(AclPattern, flags.one('resource-pattern-type') ?? 'literal', 'resource-pattern-type')
  const named = Object.entries(RESOURCES).flatMap(([flag, resourceType]) =>
    flags.all(flag).map(name => ({ resourceType, resourceName: name.trim(), patternType }))
  )
  const cluster = { resourceType: 'CLUSTER', resourceName: CLUSTER_NAME, patternType: 'LITERAL' } as const
  return flags.has('cluster') || flags.has('idempotent') ? [...named, cluster] : named
}

function operationsOf(kind: ResourceKind, flags: Flags): Operation[] {
  if (flags.has('producer') || flags.has('consumer')) {
    if (flags.has('operation')) refuse('--operation cannot be combined with --producer or --consumer')
    if (!flags.has('topic')) refuse('--producer and --consumer need --topic')
    if (flags.has('consumer') && !flags.has('group')) refuse('--consumer needs --group')
    return Object.entries(ROLES).flatMap(([role, permissions]) => (flags.has(role) ? (permissions[kind] ?? []) : []))
  }
  if (flags.has('idempotent')) refuse('--idempotent needs --producer')
  if (!flags.has('operation')) return ['ALL']
  return flags.all('operation').map(text => {
    const name = nameIn(AclOperation, text, 'operation')
    const found = (['ALL', ...OPERATIONS_OF[kind]] as const).find(each => each === name)
    return found ?? refuse(`--operation ${text} does not apply to the resource type ${kind}`)
  })
}

function aclsOf(resource: Resource, flags: Flags): NamedAcl[] {
  const operations = operationsOf(resource.resourceType, flags)
  return (['ALLOW', 'DENY'] as const).flatMap(permission => {
    const prefix = permission.toLowerCase()
    const hosts = flags.has(`${prefix}-host`) ? flags.all(`${prefix}-host`) : [WILDCARD]
    const holders = flags
      .all(`${prefix}-principal`)
      .flatMap(name => hosts.map(host => ({ principal: name.trim(), host })))
    return holders.flatMap(holder =>
      operations.map(operation => ({ ...resource, ...holder, operation, permission }) as NamedAcl)
    )
  })
}

async function list(remote: Remote, resources: readonly Resource[], principals: readonly string[]): Promise<void> {
  const selections: readonly AclSelection[] = resources.length > 0 ? resources : [{}]
  const acls = await selectedAcls(remote, selections)
  if (principals.length === 0) print('Current', acls)
  for (const principal of principals) {
    printLine(`ACLs for principal \`${principal}\``)
    print(
      'Current',
      acls.filter(each => each.principal === principal)
    )
  }
}

function print(verb: string, acls: readonly NamedAcl[]): void {
  const resourceOf = (acl: NamedAcl): string =>
    `ResourcePattern(resourceType=${acl.resourceType}, name=${acl.resourceName}, patternType=${acl.patternType})`
  for (const [resource, own] of groupedBy(sorted(acls), resourceOf)) {
    printLine(`${verb} ACLs for resource \`${resource}\`:`)
    for (const { principal, host, operation, permission } of own) {
      printLine(`\t(principal=${principal}, host=${host}, operation=${operation}, permissionType=${permission})`)
    }
    printLine('')
  }
}
