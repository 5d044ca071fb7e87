// The bytes of a journal file: a header, an owner, and commits. A commit is what one write and one sync have stored.
//
//   header    magic (4), version (4), generation (4), salt (8), checksum of the bytes before it (4)
//   owner     id of the log directory (16), random id of the journal (8); stays when the header is erased
//   commit    salt (8), size of the rest (4), checksum of the rest (4), number of earlier commits in the file (4),
//             how many of them were known to be durable when this one was written (4), entries
//   entry     kind (1), size of the name (2), name of the partition, offset (8)
//             for the kind `batches` also: topic id (16), base offset of the segment (8), position in its file (8),
//             size (4) and checksum (4) of the batch before that position, size of the batches (4), batches
//
// A commit follows the previous one directly, or begins on a new page if that one was not yet durable, or if
// one of the two was written without the page cache.
//
// Version 3, which moldau 0.4 and 0.5 write, has the same layout. Their replay does not create a missing segment, and
// that of 0.4 fails on an entry at position 0.
// Version 2, which moldau 0.3 writes, lacks the two numbers: each commit was durable before the next was written.
// Version 1, which moldau 0.2.0 writes, also has no owner and no topic ids.
//
// A file is overwritten in place when it is used again. Each use has a new random salt, so neither an old commit nor
// the bytes of a client's record can pass for a commit of the current use.
import { MoldauError } from '../../protocol/failure.ts'
import { int64, putInt64 } from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { type Offset, type Uuid, ZERO_UUID } from '../../protocol/types.ts'

export const HEADER_BYTES = 24
export const OWNER_BYTES = 24
export const TOPIC_ID_BYTES = 16
export const SALT_BYTES = 8

const MAGIC = 0x4d4a4e4c // "MJNL"
/** Raise it whenever the replay of the last release would not restore every entry, even if the layout stays. */
const VERSION = 4
const COMMIT_HEADER_BYTES = SALT_BYTES + 8
const NUMBERS_BYTES = 8
const ENTRIES_AT = COMMIT_HEADER_BYTES + NUMBERS_BYTES
const PIECE_BYTES = 4 * 1024 * 1024
/** More than the releases of 100,000 logs. A larger size is from a torn commit. */
const COMMIT_BYTES_MAX = 64 * 1024 * 1024
const BATCHES = 1
const RELEASE = 2
/** The size of an entry without its name and its batches, at most. */
const ENTRY_BYTES = 39 + TOPIC_ID_BYTES

/** A place in a segment file, directly after a batch or at the start of a new log. */
export interface Place {
  readonly segmentBase: Offset
  readonly position: number
  /** The size and the checksum of the batch that ends at `position`. They identify the content of the file. Both
   *  are 0 at the start of the file. */
  readonly previousSize: number
  readonly previousCrc: number
}

/** A log as its entries name it. */
export interface LogName {
  readonly partition: Buffer
  /** Zeros if the log has no topic id. */
  readonly topicId: Buffer
}

/** Batches that were appended to a segment file. */
export interface Entry extends Place {
  /** Null if the log had none, or if the file has version 1. */
  readonly topicId: Uuid | null
  /** The offset after the last record. */
  readonly end: Offset
  readonly batches: Buffer
}

export function encodeHeader(generation: number, salt: Buffer): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  header.writeUInt32BE(MAGIC, 0)
  header.writeUInt32BE(VERSION, 4)
  header.writeUInt32BE(generation, 8)
  salt.copy(header, 12)
  header.writeUInt32BE(crc32c(header.subarray(0, 20)), 20)
  return header
}

/** Builds one commit after another in the same memory. */
export class CommitEncoder {
  #bytes = Buffer.allocUnsafeSlow(4096)
  #end = ENTRIES_AT

  get isEmpty(): boolean {
    return this.#end === ENTRIES_AT
  }

  get sizeInBytes(): number {
    return this.#end
  }

  addBatches(name: LogName, place: Place, end: Offset, batches: readonly Buffer[], sizeInBytes: number): void {
    let at = this.#begin(BATCHES, name.partition, end, sizeInBytes)
    const bytes = this.#bytes
    bytes.set(name.topicId, at)
    at += TOPIC_ID_BYTES
    putInt64(bytes, place.segmentBase, at)
    putInt64(bytes, place.position, at + 8)
    bytes.writeUInt32BE(place.previousSize, at + 16)
    bytes.writeUInt32BE(place.previousCrc, at + 20)
    at = bytes.writeUInt32BE(sizeInBytes, at + 24)
    for (const batch of batches) {
      bytes.set(batch, at)
      at += batch.length
    }
    this.#end = at
  }

  /** Cancels the earlier entries of the partition that end at or below `end`. */
  addRelease(name: Buffer, end: Offset): void {
    this.#end = this.#begin(RELEASE, name, end, 0)
  }

  #begin(kind: number, name: Buffer, end: Offset, batchBytes: number): number {
    const at = this.#end
    const needed = at + ENTRY_BYTES + name.length + batchBytes
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(2 * needed)
      this.#bytes.copy(larger, 0, 0, at)
      this.#bytes = larger
    }
    const bytes = this.#bytes
    bytes[at] = kind
    bytes.writeUInt16BE(name.length, at + 1)
    bytes.set(name, at + 3)
    putInt64(bytes, end, at + 3 + name.length)
    return at + 11 + name.length
  }

  /** Returns the commit, which is valid until the next entry is added. */
  finish(salt: Buffer, earlierCommits: number, durableCommits: number): Buffer {
    const commit = this.#bytes.subarray(0, this.#end)
    commit.set(salt, 0)
    commit.writeUInt32BE(earlierCommits, COMMIT_HEADER_BYTES)
    commit.writeUInt32BE(durableCommits, COMMIT_HEADER_BYTES + 4)
    commit.writeUInt32BE(commit.length - COMMIT_HEADER_BYTES, SALT_BYTES)
    commit.writeUInt32BE(crc32c(commit.subarray(COMMIT_HEADER_BYTES)), SALT_BYTES + 4)
    this.#end = ENTRIES_AT
    return commit
  }
}

