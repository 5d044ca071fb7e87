// Objects that describe other objects. Such a document is a first line `moldau KIND VERSION CRC32C`, and then JSON. The
// checksum covers the JSON.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { ObjectStore } from '../store/store.ts'

/** The version of the whole layout. */
const VERSION = 1
const FIRST_LINE = /^moldau ([a-z-]+) (\d+) ([0-9a-f]{8})\n/
const FIRST_LINE_BYTES_MAX = 64
const PART_BYTES = 1024 * 1024

export function encodeDocument(kind: string, content: unknown): Buffer[] {
  return documentOf(kind, [Buffer.from(JSON.stringify(content))])
}

export function documentOf(kind: string, json: readonly Buffer[]): Buffer[] {
  const checksum = json.reduce((sum, each) => crc32c(each, sum), 0)
  return [Buffer.from(`moldau ${kind} ${VERSION} ${checksum.toString(16).padStart(8, '0')}\n`), ...json]
}

export function damaged(store: ObjectStore, key: string, what: string): MoldauError {
  return new MoldauError('ERR_REMOTE_CORRUPT', `${key} in ${store.url} ${what}`)
}

export class MissingObject extends MoldauError {
  constructor(store: ObjectStore, key: string) {
    super('ERR_REMOTE_CORRUPT', `${key} in ${store.url} is missing`)
  }
}

export function noneIfCorrupt(error: unknown): null {
  if (isFailure(error, 'ERR_REMOTE_CORRUPT')) return null
  throw error
}

/** Throws ERR_REMOTE_CORRUPT if the document is missing, damaged or of a later version. */
export async function readDocument<T>(store: ObjectStore, key: string, kind: string): Promise<T> {
  const bytes = await store.get(key)
  if (bytes === null) throw new MissingObject(store, key)
  return decodeDocument(store, key, kind, bytes)
}

export function decodeDocument<T>(store: ObjectStore, key: string, kind: string, bytes: Buffer): T {
  const line = firstLineOf(store, key, kind, bytes)
  const json = bytes.subarray(line.length)
  if (crc32c(json) !== line.checksum) throw damaged(store, key, 'is corrupt')
  return JSON.parse(json.toString())
}

/** The JSON of a document of any size, with its positions in the object. Only the last part comes after the check. */
export async function* readJsonInParts(
  store: ObjectStore,
  key: string,
  kind: string
): AsyncGenerator<{ bytes: Buffer; position: number }> {
  let line: FirstLine | undefined
  let checksum = 0
  for (let position = 0, isLast = false; !isLast; position += PART_BYTES) {
    const part = await store.get(key, { position, length: PART_BYTES })
    if (part === null) throw new MissingObject(store, key)
    line ??= firstLineOf(store, key, kind, part)
    const skipped = position === 0 ? line.length : 0
    const bytes = part.subarray(skipped)
    checksum = crc32c(bytes, checksum)
    isLast = part.length < PART_BYTES
    if (isLast && checksum !== line.checksum) throw damaged(store, key, 'is corrupt')
    yield { bytes, position: position + skipped }
  }
}

interface FirstLine {
  readonly length: number
  readonly checksum: number
}

function firstLineOf(store: ObjectStore, key: string, kind: string, bytes: Buffer): FirstLine {
  const [line = '', found, version, checksum = ''] =
    FIRST_LINE.exec(bytes.toString('latin1', 0, FIRST_LINE_BYTES_MAX)) ?? []
  if (found !== kind) throw damaged(store, key, 'is corrupt')
  if (Number(version) !== VERSION) throw damaged(store, key, `has the format ${version}, which needs a later moldau`)
  return { length: line.length, checksum: Number.parseInt(checksum, 16) }
}
