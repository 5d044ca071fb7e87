// What `moldau secure` does. All settings are changed and checked in memory before the first file is written. The
// settings files are written last, so that they never name a certificate that does not exist.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { WITHOUT_FILE } from '../../../broker/config/sources/sources.ts'
import { SECURITY_FILE, securityText } from '../../../broker/startup/secured-directory.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { META_PROPERTIES, parseMetaProperties } from '../../../storage/catalog/directory/checkpoints.ts'
import { makePrivateDirectory } from '../../../storage/files/private-directory.ts'
import type { Login } from './client-settings.ts'
import {
  hostsOf,
  type NodeFile,
  newNodeFile,
  readNodeFile,
  secretsDirectoryOf,
  secured,
  serversOf,
  writeNodeFile
} from './node-file.ts'
import { brokerPortOf } from './node-settings.ts'
import { type Administrator, type NodeCertificate, Secrets } from './secrets.ts'

export const DEFAULT_FILE = 'moldau.properties'
export const DEFAULT_DIRECTORY = 'moldau-secrets'

export interface NamedNode {
  readonly nodeId: number
  readonly hosts: readonly string[]
}

export interface SecureOptions {
  readonly dir?: string
  /** Further hosts for the certificates of all nodes. */
  readonly host?: readonly string[]
  readonly node?: readonly NamedNode[]
  readonly admin?: string
  readonly brokerPort?: number
  readonly days?: number
  readonly renew?: boolean
}

export interface Certified {
  readonly secrets: Secrets
  readonly authority: 'created' | 'kept'
  readonly certificates: readonly NodeCertificate[]
}

export interface Secured extends Certified {
  readonly files: readonly (NodeFile & { readonly isChanged: boolean; readonly backup: string | null })[]
  readonly administrator: Administrator
  /** Null if the password is not in the directory any more, or if no listener accepts the password. */
  readonly login: Login | null
}

/** Makes or renews certificates, and changes no settings. If no node is named, this applies to all nodes in the
 *  directory. */
export async function makeCertificates(paths: readonly string[], options: SecureOptions): Promise<Certified> {
  const files = readFiles(paths)
  return await certify(secretsFor(files, options), files, options)
}

export async function secure(paths: readonly string[], options: SecureOptions): Promise<Secured> {
  const before = paths.length > 0 ? readFiles(paths) : [defaultFile(options)]
  const secrets = secretsFor(before, options)
  const administrator = await secrets.administrator(options.admin)
  // No new password is generated for a cluster that is already secured, because the running cluster would not know the
  // new password.
  const hasPassword =
    existsSync(administrator.passwordFile) ||
    (!secrets.hasLogin && before.every(file => secretsDirectoryOf(file) === null))
  if (!hasPassword && before.some(file => secretsDirectoryOf(file) === null)) {
    const advice = 'restore it, or for a new node, start from a copy of the settings file of a secured node'
    throw new MoldauError('ERR_CONFIG', `${administrator.passwordFile} is missing; ${advice}`)
  }
  const taken = new Set(before.flatMap(portsOf))
  const hasOtherNodes = before.some(file => file.config.hasOtherNodes)
  const after = before.map(file => {
    const brokerPort = options.brokerPort ?? brokerPortOf(file.config, taken)
    const nodeFile = secrets.nodeFile(file.config.nodeId)
    return secured(file, { nodeFile, authorityFile: secrets.authorityFile, administrator, brokerPort, hasOtherNodes })
  })
  checkAddressesDiffer(after)
  const certified = await certify(secrets, after, options)
  const servers = after.flatMap(serversOf)
  const login = hasPassword && servers.length > 0 ? secrets.saveLogin(administrator, servers) : null
  const files = after.map((file, index) => {
    const isChanged = file.text !== before[index]?.text
    return { ...file, isChanged, backup: isChanged ? writeNodeFile(file) : null }
  })
  for (const file of files) if (file.isChanged) markDirectory(file)
  return { ...certified, files, administrator, login }
}

/** Marks the node's directory as secured before its first secured start. The settings may be meant for another machine,
 *  so a missing directory is created only if `moldau start` without a file would use it. */
