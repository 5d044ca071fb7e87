// The connection flags shared by all commands that talk to a cluster, and the code that connects with these flags.

import { type Command, Option } from 'commander'
import { readSettingsFile } from '../../../broker/config/sources/file-text.ts'
import { withProvidedValues } from '../../../broker/config/sources/providers.ts'
import type { Network } from '../../../broker/net/network.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { editDistance } from '../../../protocol/edit-distance.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { ClusterIdentity } from '../../cluster/identity.ts'
import { readInputFile } from '../../operations/input-file.ts'
import {
  addressText,
  BOOTSTRAP_VARIABLE,
  DEFAULT_BOOTSTRAP,
  parseAddresses
} from '../../operations/requests/addresses.ts'
import { localPeersOf } from '../../operations/requests/local-peers.ts'
import { refuseOldRelease } from '../../operations/requests/old-release.ts'
import { NoBrokerError, Remote, type RemoteOptions } from '../../operations/requests/remote.ts'
import { timeLimits } from '../../operations/requests/time-limits.ts'
import { hint, note } from './print.ts'
import { PROFILE_VARIABLE, Profiles } from './profiles.ts'

export interface ConnectionFlags {
  readonly bootstrap?: string
  readonly config?: string
  readonly profile?: string
}

export interface OutputFlags {
  readonly output: 'table' | 'json'
}

/** Settings of Kafka's clients, by name. */
export type ClientProperties = ReadonlyMap<string, string>

export const SERVERS = 'bootstrap.servers'

export function withConnection(command: Command): Command {
  return command
    .option(
      '-b, --bootstrap <HOST:PORT>',
      `a broker of the cluster (default: $${BOOTSTRAP_VARIABLE}, the profile in use, or ${DEFAULT_BOOTSTRAP})`
    )
    .option(
      '--config <FILE>',
      'a Kafka client properties file, with settings such as bootstrap.servers and security.protocol'
    )
    .option('--profile <PROFILE>', `a cluster that 'moldau profile add' has saved (default: $${PROFILE_VARIABLE})`)
}

export function withOutput(command: Command): Command {
  return command.addOption(
    new Option('-o, --output <FORMAT>', 'table or json').choices(['table', 'json']).default('table')
  )
}

interface ChosenProfile {
  readonly name: string
  /** Where the name comes from, if it was not typed. */
  readonly origin?: string
}

/** -b and --config switch off a profile that was not typed, so that its password never goes to another cluster. */
export function chosenProfile({ profile, bootstrap, config }: ConnectionFlags): ChosenProfile | null {
  if (profile !== undefined) return { name: profile }
  if (bootstrap !== undefined || config !== undefined) return null
  const named = process.env[PROFILE_VARIABLE]
  if (named) return { name: named, origin: `from ${PROFILE_VARIABLE}` }
  const name = process.env[BOOTSTRAP_VARIABLE] ? null : new Profiles().defaultName()
  return name === null ? null : { name, origin: 'the default' }
}

/** If so, the command may have logged in as a user who cannot see everything. */
export function hasClientProperties(flags: ConnectionFlags): boolean {
  return flags.config !== undefined || chosenProfile(flags) !== null
}

/** The properties of the profile and of --config. `origin` names them in a message. */
export function connectionOf(flags: ConnectionFlags): { properties: ClientProperties; origin: string | undefined } {
  const profile = chosenProfile(flags)
  const ofProfile = profile && readClientProperties(new Profiles().pathOf(profile.name, profile.origin), 'profile')
  const ofFile = flags.config === undefined ? [] : readOnce(flags.config)
  const origin = flags.config ?? (profile ? `profile ${profile.name}` : undefined)
  return { properties: new Map([...(ofProfile ?? []), ...ofFile]), origin }
}

const configFiles = new Map<string, ClientProperties>()

/** The file may be a pipe, as in `--config <(...)`. */
function readOnce(path: string): ClientProperties {
  const properties = configFiles.get(path) ?? readClientProperties(path)
  configFiles.set(path, properties)
  return properties
}

/** Some commands connect several times. */
let isProfileShown = false

type Action<T> = (remote: Remote, properties: ClientProperties) => Promise<T>
/** The default timeouts, and the client's identity. */
type Limits = Pick<RemoteOptions, 'requestTimeoutMs' | 'apiTimeoutMs' | 'securityOrigin' | 'clientId'>

/** Connects, refuses a broker of an old release, runs the action, and closes the connections. */
export function withRemote<T>(flags: ConnectionFlags, action: Action<T>, limits: Limits = {}): Promise<T> {
  const checked: Action<T> = async (remote, properties) => {
    await refuseOldRelease(remote)
    return await action(remote, properties)
  }
  return withAnyBroker(flags, checked, limits)
}

