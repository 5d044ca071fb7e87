// Keeps a secured directory from being served to everyone, which happens when a start lacks its settings file or its
// variables. A file in the directory of the metadata log records whether the last start had logins or an authorizer.
// Apache Kafka ignores files that it does not know.
import path from 'node:path'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { Files } from '../../storage/files/files.ts'
import type { BrokerConfig } from '../config/config.ts'
import { PROTOCOLS } from '../config/endpoints.ts'
import { BROKER_EPOCH_FILE } from '../controller/broker-epoch.ts'
import type { Logger } from '../runtime/logger.ts'
import { ALLOW_UNSECURED, lostProtection, type Protections, protectionsOf } from '../security/protections.ts'

export const SECURITY_FILE = 'moldau-secured'

/** Throws ERR_WRONG_DIRECTORY if the directory had logins or an authorizer that the settings lack. */
export async function checkSecuredDirectory(config: BrokerConfig, files: Files): Promise<void> {
  const text = await recorded(config, files)
  if (text === null) return
  // A damaged file counts as a record of logins.
  const logins = !/^logins=false\r?$/m.test(text)
  const authorizer = !logins || /^authorizer=true\r?$/m.test(text)
  refuseLoss({ logins, authorizer }, config, /^settings=(.+)$/m.exec(text)?.[1])
}

/** Called while the directory is locked. A failure does not end the start, because a broker must start on a full disk. */
export async function recordSecurity(config: BrokerConfig, files: Files, logger: Logger): Promise<void> {
  const before = await recorded(config, files)
  const { logins, authorizer } = protectionsOf(config)
  const text = logins || authorizer ? securityText(config) : null
  if (text === before) return
  const lost = ['logins', 'authorizer'].filter(key => before?.includes(`${key}=true`) && !text?.includes(`${key}=true`))
  if (lost.length > 0) logger.warn({ lost }, 'security-reduced')
  try {
    if (text !== null) return await files.writeFileAtomically(fileOf(config), Buffer.from(text), true)
    await files.unlink(fileOf(config))
  } catch (error) {
    if (!isFailure(error)) throw error
    logger.warn({ err: error }, 'security-not-recorded')
  }
}

/** A directory that is new, or was written by Apache Kafka, has no file. But the metadata shows whether the broker's last
 *  registration had a listener with SASL, and whether the cluster has ACLs. Throws like `checkSecuredDirectory`. */
export async function checkClusterSecurity(
  config: BrokerConfig,
  image: MetadataImage,
  catalog: Catalogs,
  files: Files
): Promise<void> {
  const last = image.brokers.get(config.nodeId)
  const isOwn = last !== undefined && catalog.online.some(each => last.logDirs.includes(each.directoryId))
  const logins = isOwn && last.endPoints.some(each => PROTOCOLS[each.securityProtocol]?.startsWith('SASL_'))
  // After a completed start, the file decides. ACLs cannot be deleted without an authorizer, so they outlast a
  // deliberate start without one.
  const authorizer = image.acls.size > 0 && !(await files.stat(path.join(catalog.directory, BROKER_EPOCH_FILE)))
  refuseLoss({ logins, authorizer }, config)
}

/** The content of SECURITY_FILE for these settings. */
export function securityText(config: BrokerConfig): string {
  const file = /^(.+):\d+$/.exec(config.givenBy('listeners') ?? '')?.[1]
  const settings = file === undefined ? '' : `settings=${path.resolve(file)}\n`
  const { logins, authorizer } = protectionsOf(config)
  return `logins=${logins}\nauthorizer=${authorizer}\n${settings}`
}

function fileOf(config: BrokerConfig): string {
  return path.resolve(config.dataDirectory, SECURITY_FILE)
}

async function recorded(config: BrokerConfig, files: Files): Promise<string | null> {
  // A directory that cannot be searched is reported when it is opened.
  const stat = await files.stat(fileOf(config)).catch(() => null)
  if (stat === null) return null
  const bytes = await files.readFile(fileOf(config)).catch(() => null)
  return bytes?.toString('utf8') ?? ''
}

function refuseLoss(before: Protections, config: BrokerConfig, settingsFile?: string): void {
  const missing = lostProtection(before, config)
  if (missing === null) return
  const secured = settingsFile === undefined ? 'its security settings' : `its settings (${settingsFile})`
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `log directory ${path.resolve(config.dataDirectory)}: it was secured with ${missing}, and this start has none; ` +
      `start it with ${secured}, or open it to everyone with --set ${ALLOW_UNSECURED}=true (MOLDAU_ALLOW_UNSECURED=true)`
  )
}
