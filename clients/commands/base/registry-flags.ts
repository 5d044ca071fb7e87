// Which schema registry a command uses: the one that a URL names, or else that of the broker.
import type { Command } from 'commander'
import type { CallRegistry } from '../../../broker/features/schemas/registry/calls.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type OutsideRegistry, REGISTRY_URL, registryAt, TOKEN, USER_INFO } from '../../operations/schemas/by-url.ts'
import { RegistryClient } from '../../operations/schemas/client.ts'
import { registryOf } from '../../operations/schemas/through-broker.ts'
import {
  type ClientProperties,
  type ConnectionFlags,
  clusterText,
  connectionOf,
  withRemote
} from './connection-flags.ts'
import { hint } from './print.ts'

export interface RegistryFlags extends ConnectionFlags {
  readonly registry?: string
}

const VARIABLE = 'MOLDAU_SCHEMA_REGISTRY'
const LOGIN_VARIABLES = { [USER_INFO]: `${VARIABLE}_USER_INFO`, [TOKEN]: `${VARIABLE}_TOKEN` }

export function withRegistryFlag(command: Command): Command {
  return command.option(
    '--registry <URL>',
    `a schema registry outside of the broker (default: ${REGISTRY_URL} of the properties, or $${VARIABLE})`
  )
}

/** Null stands for the broker's own registry. A login that was saved with one URL is never sent to another. */
export async function outsideRegistry(flags: RegistryFlags): Promise<OutsideRegistry | null> {
  const { properties, origin } = connectionOf(flags)
  const inFile = properties.get(REGISTRY_URL) || undefined
  const inVariable = process.env[VARIABLE] || undefined
  const url = flags.registry ?? inFile ?? inVariable
  if (url === undefined) return null
  const isOfFile = inFile === undefined ? flags.config !== undefined || flags.profile !== undefined : inFile === url
  const ofFile: ClientProperties = isOfFile ? properties : new Map()
  const hasLogin = [...ofFile.keys()].some(name => name.endsWith(USER_INFO) || name.endsWith(TOKEN))
  const isOfVariables = !hasLogin && (inVariable ?? url) === url
  const logins = Object.entries(isOfVariables ? LOGIN_VARIABLES : {}).map(
    ([name, variable]) => [name, process.env[variable] ?? ''] as const
  )
  const from = flags.registry !== undefined ? '--registry' : inFile !== undefined ? `${origin}` : VARIABLE
  const registry = await registryAt(new Map([...logins, ...ofFile, [REGISTRY_URL, url]]), from)
  if (from === VARIABLE) hint(`schema registry ${registry.name} (from ${VARIABLE})`)
  return registry
}

/** For a command that has a connection to the cluster anyway. Wrong properties of a registry do not stop a command that
 *  never calls it. */
export async function registryFor(remote: Remote, flags: RegistryFlags): Promise<RegistryClient> {
  const open = async (): Promise<CallRegistry> => (await outsideRegistry(flags))?.call ?? registryOf(remote)
  let call = flags.registry === undefined ? null : await open()
  return new RegistryClient(async request => {
    call ??= await open()
    return await call(request)
  })
}

/** Connects to a broker only if no URL is given. `name` says which registry it is, for a question. */
export async function withRegistry<T>(
  flags: RegistryFlags,
  action: (client: RegistryClient, name: string) => Promise<T>
): Promise<T> {
  const outside = await outsideRegistry(flags)
  if (outside !== null) return await action(new RegistryClient(outside.call), outside.name)
  return await withRemote(flags, remote => action(new RegistryClient(registryOf(remote)), clusterText(remote, flags)))
}
