// Objects that describe other objects. Such a document is a first line `moldau KIND VERSION CRC32C`, and then JSON. The
// checksum covers the JSON.
import { MoldauError } from '../../protocol/failure.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { ObjectStore } from '../store/store.ts'

/** The version of the whole layout. */
const VERSION = 1
const FIRST_LINE = /^moldau ([a-z-]+) (\d+) ([0-9a-f]{8})\n/
const FIRST_LINE_BYTES_MAX = 64

export function encodeDocument(kind: string, content: unknown): Buffer[] {
  const json = Buffer.from(JSON.stringify(content))
  return [Buffer.from(`moldau ${kind} ${VERSION} ${crc32c(json).toString(16).padStart(8, '0')}\n`), json]
}

export function damaged(store: ObjectStore, key: string, what: string): MoldauError {
  return new MoldauError('ERR_REMOTE_CORRUPT', `${key} in ${store.url} ${what}`)
}

export class MissingObject extends MoldauError {
  constructor(store: ObjectStore, key: string) {
    super('ERR_REMOTE_CORRUPT', `${key} in ${store.url} is missing`)
  }
}

/** Throws ERR_REMOTE_CORRUPT if the document is missing, damaged or of a later version. */
export async function readDocument<T>(store: ObjectStore, key: string, kind: string): Promise<T> {
  const bytes = await store.get(key)
  if (bytes === null) throw new MissingObject(store, key)
  return decodeDocument(store, key, kind, bytes)
}

export function decodeDocument<T>(store: ObjectStore, key: string, kind: string, bytes: Buffer): T {
  const [line = '', found, version, checksum = ''] =
    FIRST_LINE.exec(bytes.toString('latin1', 0, FIRST_LINE_BYTES_MAX)) ?? []
  const json = bytes.subarray(line.length)
  if (found !== kind || crc32c(json) !== Number.parseInt(checksum, 16)) throw damaged(store, key, 'is corrupt')
  if (Number(version) !== VERSION) throw damaged(store, key, `has the format ${version}, which needs a later moldau`)
  return JSON.parse(json.toString())
}
