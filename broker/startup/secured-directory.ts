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
import type { Logger } from '../runtime/logger.ts'

export const SECURITY_FILE = 'moldau-secured'
const ALLOW = 'moldau.allow.unsecured'

/** Throws ERR_WRONG_DIRECTORY if the directory had logins and the settings have none, or if it had only an authorizer
 *  and the settings have neither. */
export async function checkSecuredDirectory(config: BrokerConfig, files: Files): Promise<void> {
  if (hasLogins(config) || config.get(ALLOW)) return
  const text = await recorded(config, files)
  if (text === null) return
  // A damaged file counts as a record of logins.
  const hadLogins = !/^logins=false\r?$/m.test(text)
  if (!hadLogins && hasAuthorizer(config)) return
  refuse(config, hadLogins ? 'authentication' : 'ACLs', /^settings=(.+)$/m.exec(text)?.[1])
}

/** Called while the directory is locked. A failure does not end the start, because a broker must start on a full disk. */
export async function recordSecurity(config: BrokerConfig, files: Files, logger: Logger): Promise<void> {
  const before = await recorded(config, files)
  const text = hasLogins(config) || hasAuthorizer(config) ? securityText(config) : null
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

/** Apache Kafka and older versions of moldau leave no file, but the broker's last registration shows whether it had a
 *  listener with SASL. Throws ERR_WRONG_DIRECTORY if it had one, and the settings have no logins. */
export function checkRegisteredLogins(config: BrokerConfig, image: MetadataImage, catalog: Catalogs): void {
  if (hasLogins(config) || config.get(ALLOW)) return
  const last = image.brokers.get(config.nodeId)
  if (last === undefined || !catalog.online.some(each => last.logDirs.includes(each.directoryId))) return
  if (last.endPoints.some(each => PROTOCOLS[each.securityProtocol]?.startsWith('SASL_')))
    refuse(config, 'authentication')
}

/** The content of SECURITY_FILE for these settings. */
export function securityText(config: BrokerConfig): string {
  const file = /^(.+):\d+$/.exec(config.givenBy('listeners') ?? '')?.[1]
  const settings = file === undefined ? '' : `settings=${path.resolve(file)}\n`
  return `logins=${hasLogins(config)}\nauthorizer=${hasAuthorizer(config)}\n${settings}`
}

/** Whether a listener requires SASL or a client certificate. On a broker, the controller listeners do not count. */
function hasLogins(config: BrokerConfig): boolean {
  return config.listeners.some(({ name, protocol, controller }) => {
    if (controller && config.isBroker) return false
    return protocol === 'SSL' ? config.ofListener(name, 'ssl.client.auth') === 'required' : protocol !== 'PLAINTEXT'
  })
}

function hasAuthorizer(config: BrokerConfig): boolean {
  return config.get('authorizer.class.name') !== ''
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

function refuse(config: BrokerConfig, missing: string, settingsFile?: string): never {
  const secured = settingsFile === undefined ? 'its security settings' : `its settings (${settingsFile})`
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `log directory ${path.resolve(config.dataDirectory)}: it was secured with ${missing}, and this start has none; ` +
      `start it with ${secured}, or open it to everyone with --set ${ALLOW}=true (MOLDAU_ALLOW_UNSECURED=true)`
  )
}
