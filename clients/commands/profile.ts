// moldau profile: saves the address and the login of a cluster under a name.
import { resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { withProvidedValues } from '../../broker/config/sources/providers.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { BOOTSTRAP_VARIABLE, DEFAULT_BOOTSTRAP, parseAddresses } from '../operations/requests/addresses.ts'
import { timeLimits } from '../operations/requests/time-limits.ts'
import { REGISTRY_URL, registryAt } from '../operations/schemas/by-url.ts'
import { propertiesText } from '../operations/secure/properties-edit.ts'
import {
  type ClientProperties,
  type ConnectionFlags,
  chosenProfile,
  networkOf,
  type OutputFlags,
  readWrittenProperties,
  SERVERS,
  withOutput
} from './base/connection-flags.ts'
import { note, pathText, printable, printJson, printLine, printTable } from './base/print.ts'
import { PROFILE_VARIABLE, Profiles } from './base/profiles.ts'
import { collectWords } from './base/settings-text.ts'

const HELP = `
A command uses the first of: --profile, -b and --config; $${PROFILE_VARIABLE};
$${BOOTSTRAP_VARIABLE}; the default profile; ${DEFAULT_BOOTSTRAP}.

Examples:
  moldau profile add prod --config moldau-secrets/admin.properties
  moldau profile add test -b kafka.test:9092 --use
  moldau topic list --profile prod`

/** `show` prints the values of only these settings, because any other may be a secret. */
const PUBLIC =
  /^(bootstrap\.servers|client\.id|security\.protocol|sasl\.mechanism|config\.providers)$|\.(location|type|ms|class|algorithm|protocols?)$/

export function define(command: Command): void {
  command.addHelpText('after', HELP)
  command
    .command('add')
    .description('Save a profile, in a file that only you can read.')
    .argument('<NAME>', 'a name for the cluster', parseName)
    .option('-b, --bootstrap <HOST:PORT>', 'brokers of the cluster')
    .option('--config <FILE>', "copy a client's Kafka properties from this file")
    .option('--registry <URL>', 'a schema registry outside of the brokers')
    .option('-s, --set <name=value>', 'a property, such as security.protocol=SSL; may be repeated', collectWords, [])
    .option('--use', 'make it the default')
    .option('--replace', 'replace the profile if it exists')
    .action(add)
  withOutput(command.command('list')).description('List the profiles, and mark the one in use.').action(list)
  withOutput(command.command('show'))
    .description('Show the properties of a profile, without its secrets.')
    .argument('[PROFILE]', 'default: the one in use')
    .action(show)
  command
    .command('use')
    .description('Choose the default profile.')
    .argument('[PROFILE]')
    .option('--none', 'clear the default profile')
    .action(use)
  command.command('delete').description('Delete a profile.').argument('<PROFILE>').action(remove)
}

/** The name becomes a file name on every system. Windows reserves the names of devices, even with a suffix. */
function parseName(text: string): string {
  if (/^\w[\w.-]{0,99}$/.test(text) && !/^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i.test(text)) return text
  throw new InvalidArgumentError(
    'It must be letters, digits, _, . and -, such as prod-eu, and not the name of a device.'
  )
}

interface AddFlags extends ConnectionFlags {
  readonly set: readonly string[]
  readonly registry?: string
  readonly use?: boolean
  readonly replace?: boolean
}

async function add(name: string, flags: AddFlags): Promise<void> {
  const profiles = new Profiles()
  // On macOS and Windows, names that differ in case are the same file.
  const existing = profiles.names().find(each => each.toLowerCase() === name.toLowerCase())
  if (existing !== undefined && !(flags.replace && existing === name)) {
    throw new MoldauError('ERR_REQUEST_FAILED', `the profile ${existing} exists; --replace with that name replaces it`)
  }
  const properties = propertiesOf(flags)
  const origin = flags.config ?? '--set'
  const servers = properties.get(SERVERS)
  if (servers === undefined) {
    throw new MoldauError('ERR_USAGE', `a profile needs an address: give -b HOST:PORT, or --config with ${SERVERS}`)
  }
  const values = withProvidedValues(properties, process.env)
  parseAddresses(values.get(SERVERS) ?? '', flags.bootstrap === undefined ? origin : '--bootstrap')
  timeLimits(values, origin)
  await networkOf(values, origin)
  if (flags.registry !== undefined) await registryAt(values, '--registry')
  const path = profiles.save(name, propertiesText(properties))
  printLine(`saved the profile ${name} (${servers}) in ${pathText(path)}`)
  if (flags.use) use(name, {})
  else if (profiles.defaultName() !== name) note(`use it with --profile ${name}, or always: moldau profile use ${name}`)
}

/** Placeholders stay, so that a secret that is kept elsewhere is not copied. */
function propertiesOf({ config, set, bootstrap, registry }: AddFlags): ClientProperties {
  const properties = new Map(config === undefined ? [] : readWrittenProperties(config))
  for (const text of set) {
    const at = text.indexOf('=')
    // The message omits the text, which may be a password.
    if (at < 1) throw new MoldauError('ERR_USAGE', '--set must be name=value')
    properties.set(text.slice(0, at).trim(), text.slice(at + 1).trim())
  }
  if (bootstrap !== undefined) properties.set(SERVERS, bootstrap)
  if (registry !== undefined) properties.set(REGISTRY_URL, registry)
  const isPath = (key: string, value: string): boolean => key.endsWith('.location') && /^(?!\$\{)./.test(value)
  // A profile is used from any working directory.
  return new Map([...properties].map(([key, value]) => [key, isPath(key, value) ? resolve(value) : value]))
}

function list({ output }: OutputFlags): void {
  const profiles = new Profiles()
  const inUse = chosenProfile({})?.name
  const defaultName = profiles.defaultName()
  const rows = profiles.names().map(name => {
    const properties = readWrittenProperties(profiles.pathOf(name), 'profile')
    const bootstrap = properties.get(SERVERS) ?? null
    const protocol = properties.get('security.protocol') ?? 'PLAINTEXT'
    return { name, bootstrap, protocol, isDefault: name === defaultName, isInUse: name === inUse }
  })
  if (output === 'json') printJson(rows)
  else if (rows.length === 0) printLine('There are no profiles yet. Save one: moldau profile add NAME -b HOST:PORT')
  else {
    const cells = rows.map(({ name, bootstrap, protocol, isDefault, isInUse }) => {
      const state = [...(isDefault ? ['default'] : []), ...(isInUse ? ['in use'] : [])].join(', ')
      return [name, bootstrap, protocol, state]
    })
    printTable(['PROFILE', 'BROKERS', 'PROTOCOL', 'STATE'], cells)
  }
}

function show(typed: string | undefined, { output }: OutputFlags): void {
  const name = typed ?? chosenProfile({})?.name
  if (name === undefined) {
    const address = process.env[BOOTSTRAP_VARIABLE] || DEFAULT_BOOTSTRAP
    throw new MoldauError('ERR_UNKNOWN_NAME', `no profile is in use; commands go to ${address}`)
  }
  const path = new Profiles().pathOf(name)
  const shown = [...readWrittenProperties(path, 'profile')].map(([key, value]) => {
    return [key, PUBLIC.test(key) ? value : '(hidden)'] as const
  })
  if (output === 'json') printJson({ name, path, properties: Object.fromEntries(shown) })
  else printLine([`${name}: ${pathText(path)}`, ...shown.map(each => printable(each.join('=')))].join('\n'))
}

function use(name: string | undefined, { none = false }: { readonly none?: boolean }): void {
  if (none === (name !== undefined)) throw new MoldauError('ERR_USAGE', 'give either the name of a profile or --none')
  const profiles = new Profiles()
  if (name !== undefined) profiles.pathOf(name)
  profiles.setDefault(name ?? null)
  printLine(name === undefined ? 'there is no default profile' : `the default profile is ${name}`)
  const variable = [PROFILE_VARIABLE, BOOTSTRAP_VARIABLE].find(each => process.env[each])
  if (variable !== undefined) note(`in this shell, ${variable}=${process.env[variable]} takes precedence`)
}

function remove(name: string): void {
  const profiles = new Profiles()
  const wasDefault = profiles.defaultName() === name
  profiles.delete(name)
  printLine(`deleted the profile ${name}${wasDefault ? '; there is no default profile' : ''}`)
}