function markDirectory({ config }: NodeFile): void {
  const directory = resolve(config.dataDirectory)
  const isDefault = directory === resolve(WITHOUT_FILE['log.dirs'] as string)
  const meta = join(directory, META_PROPERTIES)
  try {
    const isOwn = existsSync(meta)
      ? parseMetaProperties(readFileSync(meta, 'utf8'), meta).nodeId === config.nodeId
      : isDefault
    if (!isOwn) return
    makePrivateDirectory(directory)
    writeFileSync(join(directory, SECURITY_FILE), securityText(config))
  } catch {
    // The directory may belong to the broker's user. The broker then marks it at its first secured start.
  }
}

function defaultFile({ node, host }: SecureOptions): NodeFile {
  if (node !== undefined) {
    throw new MoldauError('ERR_USAGE', 'with --node, name the settings files of the nodes, or add --certificates-only')
  }
  if (existsSync(DEFAULT_FILE)) return readNodeFile(DEFAULT_FILE)
  return newNodeFile(
    DEFAULT_FILE,
    host?.find(each => !each.startsWith('*'))
  )
}

function readFiles(paths: readonly string[]): NodeFile[] {
  const files = paths.map(readNodeFile)
  for (const file of files) {
    const first = files.find(each => each.config.nodeId === file.config.nodeId) as NodeFile
    if (first === file) continue
    throw new MoldauError('ERR_CONFIG', `${first.path} and ${file.path} both have node.id ${file.config.nodeId}`)
  }
  return files
}

function secretsFor(files: readonly NodeFile[], { dir, renew }: SecureOptions): Secrets {
  const used = [...new Set(files.flatMap(file => secretsDirectoryOf(file) ?? []).map(each => resolve(each)))]
  if (dir === undefined && used.length > 1) {
    throw new MoldauError(
      'ERR_CONFIG',
      `the files use ${used.join(' and ')}; use --dir to name the directory that contains the certificate authority`
    )
  }
  const secrets = new Secrets(dir ?? used[0] ?? join(dirname(files[0]?.path ?? DEFAULT_FILE), DEFAULT_DIRECTORY))
  if (!secrets.hasAuthority && (renew || used.length > 0)) {
    throw new MoldauError(
      'ERR_CONFIG',
      `${secrets.authorityFile} is missing; use --dir to name the directory of the cluster's certificate authority`
    )
  }
  return secrets
}

async function certify(secrets: Secrets, files: readonly NodeFile[], options: SecureOptions): Promise<Certified> {
  const named = [...files.map(file => ({ nodeId: file.config.nodeId, hosts: hostsOf(file) })), ...(options.node ?? [])]
  const nodeIds = named.length > 0 ? named.map(each => each.nodeId) : secrets.nodeIds
  const authority = await secrets.ensureAuthority()
  const certificates: NodeCertificate[] = []
  for (const nodeId of new Set(nodeIds.length > 0 ? nodeIds : [1])) {
    const hosts = named.filter(each => each.nodeId === nodeId).flatMap(each => each.hosts)
    certificates.push(await secrets.ensureCertificate(nodeId, [...hosts, ...(options.host ?? [])], options))
  }
  return { secrets, authority, certificates }
}

function portsOf({ config }: NodeFile): number[] {
  const httpPort = Number(config.get('moldau.http.listener').split(':').at(-1))
  return [httpPort, ...[...config.listeners, ...config.voters, ...config.bootstrapServers].map(each => each.port)]
}

/** Nodes on one machine cannot share an inter-broker port. */
function checkAddressesDiffer(files: readonly NodeFile[]): void {
  const addresses = files.flatMap(({ config }) =>
    config.advertisedListeners
      .filter(({ name, host, port }) => name === config.interBrokerListener && host !== null && port !== 0)
      .map(({ host, port }) => `${host}:${port}`)
  )
  const twice = addresses.find((address, index) => addresses.indexOf(address) !== index)
  if (twice === undefined) return
  const advice = 'secure one file at a time, each with its own --broker-port and the same --dir'
  throw new MoldauError('ERR_CONFIG', `two nodes would listen for other brokers at ${twice}; ${advice}`)
}
