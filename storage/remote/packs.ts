// A pack is one object with the bytes of many partitions, so that requests do not grow with their number. It ends with a
// document that says which bytes are records of which topic, and with the length of that document in four bytes.
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Uuid } from '../../protocol/types.ts'
import type { ObjectStore } from '../store/store.ts'
import { damaged, decodeDocument, encodeDocument, MissingObject } from './documents.ts'

const CONTENTS = 'pack'
/** A pack ends with the bytes that reach this size. It is in memory until then. */
const PACK_BYTES = 8 * 1024 * 1024
const LENGTH_BYTES = 4
/** Enough for the document of a pack with about a thousand partitions. */
const TAIL_BYTES = 32 * 1024

export interface PackExtent {
  /** The name of the pack in its folder. */
  readonly pack: string
  readonly position: number
  readonly length: number
  readonly crc32c: number
}

type Contents = [topicId: Uuid, position: number, length: number][]

/** Its calls must not overlap. */
export class PackWriter {
  readonly #store: ObjectStore
  readonly #folder: string
  readonly #newName: () => string
  #open: { readonly name: string; readonly pieces: Buffer[]; readonly contents: Contents; size: number } | null = null

  constructor(store: ObjectStore, folder: string, newName: () => string) {
    this.#store = store
    this.#folder = folder
    this.#newName = newName
  }

  /** `topicId` is null for bytes that are no records. The extent can be read after `flush`. */
  async add(bytes: Buffer, topicId: Uuid | null): Promise<PackExtent> {
    this.#open ??= { name: this.#newName(), pieces: [], contents: [], size: 0 }
    const open = this.#open
    const extent = { pack: open.name, position: open.size, length: bytes.length, crc32c: crc32c(bytes) }
    open.pieces.push(bytes)
    open.size += bytes.length
    if (topicId !== null) open.contents.push([topicId, extent.position, extent.length])
    if (open.size >= PACK_BYTES) await this.flush()
    return extent
  }

  async flush(): Promise<void> {
    if (this.#open === null) return
    const { name, pieces, contents } = this.#open
    this.#open = null
    const document = Buffer.concat(encodeDocument(CONTENTS, contents))
    const length = Buffer.alloc(LENGTH_BYTES)
    length.writeUInt32BE(document.length)
    await this.#store.put(this.#folder + name, [...pieces, document, length])
  }
}

/** Reads a second time before it throws ERR_REMOTE_CORRUPT, because bytes may also be damaged on their way. */
export async function readPacked(store: ObjectStore, folder: string, extent: PackExtent): Promise<Buffer> {
  const { position, length } = extent
  const key = folder + extent.pack
  for (let attempt = 0; attempt < 2; attempt++) {
    const bytes = await store.get(key, { position, length })
    if (bytes === null) throw new MissingObject(store, key)
    if (bytes.length === length && crc32c(bytes) === extent.crc32c) return bytes
  }
  throw damaged(store, key, `is corrupt in the ${length} bytes from byte ${position} on`)
}

/** Reads only the end of a large pack. A small one counts as having such records. */
export async function mayHaveRecordsOf(
  store: ObjectStore,
  key: string,
  sizeInBytes: number,
  topicIds: ReadonlySet<Uuid>
): Promise<boolean> {
  for (let length = TAIL_BYTES; length < sizeInBytes;) {
    const tail = await store.get(key, { position: sizeInBytes - length, length })
    if (tail?.length !== length) return tail !== null
    const needed = tail.readUInt32BE(length - LENGTH_BYTES) + LENGTH_BYTES
    if (needed <= length) return contentsIn(store, key, tail).some(([topicId]) => topicIds.has(topicId))
    length = needed
  }
  return true
}

/** `bytes` end where the pack ends. */
function contentsIn(store: ObjectStore, key: string, bytes: Buffer): Contents {
  const end = bytes.length - LENGTH_BYTES
  if (end < 0) throw damaged(store, key, 'is corrupt')
  return decodeDocument<Contents>(store, key, CONTENTS, bytes.subarray(end - bytes.readUInt32BE(end), end))
}

/** The pack with zeros in place of the records of these topics; null if it has none. All other extents stay valid. */
export async function packWithout(
  store: ObjectStore,
  key: string,
  topicIds: ReadonlySet<Uuid>
): Promise<Buffer | null> {
  const bytes = await store.get(key)
  if (bytes === null) return null
  const contents = contentsIn(store, key, bytes)
  const erased = Buffer.from(bytes)
  for (const [topicId, position, length] of contents)
    if (topicIds.has(topicId)) erased.fill(0, position, position + length)
  if (erased.equals(bytes)) return null
  // Bytes that were damaged on their way must not replace good ones.
  if (!(await store.get(key))?.equals(bytes)) throw damaged(store, key, 'differs between two reads')
  return erased
}
