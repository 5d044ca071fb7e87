// The settings file of one node, as `moldau secure` reads, changes and writes it.
import { hostname, networkInterfaces } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { type BrokerConfig, loadConfig } from '../../../broker/config/config.ts'
import { isEveryAddress } from '../../../broker/config/endpoints.ts'
import { settingOf } from '../../../broker/config/settings/table.ts'
import { readSettingsFile, type SettingsFile } from '../../../broker/config/sources/file-text.ts'
import { WITHOUT_FILE } from '../../../broker/config/sources/sources.ts'
import { isLoopback } from '../../../broker/net/network.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { readInputFile } from '../input-file.ts'
import { addressText } from '../requests/addresses.ts'
import { HEADING, type NodeSecurity, securedSettings } from './node-settings.ts'
import { createFile, replaceFile, writeBackup } from './private-files.ts'
import { editProperties, propertiesText } from './properties-edit.ts'
import { AUTHORITY_FILE, NODE_FILE } from './secrets.ts'

export interface NodeFile extends SettingsFile {
  readonly config: BrokerConfig
  /** The bytes on the disk. Null if the file does not exist yet. */
  readonly stored: Buffer | null
}

/** Settings that would contradict the generated certificates or their principal. */
const OWN_TLS = /(^|\.)ssl\.(key|truststore|principal)/

export function readNodeFile(path: string): NodeFile {
  const stored = readInputFile(path, 'settings file')
  return parsed({ ...readSettingsFile(path, stored), stored })
}

/** Creates a settings file with the defaults that `moldau start` uses without a file. If `host` is not a loopback
 *  address, the listener accepts connections from other machines. */
export function newNodeFile(path: string, host: string | undefined): NodeFile {
  // Omits the settings that moldau ignores, because each would cause a warning at every start.
  const settings = new Map(Object.entries(WITHOUT_FILE).filter(([key]) => !settingOf('broker', key)?.ignored))
  if (host !== undefined && !isLoopback(host)) {
    settings.set('listeners', 'PLAINTEXT://:9092')
    settings.set('advertised.listeners', `PLAINTEXT://${addressText({ host, port: 9092 })}`)
  }
  return parsed({
    path,
    text: `# A single broker. 'moldau config' lists all settings.\n${propertiesText(settings)}`,
    stored: null
  })
}

/** The directory of secrets that the file already uses, or null. */
export function secretsDirectoryOf({ config }: NodeFile): string | null {
  const keyStore = config.textOf('ssl.keystore.location') ?? ''
  const trustStore = config.textOf('ssl.truststore.location') ?? ''
  return NODE_FILE.test(basename(keyStore)) && basename(trustStore) === AUTHORITY_FILE ? dirname(keyStore) : null
}

/** Returns the file with security switched on, and writes nothing. */
export function secured(file: NodeFile, security: NodeSecurity): NodeFile {
  const directory = secretsDirectoryOf(file)
  if (directory === null) checkIsOpen(file)
  // If the file is already secured, only its key store path is updated, so manual edits are kept. If the file was
  // copied from another node, this update makes it use the new node's own certificate.
  const changes =
    directory === null
      ? securedSettings(file.config, security)
      : new Map([['ssl.keystore.location', join(directory, basename(security.nodeFile))]])
  // Refuses to change a setting that contains a ${...} placeholder. The new value is derived from the resolved
  // placeholder, and a resolved placeholder must not be written to the file.
  const provided = readProperties(file.text, file.path).find(
    ({ key, value }) => changes.has(key) && value.includes('${')
  )
  if (provided !== undefined) {
    const advice = 'use --certificates-only and edit the file yourself'
    throw new MoldauError('ERR_CONFIG', `${file.path}: ${provided.key} contains a placeholder; ${advice}`)
  }
  return parsed({ ...file, text: editProperties(file.text, changes, HEADING) })
}

/** Returns the path of the backup if the file existed. The file is always written as UTF-8. */
export function writeNodeFile({ path, text, stored }: NodeFile): string | null {
  if (stored === null) {
    createFile(path, text)
    return null
  }
  const backup = writeBackup(path, stored)
  replaceFile(path, text)
  return backup
}

/** All names and addresses under which clients and other nodes may connect to the node. */
export function hostsOf({ config }: NodeFile): string[] {
  const { advertisedListeners, advertisedControllers, voters, listeners, nodeId } = config
  const endpoints = [
    ...advertisedListeners,
    ...advertisedControllers,
    ...voters.filter(each => each.nodeId === nodeId),
    ...listeners
  ]
  const hosts = endpoints.map(each => each.host ?? '').filter(host => !isEveryAddress(host))
  if ((config.isBroker ? advertisedListeners : advertisedControllers).some(each => each.host === null)) {
    const addresses = Object.values(networkInterfaces()).flatMap(each => each ?? [])
    hosts.push(hostname(), ...addresses.filter(each => !each.scopeid).map(each => each.address))
  }
  return hosts.map(host => host.toLowerCase().replace(/%.*/, ''))
}

/** HOST:PORT of the listener on which the administrator logs in. The list is empty if there is none. */
export function serversOf({ config }: NodeFile): string[] {
  const listener = config.advertisedListeners.find(each => each.protocol === 'SASL_SSL')
  if (listener === undefined) return []
  const voter = config.voters.find(each => each.nodeId === config.nodeId && !isEveryAddress(each.host))
  return [addressText({ host: listener.host ?? voter?.host ?? 'localhost', port: listener.port })]
}

function checkIsOpen({ path, text, config }: NodeFile): void {
  const listener = config.listeners.find(each => each.protocol !== 'PLAINTEXT')
  const found = listener
    ? `the listener ${listener.name}`
    : readProperties(text, path).find(({ key }) => OWN_TLS.test(key))?.key
  if (found === undefined) return
  const advice = 'remove them, or use --certificates-only and edit the file yourself'
  throw new MoldauError('ERR_CONFIG', `${path} has its own security settings, such as ${found}; ${advice}`)
}

/** Settings in the environment are not read, because the file may be meant for another machine. */
function parsed(file: Omit<NodeFile, 'config'>): NodeFile {
  try {
    return { ...file, config: loadConfig({ file }).config }
  } catch (error) {
    if (!isFailure(error) || error.message.includes(file.path)) throw error
    throw new MoldauError(error.code, `${file.path}: ${error.message}`)
  }
}
