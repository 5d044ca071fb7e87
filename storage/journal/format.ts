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
// A commit follows the previous one directly, or begins on a new page if that one was not yet durable.
//
// Version 2, which moldau 0.3 writes, lacks the two numbers: each commit was durable before the next was written.
// Version 1, which moldau 0.2.0 writes, also has no owner and no topic ids.
//
// A file is overwritten in place when it is used again. Each use has a new random salt, so neither an old commit nor
// the bytes of a client's record can pass for a commit of the current use.
import { MoldauError } from '../../protocol/failure.ts'
import { int64, putInt64 } from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'

export const HEADER_BYTES = 24
export const OWNER_BYTES = 24
export const TOPIC_ID_BYTES = 16
export const SALT_BYTES = 8

const MAGIC = 0x4d4a4e4c // "MJNL"
const VERSION = 3
const COMMIT_HEADER_BYTES = SALT_BYTES + 8
const NUMBERS_BYTES = 8
const ENTRIES_AT = COMMIT_HEADER_BYTES + NUMBERS_BYTES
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

/** Whether the file has lost bytes that were synced: its header, or a commit that a later one knew to be durable. A crash
 *  cannot do that, because the header lies within one sector. */
export function isDamaged(file: Buffer): boolean {
  if (generationOf(file) === null) return file.subarray(0, HEADER_BYTES).some(byte => byte !== 0)
  return contentOf(file).isDamaged
}

interface Content {
  /** The entries of each valid commit. */
  readonly commits: readonly Buffer[]
  /** The commits from this index on follow one that a crash has lost, so they were never acknowledged. */
  readonly unacknowledgedFrom: number
  readonly isDamaged: boolean
}

function contentOf(file: Buffer): Content {
  const found = [...commitsOf(file)]
  if (versionOf(file) < 3) return { commits: found, unacknowledgedFrom: found.length, isDamaged: hasGap(file, found) }
  const missing = found.findIndex((commit, index) => commit.readUInt32BE(0) !== index)
  const isDamaged = missing >= 0 && found.at(-1)!.readUInt32BE(4) > missing
  return {
    commits: found.map(commit => commit.subarray(NUMBERS_BYTES)),
    unacknowledgedFrom: missing < 0 || isDamaged ? found.length : missing,
    isDamaged
  }
}

/** For the versions 1 and 2. */
function hasGap(file: Buffer, commits: readonly Buffer[]): boolean {
  let expected = file.byteOffset + HEADER_BYTES + (versionOf(file) === 1 ? 0 : OWNER_BYTES)
  for (const entries of commits) {
    if (entries.byteOffset !== expected + COMMIT_HEADER_BYTES) return true
    expected = entries.byteOffset + entries.length
  }
  return false
}

/** Returns the entries that were not released, by partition, oldest first. The files may be given in any order. */
export function liveEntries(files: readonly Buffer[]): Map<string, Entry[]> {
  const live = new Map<string, Entry[]>()
  const used = files.filter(file => generationOf(file) !== null)
  used.sort((one, other) => (generationOf(one) as number) - (generationOf(other) as number))
  for (const file of used) {
    const { commits, unacknowledgedFrom } = contentOf(file)
    for (const [index, entries] of commits.entries())
      applyCommit(entries, versionOf(file), index < unacknowledgedFrom, live)
  }
  return live
}

/** Yields the checked part of each valid commit. The search continues after a damaged commit, because a later commit may
 *  release entries that must not be restored. */
function* commitsOf(file: Buffer): Generator<Buffer, void, undefined> {
  const salt = file.subarray(12, 12 + SALT_BYTES)
  let at = file.indexOf(salt, HEADER_BYTES)
  while (at >= 0 && at + COMMIT_HEADER_BYTES < file.length) {
    const from = at + COMMIT_HEADER_BYTES
    const upto = from + file.readUInt32BE(at + SALT_BYTES)
    const entries = file.subarray(from, upto)
    // A torn commit can have zeros after its salt, and zero is the checksum of no bytes.
    const isValid = upto > from && upto <= file.length && crc32c(entries) === file.readUInt32BE(at + SALT_BYTES + 4)
    if (isValid) yield entries
    at = file.indexOf(salt, isValid ? upto : at + 1)
  }
}

/** A release counts in any commit, because it is written only after the sync of the segments. */
function applyCommit(bytes: Buffer, version: number, takesBatches: boolean, live: Map<string, Entry[]>): void {
  for (let at = 0; at < bytes.length; ) {
    const kind = bytes[at]
    const nameEnd = at + 3 + bytes.readUInt16BE(at + 1)
    const name = bytes.toString('utf8', at + 3, nameEnd)
    const end = int64(bytes, nameEnd)
    const earlier = live.get(name) ?? []
    at = nameEnd + 8
    if (kind === RELEASE) {
      const kept = earlier.filter(entry => entry.end > end)
      if (kept.length > 0) live.set(name, kept)
      else live.delete(name)
      continue
    }
    const topicId = bytes.subarray(at, version === 1 ? at : at + TOPIC_ID_BYTES)
    at += topicId.length
    const batches = bytes.subarray(at + 28, at + 28 + bytes.readUInt32BE(at + 24))
    const entry = {
      topicId: topicId.some(byte => byte !== 0) ? topicId.toString('base64url') : null,
      segmentBase: int64(bytes, at),
      position: int64(bytes, at + 8),
      previousSize: bytes.readUInt32BE(at + 16),
      previousCrc: bytes.readUInt32BE(at + 20),
      end,
      batches
    }
    at += 28 + batches.length
    if (!takesBatches) continue
    earlier.push(entry)
    live.set(name, earlier)
  }
}
