// Subjects and versions as people type them, with errors that say what there is instead.
import { MoldauError } from '../../../protocol/failure.ts'
import { hintFor } from '../requests/topics.ts'
import { type RegistryClient, unlessMissing, type Version, type VersionName } from './client.ts'

const VERSIONS_LISTED = 10

export function versionIn(text: string): VersionName | null {
  if (text === 'latest') return text
  return /^v?[1-9]\d{0,8}$/.test(text) ? Number(text.replace('v', '')) : null
}

export function parseVersion(text: string): VersionName {
  const version = versionIn(text)
  if (version !== null) return version
  throw new MoldauError('ERR_USAGE', `'${text}' is not a version; write a number from 1, or latest`)
}

interface Options {
  readonly deleted?: boolean
  /** Whether the name could also have been that of a file. */
  readonly mayBeFile?: boolean
}

/** Throws ERR_UNKNOWN_NAME. */
export async function versionsNamed(
  client: RegistryClient,
  subject: string,
  { deleted = false, mayBeFile = false }: Options = {}
): Promise<readonly number[]> {
  const versions = await unlessMissing(client.versions(subject, { deleted }))
  if (versions !== null && versions.length > 0) return versions
  if (!deleted && (await unlessMissing(client.versions(subject, { deleted: true })))?.length) {
    throw new MoldauError('ERR_UNKNOWN_NAME', `all versions of the subject '${subject}' are soft-deleted`)
  }
  const hint = hintFor(subject, await client.subjects({ deleted }))
  throw new MoldauError('ERR_UNKNOWN_NAME', `there is no ${mayBeFile ? 'file and no ' : ''}subject '${subject}'${hint}`)
}

/** Throws ERR_UNKNOWN_NAME. */
export async function versionNamed(
  client: RegistryClient,
  subject: string,
  version: VersionName,
  options: Options = {}
): Promise<Version> {
  const found = await unlessMissing(client.version(subject, version, options))
  if (found !== null) return found
  const versions = versionsText(await versionsNamed(client, subject, options))
  throw new MoldauError('ERR_UNKNOWN_NAME', `the subject '${subject}' has no version ${version}; it has ${versions}`)
}

export function versionsText(versions: readonly number[]): string {
  if (versions.length > VERSIONS_LISTED) return `${versions.length} versions from ${versions[0]} to ${versions.at(-1)}`
  return `${versions.length === 1 ? 'version' : 'versions'} ${versions.join(', ')}`
}
