// Reads the URL of an object store. Messages never quote the URL, because a wrong one may contain a secret.
import { MoldauError } from '../../protocol/failure.ts'

export interface S3Address {
  readonly kind: 's3'
  readonly bucket: string
  /** Empty, or ends with `/`. */
  readonly prefix: string
  readonly endpoint?: string
  readonly region?: string
  readonly pathStyle?: boolean
  /** A PEM file with the authority of the endpoint's certificate. */
  readonly authorityFile?: string
}

export interface DirectoryAddress {
  readonly kind: 'file'
  /** Absolute, with `/` between its parts: `/mnt/cold`, `C:/cold` or `//server/share/cold`. */
  readonly directory: string
}

export type StoreAddress = S3Address | DirectoryAddress

/** The parameters by their letters alone, so that the spellings of other programs work too. */
const PARAMETERS: readonly (readonly [RegExp, (value: string) => Partial<S3Address>])[] = [
  [/^endpoint(url)?$/, value => ({ endpoint: parseEndpoint(value) })],
  [/^region$/, value => ({ region: parseRegion(value) })],
  [/^(s?force|use)?pathstyle(access)?$/, value => ({ pathStyle: parseSwitch(value) })],
  [/^ca(file)?$/, value => ({ authorityFile: value })]
]

/** Throws ERR_CONFIG with the reason alone, like the other functions here. */
export function parseStoreUrl(text: string): StoreAddress {
  const [, scheme = '', rest = ''] =
    /^(s3|file):(.*)$/i.exec(text.trim()) ?? refuse('it begins with neither s3: nor file:')
  return scheme.toLowerCase() === 's3' ? parseS3(rest) : parseDirectory(rest)
}

/** The place of the objects, without the way to reach it. */
export function urlOf(address: StoreAddress): string {
  if (address.kind === 's3') return `s3://${address.bucket}/${address.prefix}`.slice(0, -1)
  const { directory } = address
  return `file:${directory.startsWith('//') ? '' : directory.startsWith('/') ? '//' : '///'}${directory}`
}

export function parseEndpoint(text: string): string {
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : null
  if (url === null) refuse('the endpoint must be a URL that begins with https:// or http://')
  if (url.username !== '' || url.password !== '') refuseKeys()
  if (url.search !== '' || url.hash !== '') refuse('the endpoint must have no parameters')
  return `${url.origin}${url.pathname.replace(/\/+$/, '')}`
}

export function parseRegion(text: string): string {
  return /^[\w.-]{1,64}$/.test(text) ? text : refuse('a region consists of letters, digits and hyphens')
}

function parseSwitch(text: string): boolean {
  return /^(true|false|)$/i.test(text) ? text.toLowerCase() !== 'false' : refuse('path-style must be true or false')
}

function parseS3(rest: string): S3Address {
  const [, place = '', query = ''] = /^\/\/([^?]*)\??(.*)$/.exec(rest) ?? refuse('s3: must be followed by //')
  if (/^[^/]*[:@]/.test(place) && rest.includes('@')) refuseKeys()
  const [bucket = '', ...folders] = place.split('/')
  if (bucket.includes(':')) refuse('the bucket comes first; give a server as ?endpoint=http://HOST:PORT')
  if (!/^[a-z\d][\w.-]{0,254}$/i.test(bucket)) refuse('a bucket has a name of letters, digits, dots and hyphens')
  const parts = folders.filter(each => each !== '').map(decoded)
  if (parts.some(each => /^\.\.?$|[/\\#&\p{Cc}]/u.test(each)))
    refuse('the prefix must not contain \\, #, &, control characters, or the directories . and ..')
  let address: S3Address = { kind: 's3', bucket, prefix: parts.map(each => `${each}/`).join('') }
  if (Buffer.byteLength(address.prefix) > 512) refuse('the prefix is longer than 512 bytes')
  for (const [name, value] of new URLSearchParams(query.replaceAll('+', '%2B'))) {
    const letters = name.toLowerCase().replace(/[^a-z]/g, '')
    if (/key|secret|token|password/.test(letters)) refuseKeys()
    const read = PARAMETERS.find(([like]) => like.test(letters))?.[1]
    if (read === undefined) refuse('its only parameters are endpoint, region, path-style and ca')
    address = { ...address, ...read(value) }
  }
  return address
}

function parseDirectory(rest: string): DirectoryAddress {
  const path = decoded(rest)
    .replaceAll('\\', '/')
    .replace(/^\/\/localhost(?=\/)/i, '')
  const drive = /^\/*([a-z]:)(.*)$/i.exec(path)
  if (drive && !drive[2]!.startsWith('/')) refuse('a / must follow the drive; a settings file drops single backslashes')
  if (!drive && !path.startsWith('/')) refuse('the directory must be an absolute path')
  const isOnServer = !drive && /^(\/\/|\/\/\/\/+)[^/]/.test(path)
  const parts = path.split('/').filter(each => each !== '')
  if (parts.length === 0 || /\p{Cc}/u.test(path)) refuse('it names no directory')
  if (isOnServer && process.platform !== 'win32') refuse('an absolute path needs three slashes after file:')
  if (drive && parts.length === 1) parts.push('')
  return { kind: 'file', directory: `${drive ? '' : isOnServer ? '//' : '/'}${parts.join('/')}` }
}

/** A `%` that begins no escape stands for itself. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

function refuseKeys(): never {
  refuse('keys belong in moldau.remote.store.access.key.id and moldau.remote.store.secret.access.key')
}

function refuse(why: string): never {
  throw new MoldauError('ERR_CONFIG', why)
}
