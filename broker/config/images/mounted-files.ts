// Finds the settings file that is mounted where the image of Apache Kafka, Confluent or Bitnami has its own. This image
// has no file at any of these places, so each one is the user's.
import { posix } from 'node:path'
import { readProperties } from '../../../protocol/properties.ts'
import { usesSasl, usesTls } from '../endpoints.ts'
import { failSetting } from '../security-properties.ts'
import type { Environment } from '../sources/environment.ts'
import { readSettingsFile, type SettingsFile } from '../sources/file-text.ts'
import { BITNAMI_CONFIG, mountedConfigOf } from './bitnami.ts'
import { type Disk, Draft } from './draft.ts'

export interface MountedFiles {
  /** The files at the usual places, in the order of precedence. */
  readonly usual: readonly SettingsFile[]
  /** Files beside them, under other names. */
  readonly others: readonly SettingsFile[]
}

/** Confluent's image writes the variables to this file, and scripts append to it. */
const RENDERED = '/etc/kafka/kafka.properties'

export function usualPaths(env: Environment): string[] {
  const directories = ['/mnt/shared/config', mountedConfigOf(env), BITNAMI_CONFIG, '/opt/kafka/config', '/etc/kafka']
  const inEach = (name: string): string[] => directories.map(each => posix.join(each, name))
  return [
    ...inEach('server.properties').toSpliced(-1, 0, RENDERED),
    ...inEach('kraft/server.properties'),
    '/etc/kafka/docker/server.properties'
  ]
}

/** Whether the file at this place takes precedence over variables in the image from which the place is known. */
export function isBeforeVariables(path: string, env: Environment): boolean {
  return path === RENDERED || path === posix.join(mountedConfigOf(env), 'server.properties')
}

/** Throws ERR_CONFIG if a file at a usual place cannot be read, because it may ask for security. */
export async function findMountedFiles(env: Environment, disk: Disk): Promise<MountedFiles> {
  const paths = usualPaths(env)
  const usual: SettingsFile[] = []
  const others: SettingsFile[] = []
  for (const path of paths) {
    const file = await readUsual(path, disk)
    if (file !== null && readProperties(file.text, path).length > 0) usual.push(file)
  }
  for (const directory of new Set(paths.map(each => posix.dirname(each)))) {
    for (const name of await disk.readdir(directory).catch(() => [])) {
      const path = posix.join(directory, name)
      if (paths.includes(path)) {
        if ((await disk.stat(path)) === null) failSetting(`settings file ${path}: it is a link to a missing file`)
      } else if (/\.propert(ies|y)(\.txt)?$|^server\.(conf|cfg|config|props)$/i.test(name)) {
        const file = await readOther(path, disk).catch(() => null)
        if (file !== null) others.push(file)
      }
    }
  }
  return { usual, others }
}

async function readUsual(path: string, disk: Disk): Promise<SettingsFile | null> {
  const refuse = (error: Error): never => failSetting(`settings file ${path}: ${error.message}`)
  const stat = await disk.stat(path).catch(refuse)
  if (stat?.isDirectory)
    failSetting(`settings file ${path}: it is a directory; does the mounted file exist on the host?`)
  const bytes = stat === null ? null : await disk.readFile(path).catch(refuse)
  return bytes === null ? null : readSettingsFile(path, bytes)
}

/** Null unless the file has a broker's settings. Files of clients and of log4j are in the same directories. */
async function readOther(path: string, disk: Disk): Promise<SettingsFile | null> {
  const file = readSettingsFile(path, (await disk.readFile(path)) ?? Buffer.alloc(0))
  const { keys } = draftOf(file)
  if (keys.some(key => /^(bootstrap\.servers|kafkastore\.)/.test(key))) return null
  return keys.some(key => /^(listeners|process\.roles|authorizer\.class\.name)$|ssl\.client\.auth$/.test(key))
    ? file
    : null
}

function draftOf({ path, text }: SettingsFile): Draft {
  return new Draft(
    new Map(readProperties(text, path).map(({ key, value }) => [key, { text: value, origin: path }])),
    {}
  )
}

/** Throws ERR_CONFIG if a file that is not read asks for a protection that the settings in `draft` lack. */
export function checkUnread(file: SettingsFile, draft: Draft, advice: string): void {
  const has = protectionsOf(draft)
  const lacking = protectionsOf(draftOf(file)).filter(each => !has.includes(each))
  if (lacking.length > 0) failSetting(`${file.path} asks for ${lacking.join(' and ')}, but is not read; ${advice}`)
  draft.warnings.push(`${file.path} is not read; ${advice}`)
}

function protectionsOf(draft: Draft): string[] {
  const protocols = draft.listeners().flatMap(each => (draft.controllerNames.includes(each.name) ? [] : each.protocol))
  const hasAcls = draft.text('authorizer.class.name') !== ''
  return Object.entries({
    TLS: protocols.some(usesTls),
    logins: protocols.some(usesSasl),
    'no PLAINTEXT listener': protocols.length > 0 && protocols.every(each => usesTls(each) || usesSasl(each)),
    'client certificates': draft.keys.some(key => key.endsWith('ssl.client.auth') && draft.text(key) === 'required'),
    ACLs: hasAcls,
    'no access without an ACL': hasAcls && !/^true$/i.test(draft.text('allow.everyone.if.no.acl.found'))
  }).flatMap(([name, isAsked]) => (isAsked ? [name] : []))
}
