// moldau quota: list, set, remove.

import { isDeepStrictEqual } from 'node:util'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { plainBytes } from '../../../broker/config/units.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { bytesText } from '../../operations/quantities.ts'
import { alterQuota, entityText, listQuotas, type QuotaEntity } from '../../operations/requests/quotas.ts'
import { checkUnpadded } from '../../operations/typed-names.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printJson, printLine, printTable } from '../base/print.ts'

interface Flags extends ConnectionFlags {
  readonly user?: string
  readonly clientId?: string
  readonly ip?: string
  readonly defaultUser?: boolean
  readonly defaultClientId?: boolean
  readonly defaultIp?: boolean
}

type Limits = Readonly<Record<string, number>>

const LIMITS: Readonly<Record<string, string>> = {
  producer_byte_rate: 'bytes written per second, such as 5MB',
  consumer_byte_rate: 'bytes read per second',
  request_percentage: "percent of one thread's time",
  controller_mutation_rate: 'partitions created or deleted per second',
  connection_creation_rate: 'new connections per second; only for addresses'
}
const HELP = [
  '\nLimits (each broker enforces them separately):',
  ...Object.entries(LIMITS).map(([name, meaning]) => `  ${name.padEnd(26)}${meaning}`),
  '\nExample:\n  moldau quota set --user alice producer_byte_rate=5MB'
].join('\n')

export function define(command: Command): void {
  command.addHelpText('afterAll', HELP)
  withOutput(withEntity(command.command('list')))
    .description('List all quotas, or those that are set for a user, a client id or an address.')
    .action(list)
  withEntity(command.command('set'))
    .description('Set limits for a user, a client id, both together, or an address.')
    .argument('<LIMIT=VALUE...>', 'for example producer_byte_rate=5MB', collectLimits)
    .action(set)
  withEntity(command.command('remove'))
    .description('Remove limits.')
    .argument('[LIMIT...]', 'the names of the limits (default: all)')
    .action(remove)
}

function withEntity(command: Command): Command {
  withConnection(command)
  for (const [flag, title] of Object.entries({ user: 'user', 'client-id': 'client id', ip: 'IP address' })) {
    const one = new Option(`--${flag} <${flag === 'ip' ? 'ADDRESS' : 'NAME'}>`, `this ${title}`)
    const others = new Option(`--default-${flag}`, `each ${title} that has no quota of its own`)
    command.addOption(one).addOption(others.conflicts(one.attributeName()))
  }
  return command
}

function collectLimits(text: string, earlier: Limits = {}): Limits {
  const [, name = '', typed = ''] = /^(\w+)=(.*?)(?:\/s|%)?$/.exec(text) ?? []
  if (!Object.hasOwn(LIMITS, name)) {
    throw new InvalidArgumentError(`Write LIMIT=VALUE with one of ${Object.keys(LIMITS).join(', ')}.`)
  }
  const value = Number(isInBytes(name) ? plainBytes(typed) : typed)
  if (!Number.isFinite(value) || value <= 0) throw new InvalidArgumentError('The value must be a number above 0.')
  return { ...earlier, [name]: value }
}

function isInBytes(limit: string): boolean {
  return limit.endsWith('_byte_rate')
}

function entityOf(flags: Flags): QuotaEntity {
  const names = {
    // In a quota, the user name has no `User:` prefix, unlike in an ACL.
    user: flags.defaultUser ? null : flags.user?.replace(/^User:/, ''),
    'client-id': flags.defaultClientId ? null : flags.clientId,
    ip: flags.defaultIp ? null : flags.ip
  }
  return Object.fromEntries(Object.entries(names).filter(([, name]) => name !== undefined))
}

function requiredEntityOf(flags: Flags): QuotaEntity {
  const entity = entityOf(flags)
  if (Object.keys(entity).length > 0) return entity
  throw new MoldauError(
    'ERR_USAGE',
    'specify what the quota applies to: --user, --client-id, --ip, or a default such as --default-user'
  )
}

function valueText(limit: string, value: number): string {
  if (limit === 'request_percentage') return `${value}%`
  return `${isInBytes(limit) ? bytesText(value) : value}/s`
}

async function list(flags: Flags & OutputFlags): Promise<void> {
  const wanted = entityOf(flags)
  const all = await withRemote(flags, listQuotas)
  const quotas = all.filter(({ entity }) => isDeepStrictEqual(entity, { ...entity, ...wanted }))
  if (flags.output === 'json') return printJson(quotas)
  if (quotas.length === 0) return printLine('No quota was found.')
  const rows = quotas.flatMap(({ entity, limits }) =>
    Object.entries(limits).map(([limit, value]) => [entityText(entity), limit, valueText(limit, value)])
  )
  printTable(['FOR', 'LIMIT', 'VALUE'], rows)
}

async function set(limits: Limits, flags: Flags): Promise<void> {
  const entity = requiredEntityOf(flags)
  const [starred] = Object.entries(entity).find(([, name]) => name === '*') ?? []
  if (starred !== undefined) throw new MoldauError('ERR_USAGE', `a quota has no wildcard; write --default-${starred}`)
  for (const name of Object.values(entity)) checkUnpadded(name ?? '')
  await withRemote(flags, remote => alterQuota(remote, entity, limits))
  for (const [limit, value] of Object.entries(limits))
    printLine(`${entityText(entity)}: ${limit} is ${valueText(limit, value)}`)
}

async function remove(names: readonly string[], flags: Flags): Promise<void> {
  const entity = requiredEntityOf(flags)
  await withRemote(flags, async remote => {
    const quota = (await listQuotas(remote)).find(each => isDeepStrictEqual(each.entity, entity))
    const existing = Object.keys(quota?.limits ?? {})
    const missing = quota === undefined ? 'quota' : names.find(name => !existing.includes(name))
    if (missing !== undefined) {
      throw new MoldauError('ERR_UNKNOWN_NAME', `${entityText(entity)} has no ${missing}; see moldau quota list`)
    }
    const removed = names.length === 0 ? existing : names
    await alterQuota(remote, entity, Object.fromEntries(removed.map(name => [name, null])))
    printLine(`${entityText(entity)}: removed ${removed.join(', ')}`)
  })
}