/** The generation of a file, or null if the file is not in use. */
export function generationOf(file: Buffer): number | null {
  if (file.length < HEADER_BYTES || file.readUInt32BE(0) !== MAGIC) return null
  if (file.readUInt32BE(20) !== crc32c(file.subarray(0, 20))) return null
  const version = versionOf(file)
  if (version >= 1 && version <= VERSION) return file.readUInt32BE(8)
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `the journal has version ${version}; start the moldau release that wrote it, and shut it down gracefully`
  )
}

function versionOf(file: Buffer): number {
  return file.readUInt32BE(4)
}

/** A journal file. */
export interface JournalBytes {
  readonly sizeInBytes: number
  /** The result is shorter at the end of the file, and stays valid. */
  read(position: number, length: number): Buffer
}

export interface Commit {
  readonly version: number
  /** The number of valid commits before it. */
  readonly index: number
  /** The distance from the previous valid commit, or from the header. */
  readonly gapBytes: number
  /** Null before version 3. */
  readonly numbers: { readonly earlier: number; readonly durable: number } | null
  readonly entries: Buffer
}

/** Yields each valid commit. The search continues after a damaged commit, because a later commit may release entries that
 *  must not be restored. */
export function* commitsOf(file: JournalBytes, pieceBytes = PIECE_BYTES): Generator<Commit, void, undefined> {
  const header = file.read(0, HEADER_BYTES)
  if (generationOf(header) === null) return
  const version = versionOf(header)
  const salt = header.subarray(12, 12 + SALT_BYTES)
  let piece = header
  let pieceAt = 0
  /** At least `length` bytes from `position`, which never decreases. */
  const bytesAt = (position: number, length: number): Buffer => {
    if (position + length > pieceAt + piece.length) {
      piece = file.read(position, Math.max(length, pieceBytes))
      pieceAt = position
    }
    return piece.subarray(position - pieceAt)
  }
  let previousEnd = HEADER_BYTES + (version === 1 ? 0 : OWNER_BYTES)
  let index = 0
  for (let at = HEADER_BYTES; at + COMMIT_HEADER_BYTES < file.sizeInBytes;) {
    const bytes = bytesAt(at, COMMIT_HEADER_BYTES)
    if (bytes.length < COMMIT_HEADER_BYTES) return
    const saltAt = bytes.indexOf(salt)
    if (saltAt !== 0) {
      at += saltAt > 0 ? saltAt : bytes.length - SALT_BYTES + 1
      continue
    }
    const size = COMMIT_HEADER_BYTES + bytes.readUInt32BE(SALT_BYTES)
    // A torn commit can have zeros after its salt, and zero is the checksum of no bytes.
    const isPlausible = size > COMMIT_HEADER_BYTES && size <= Math.min(COMMIT_BYTES_MAX, file.sizeInBytes - at)
    const checked = isPlausible ? bytesAt(at, size).subarray(COMMIT_HEADER_BYTES, size) : null
    if (checked === null || crc32c(checked) !== bytes.readUInt32BE(SALT_BYTES + 4)) {
      at++
      continue
    }
    const numbers = version < 3 ? null : { earlier: checked.readUInt32BE(0), durable: checked.readUInt32BE(4) }
    const entries = checked.subarray(numbers === null ? 0 : NUMBERS_BYTES)
    yield { version, index: index++, gapBytes: at - previousEnd, numbers, entries }
    at += size
    previousEnd = at
  }
}

/** `decode` is null for a release. The first pass of a replay needs neither it nor `name` for most entries. */
export function visitEntries(
  { entries: bytes, version }: Commit,
  visit: (name: () => string, end: Offset, decode: (() => Entry) | null) => void
): void {
  const idBytes = version === 1 ? 0 : TOPIC_ID_BYTES
  for (let at = 0; at < bytes.length;) {
    const nameAt = at + 3
    const endAt = nameAt + bytes.readUInt16BE(at + 1)
    const placeAt = endAt + 8 + idBytes
    const end = int64(bytes, endAt)
    const isRelease = bytes[at] === RELEASE
    const nextAt = isRelease ? endAt + 8 : placeAt + 28 + bytes.readUInt32BE(placeAt + 24)
    const decode = (): Entry => {
      const topicId = bytes.toString('base64url', placeAt - idBytes, placeAt)
      return {
        topicId: topicId === '' || topicId === ZERO_UUID ? null : topicId,
        segmentBase: int64(bytes, placeAt),
        position: int64(bytes, placeAt + 8),
        previousSize: bytes.readUInt32BE(placeAt + 16),
        previousCrc: bytes.readUInt32BE(placeAt + 20),
        end,
        batches: bytes.subarray(placeAt + 28, nextAt)
      }
    }
    visit(() => bytes.toString('utf8', nameAt, endAt), end, isRelease ? null : decode)
    at = nextAt
  }
}