/** Saves the round trip of that check, for commands that only read or write records. They treat a broker that lacks
 *  moldau's fields as Apache Kafka. */
export async function withAnyBroker<T>(flags: ConnectionFlags, action: Action<T>, limits: Limits = {}): Promise<T> {
  const profile = chosenProfile(flags)
  const { properties, origin } = connectionOf(flags)
  const given = bootstrapOf(flags.bootstrap, properties, origin)
  const addresses = given ?? parseAddresses(DEFAULT_BOOTSTRAP, 'default')
  if (profile?.origin !== undefined && !isProfileShown) {
    hint(`profile ${profile.name}: ${addresses.map(addressText).join(',')} (${profile.origin})`)
    isProfileShown = true
  }
  const clientId = limits.clientId ?? properties.get('client.id') ?? 'moldau'
  const options: RemoteOptions = {
    addresses,
    network: await networkOf(new Map(properties).set('client.id', clientId), origin),
    clientId,
    identity: new ClusterIdentity(message => note(`moldau: ${message}`)),
    onWait: reason => note(`moldau: still trying: ${reason} ('moldau doctor' looks for the cause)`),
    ...limits,
    ...timeLimits(properties, origin)
  }
  const connecting = given === null ? connectToDefault(options) : Remote.connect(options)
  const remote = await connecting.catch(error => withAdvice(error, profile))
  return await remote.closingAfter(() => action(remote, properties))
}

async function connectToDefault(options: RemoteOptions): Promise<Remote> {
  try {
    return await Remote.connect(options)
  } catch (error) {
    const addresses = error instanceof NoBrokerError ? await localPeersOf(options.addresses[0]!) : []
    if (addresses.length === 0) throw error
    return await Remote.connect({ ...options, addresses })
  }
}

/** Names the cluster in a question, so that nobody confirms a deletion in the wrong one. */
export function clusterText(remote: Remote, flags: ConnectionFlags): string {
  const profile = chosenProfile(flags)
  return `${addressText(remote.address)}${profile ? ` (profile ${profile.name})` : ''}`
}

/** Rethrows the error, with advice added if no broker listens at the address. Other errors already contain advice. */
function withAdvice(error: unknown, profile: ChosenProfile | null): never {
  if (!(error instanceof NoBrokerError)) throw error
  const last = error.listeners.at(-1)
  const isAbsent = last === 'refused' || last === 'unresolved' || last === 'unreachable' || last === 'unknown'
  if (!isAbsent) throw error
  const advice = profile
    ? `the profile is ${profile.name}, and 'moldau profile list' shows the others`
    : "name a broker with -b HOST:PORT, or run 'moldau start'"
  throw error.withAdvice(advice)
}

/** A flag has priority over the file, and the file has priority over the environment. With a file, the default address
 *  is never used: the file may contain a misspelled bootstrap.servers, and the default may be the wrong cluster.
 *  Returns null for the default. */
function bootstrapOf(bootstrap: string | undefined, properties: ClientProperties, config: string | undefined) {
  if (bootstrap !== undefined) return parseAddresses(bootstrap, '--bootstrap')
  const listed = properties.get(SERVERS)
  if (listed !== undefined) return parseAddresses(listed, `${SERVERS} in ${config}`)
  const fromEnvironment = process.env[BOOTSTRAP_VARIABLE]
  if (fromEnvironment) return parseAddresses(fromEnvironment, BOOTSTRAP_VARIABLE)
  if (config === undefined) return null
  const similar = [...properties.keys()].find(key => editDistance(key.toLowerCase(), SERVERS) <= 4)
  const found = similar === undefined ? '' : `, but ${similar}`
  throw new MoldauError('ERR_CONFIG', `${config} has no ${SERVERS}${found}; write ${SERVERS}=HOST:PORT, or use -b`)
}

export function readClientProperties(path: string, flag = '--config'): ClientProperties {
  return withProvidedValues(readWrittenProperties(path, flag), process.env)
}

/** The properties with their placeholders. */
export function readWrittenProperties(path: string, flag = '--config'): ClientProperties {
  const listed = readProperties(readSettingsFile(path, readInputFile(path, flag)).text, path)
  return new Map(listed.map(({ key, value }) => [key, value.trim()]))
}

export async function networkOf(properties: ClientProperties, path: string | undefined): Promise<Network> {
  try {
    return await clientNetwork(properties)
  } catch (error) {
    throw isFailure(error, 'ERR_CONFIG') ? new MoldauError('ERR_CONFIG', `${path}: ${error.message}`) : error
  }
}
