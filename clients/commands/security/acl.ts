// moldau acl: list, allow, deny, remove, check.

import { type Command, Option } from 'commander'
import { EVERY_USER, OPERATIONS_OF } from '../../../protocol/acls.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { type AccessQuestion, checkAccess } from '../../operations/access-check.ts'
import { keepingAdministrator } from '../../operations/last-administrator.ts'
import {
  type AclSelection,
  aclText,
  addAcls,
  javaHost,
  type NamedAcl,
  removeAcls,
  selectedAcls
} from '../../operations/requests/acls.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { note, printJson, printLine, printTable } from '../base/print.ts'
import { collectWords } from '../base/settings-text.ts'
import {
  type AclFlags,
  aclsOf,
  collectHosts,
  namesOperations,
  parsePrincipal,
  permissionsOf,
  resourcesOf,
  withOperations,
  withResources
} from './acl-flags.ts'

type Flags = AclFlags & ConnectionFlags & OutputFlags

interface ChangeFlags extends Flags {
  readonly host?: readonly string[]
}

interface RemoveFlags extends ChangeFlags {
  readonly deny?: boolean
  readonly all?: boolean
  readonly dryRun?: boolean
}

const USER = "a name such as alice or CN=app, a principal such as User:alice, or '*' for all users"
const PREFIX = 'treat the resource names as prefixes'
const EXAMPLES = `
Examples:
  moldau acl allow alice --producer --topic orders
  moldau acl allow bob --consumer --topic shop. --group billing --prefix
  moldau acl deny '*' --operation delete --topic '*'
  moldau acl check alice --operation write --topic orders --host 10.0.0.7`

export function define(command: Command): void {
  const subcommand = (name: string): Command => withOutput(withConnection(command.command(name)))
  command.addHelpText('afterAll', EXAMPLES)
  withResources(subcommand('list'))
    .description('List all ACLs, or those that apply to a user or a resource.')
    .argument('[USER]', USER, parsePrincipal)
    .action(list)
  const descriptions = {
    ALLOW: 'Allow a user to perform operations on resources.',
    DENY: 'Deny operations, even if another ACL allows them.'
  }
  for (const permission of ['ALLOW', 'DENY'] as const) {
    withOperations(subcommand(permission.toLowerCase()))
      .description(descriptions[permission])
      .argument('<USER>', USER, parsePrincipal)
      .option('--prefix', PREFIX)
      .option('--host <ADDRESS>', 'only from this IP address or range; may be repeated', collectHosts)
      .action((principal: string, flags: ChangeFlags) => add(permission, principal, flags))
  }
  withOperations(subcommand('remove'))
    .description("Remove a user's ACLs on resources. Specify operations or addresses to remove only the ACLs for them.")
    .argument('<USER>', USER, parsePrincipal)
    .option('--prefix', PREFIX)
    .option('--host <ADDRESS>', 'only ACLs for this address; may be repeated', collectWords)
    .option('--deny', 'remove DENY ACLs instead of ALLOW ACLs')
    .addOption(new Option('--all', 'for all resources').conflicts(['operation', 'producer', 'consumer', 'prefix']))
    .option('--dry-run', 'only show what would be removed')
    .action(remove)
  withOperations(subcommand('check'))
    .description('Show whether a user may do something, and which rule decides. Exit with 1 if it is denied.')
    .argument('<USER>', USER, parsePrincipal)
    .option('--host <ADDRESS>', 'the IP address of the client')
    .action(check)
}

async function list(principal: string | undefined, flags: Flags): Promise<void> {
  const selections = resourcesOf(flags).map((each): AclSelection => ({ ...each, patternType: 'MATCH' }))
  const found = await withRemote(flags, remote => selectedAcls(remote, selections.length === 0 ? [{}] : selections))
  const acls = found.filter(acl => principal === undefined || [principal, EVERY_USER].includes(acl.principal))
  if (flags.output === 'json') return printJson(acls)
  if (acls.length === 0) return printLine('No ACL was found.')
  printTable(
    ['PRINCIPAL', 'PERMISSION', 'OPERATION', 'RESOURCE', 'NAME', 'PATTERN', 'HOST'],
    acls.map(acl => [
      acl.principal,
      acl.permission,
      acl.operation,
      acl.resourceType,
      acl.resourceName,
      acl.patternType,
      acl.host
    ])
  )
}

async function add(permission: NamedAcl['permission'], principal: string, flags: ChangeFlags): Promise<void> {
  const acls = aclsOf(permission, principal, flags)
  await withRemote(flags, remote => keepingAdministrator(remote, { added: acls }, () => addAcls(remote, acls)))
  report('added', acls, flags)
  if (permission === 'ALLOW' && flags.consumer && flags.group === undefined) {
    note('To read as a member of a group, the user also needs --consumer --group NAME.')
  }
}

async function remove(principal: string, flags: RemoveFlags): Promise<void> {
  const resources = resourcesOf(flags)
  const hasResources = resources.length > 0
  if (hasResources === (flags.all === true)) {
    throw new MoldauError('ERR_USAGE', 'name either a resource, such as --topic orders, or --all')
  }
  // Removing a DENY ACL gives the user more permissions, so it requires an explicit --deny.
  const permission = flags.deny ? 'DENY' : 'ALLOW'
  const named = namesOperations(flags) ? permissionsOf(flags, flags.deny ? 'essential' : 'all') : resources
  const hosts = flags.host?.flatMap(host => [{ host }, { host: javaHost(host) }]) ?? [{}]
  const selections = (flags.all ? [{}] : named).flatMap(each =>
    hosts.map((host): AclSelection => ({ principal, permission, ...each, ...host }))
  )
  const acls = await withRemote(flags, async remote => {
    const removed = await selectedAcls(remote, selections)
    const make = async () => (flags.dryRun ? removed : await removeAcls(remote, selections))
    return await keepingAdministrator(remote, { removed }, make)
  })
  if (acls.length === 0) {
    const advice = 'moldau acl list shows the ACLs; add --deny for DENY ACLs, or --prefix for prefixed ones'
    throw new MoldauError('ERR_UNKNOWN_NAME', `${principal} has no such ACL; ${advice}`)
  }
  report(flags.dryRun ? 'would remove' : 'removed', acls, flags)
}

function report(verb: string, acls: readonly NamedAcl[], { output }: OutputFlags): void {
  if (output === 'json') printJson(acls)
  else for (const acl of acls) printLine(`${verb}: ${aclText(acl)}`)
}

async function check(principal: string, flags: Flags & { readonly host?: string }): Promise<void> {
  const host = flags.host ?? null
  const questions = permissionsOf(flags, 'essential').flatMap(({ resourceType, resourceName, operation: asked }) => {
    const operations = asked === 'ALL' ? OPERATIONS_OF[resourceType] : [asked]
    return operations.map((operation): AccessQuestion => ({ principal, operation, resourceType, resourceName, host }))
  })
  const answers = await withRemote(flags, remote =>
    Promise.all(questions.map(async question => ({ ...question, ...(await checkAccess(remote, question)) })))
  )
  if (answers.some(each => !each.isAllowed)) process.exitCode = 1
  if (flags.output === 'json') return printJson(answers)
  for (const { text } of answers) printLine(text)
  for (const caveat of new Set(answers.flatMap(each => each.caveats))) note(`note: ${caveat}`)
}
