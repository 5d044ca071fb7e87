// Base class of a segment's three indexes (offsets, timestamps, aborted transactions): sorted entries of fixed size. An
// index is loaded on first use and kept in memory while the segment is in use. The index is written to its file when
// the segment is rolled, at checkpoints, and when the log is closed. moldau writes only the entries. Kafka preallocates
// 10 MB, so a file from Kafka may end with zeros, which are dropped on loading. After a crash, only the entries below
// the recovery point are used. The file has no checksum, so one is kept in memory and in ../state/checksums.ts.
import assert from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import type { Files } from '../../files/files.ts'

const FIRST_CAPACITY_ENTRIES = 16
/** A small segment has no index entries, so memory is allocated only for the first one. */
const NO_BYTES = Buffer.alloc(0)

/** The CRC-32 of the first `count` entries of a file. It stays true when entries are appended. */
export interface IndexChecksum {
  readonly count: number
  readonly crc: number
}

/** Every file matches this checksum. */
export const NO_ENTRIES: IndexChecksum = { count: 0, crc: 0 }
/** No file matches this one. */
export const DAMAGED: IndexChecksum = { count: -1, crc: -1 }

export abstract class IndexFile {
  path: string
  readonly #files: Files
  readonly #entryBytes: number
  /** The entries in memory; null while the index is not loaded. */
  #bytes: Buffer | null = null
  #count = 0
  /** Number of leading entries that are already in the file. */
  #written = 0
  /** True if the file may contain more than `#written` entries, so that it must be truncated. */
  #isCut = false
  #unsyncedFrom: number | null = null
  /** Of the file, as it was last read or written. */
  #checksum = NO_ENTRIES
  /** True if the file contains invalid entries, so that the index must be rebuilt from the log. */
  isBroken = false

  constructor(files: Files, path: string, entryBytes: number) {
    this.#files = files
    this.path = path
    this.#entryBytes = entryBytes
  }

  /** True if entry `index` and the previous entry are in the right order. */
  protected abstract isOrdered(bytes: Buffer, index: number): boolean

  /** True if `rest`, the bytes after the last valid entry, is harmless padding and not a sign of damage. */
  protected isPadding(rest: Buffer): boolean {
    return rest.every(byte => byte === 0)
  }

  /** False for an index whose entries are verified one by one, and of which any part is useful. */
  protected get needsChecksum(): boolean {
    return true
  }

  get checksum(): IndexChecksum {
    return this.isBroken ? DAMAGED : this.#checksum
  }

  /** Sets the checksum that the file must match when it is loaded. */
  expect(checksum: IndexChecksum): void {
    assert(!this.isLoaded)
    this.#checksum = checksum
  }

  /** Extends the checksum to the written entries. The first `unchanged` entries are as they were. */
  #updateChecksum(unchanged: number): void {
    if (!this.needsChecksum) return
    const known = unchanged > 0 && this.#checksum.count <= unchanged ? this.#checksum : NO_ENTRIES
    const added = this.bytes.subarray(known.count * this.#entryBytes, this.#written * this.#entryBytes)
    this.#checksum = added.length === 0 ? known : { count: this.#written, crc: crc32(added, known.crc) }
  }

  #matchesChecksum(bytes: Buffer): boolean {
    const { count, crc } = this.#checksum
    return count === 0 || crc32(bytes.subarray(0, count * this.#entryBytes)) === crc
  }

  get count(): number {
    if (!this.#bytes) this.load()
    return this.#count
  }

  get sizeInBytes(): number {
    return this.count * this.#entryBytes
  }

  get isLoaded(): boolean {
    return this.#bytes !== null
  }

  /** True if all entries are written to the file and synced. */
  get isDurable(): boolean {
    return this.#unsyncedFrom === null && !this.#isCut && this.#written === this.#count
  }

  protected get bytes(): Buffer {
    if (!this.#bytes) this.load()
    return this.#bytes as Buffer
  }

  /** Removes all entries, for a new segment or before the index is rebuilt. */
  reset(): void {
    this.#bytes = NO_BYTES
    this.#count = 0
    this.#written = 0
    this.#isCut = true
    this.isBroken = false
  }

  load(): void {
    assert(this.#bytes === null)
    const bytes = this.#files.readFileSync(this.path) ?? NO_BYTES
    if (!this.#matchesChecksum(bytes)) {
      this.reset()
      this.isBroken = true
      return
    }
    const inFile = Math.floor(bytes.length / this.#entryBytes)
    let count = 0
    while (count < inFile && this.isOrdered(bytes, count)) count++
    const rest = bytes.subarray(count * this.#entryBytes)
    this.#bytes = bytes
    this.#count = count
    this.#written = count
    this.#updateChecksum(count)
    if (rest.length > 0) {
      this.#isCut = true
      this.isBroken ||= !this.isPadding(rest)
    }
  }

  /** Makes room for a new entry and returns its position in `bytes`, where the caller has to write the entry. */
  protected push(): number {
    let bytes = this.bytes
    const position = this.#count * this.#entryBytes
    if (position + this.#entryBytes > bytes.length) {
      const capacity = Math.max(FIRST_CAPACITY_ENTRIES * this.#entryBytes, bytes.length * 2)
      const grown = Buffer.alloc(capacity)
      grown.set(bytes.subarray(0, position))
      this.#bytes = bytes = grown
    }
    this.#count++
    return position
  }

  protected cutTo(count: number): void {
    assert(count <= this.#count)
    this.#count = count
    if (this.#written > count) {
      this.#written = count
      this.#isCut = true
    }
  }

  /** Writes new entries to the file. They are durable only after `sync`. */
  write(): void {
    if (!this.#bytes || (this.#written === this.#count && !this.#isCut)) return
    const fd = this.#files.open(this.path, 'create')
    try {
      const from = this.#written * this.#entryBytes
      const upto = this.#count * this.#entryBytes
      if (this.#isCut) this.#files.ftruncate(fd, from)
      // A write that fails for lack of space may leave some of the entries in the file.
      this.#isCut = true
      if (upto > from) this.#files.writev(fd, [this.#bytes.subarray(from, upto)], from)
    } finally {
      this.#files.close(fd, true)
    }
    this.noteUnsynced(this.#written * this.#entryBytes)
    this.#noteWritten()
  }

  /** True if `write` would keep nothing of the file. */
  get isRebuilt(): boolean {
    return this.#isCut && this.#written === 0
  }

  /** Writes all entries durably. A crash leaves either the old file or the new one. No entry may be added meanwhile. */
  async replace(): Promise<void> {
    await this.#files.writeFileAtomically(this.path, this.bytes.subarray(0, this.sizeInBytes))
    this.#noteWritten()
  }

  #noteWritten(): void {
    const unchanged = this.#written
    this.#written = this.#count
    this.#updateChecksum(unchanged)
    this.#isCut = false
  }

  /** The position from which the file has changed since its last sync, or null if it has not. */
  get unsyncedFrom(): number | null {
    return this.#unsyncedFrom
  }

  noteUnsynced(from: number): void {
    this.#unsyncedFrom = Math.min(from, this.#unsyncedFrom ?? from)
  }

  /** Syncs the bytes that `write` has written to disk. */
  async sync(urgent = false): Promise<void> {
    if (this.#unsyncedFrom === null) return
    const fd = this.#files.open(this.path, 'create')
    this.#unsyncedFrom = null
    try {
      await this.#files.fdatasync(fd, urgent)
    } finally {
      this.#files.close(fd, true)
    }
  }

  /** Releases the memory if all entries are in the file. */
  unload(): void {
    if (this.#written === this.#count && !this.#isCut) this.#bytes = null
  }
}
