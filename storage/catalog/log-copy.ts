// Copies the files of a running log to another directory, byte for byte. Each round copies what was appended since the
// previous round. The copy is complete only after `finish`, during which the files of the log must not change.
import path from 'node:path'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import { EPOCHS_FILE, fileName, parseFileName } from '../log/segments/file-names.ts'
import type { Segment } from '../log/segments/segment.ts'
import type { LogState } from '../log/state/state.ts'
import { PARTITION_METADATA } from './directory/checkpoints.ts'

const CHUNK_BYTES = 1024 * 1024
/** The copy is synced after this many bytes, because one long sync would delay the other logs of its disk. */
const SYNC_BYTES = 16 * CHUNK_BYTES

/** Called before each chunk is copied. A delay in this function throttles the copy, and a rejection aborts the copy. */
export type Pace = (bytes: number) => Promise<void>

const UNPACED: Pace = () => Promise.resolve()

/** Reports a failed read of the source log as ERR_LOG_CORRUPT, so that ERR_STORAGE always means a failure of the
 *  destination disk. */
export class LogCopy {
  readonly #log: LogState
  readonly #files: Files
  readonly #directory: string
  /** The number of copied bytes of each file. */
  readonly #copied = new Map<string, number>()
  #truncations: number

  constructor(log: LogState, directory: string) {
    this.#log = log
    this.#files = log.options.files
    this.#directory = directory
    this.#truncations = log.truncation.count
  }

  get sizeInBytes(): number {
    return [...this.#log.segments].reduce((sum, segment) => sum + this.#copiedOf(segment), 0)
  }

  /** The offset up to which records have been copied. For a partly copied segment, it is estimated from the fraction of
   *  bytes copied. */
  get endOffset(): Offset {
    const { segments, logEndOffset } = this.#log
    for (const [index, segment] of [...segments].entries()) {
      const share = this.#copiedOf(segment) / segment.sizeInBytes
      const offsets = (segments.at(index + 1)?.baseOffset ?? logEndOffset) - segment.baseOffset
      if (share < 1) return segment.baseOffset + Math.floor(offsets * share)
    }
    return logEndOffset
  }

  /** True if a truncation may have removed copied bytes. The next round then copies everything again. */
  get isOutdated(): boolean {
    const { isRunning, count } = this.#log.truncation
    return isRunning || count !== this.#truncations
  }

  /** Copies what was appended since the previous round. Returns the number of segment bytes copied. */
  async round(pace: Pace): Promise<number> {
    const log = this.#log
    await log.truncation.last
    if (this.isOutdated) this.#copied.clear()
    this.#truncations = log.truncation.count
    const bytes = await this.#copySegments(pace)
    // The indexes of segments below the recovery point no longer change, so they can be copied now.
    const finalBelow = log.segments.at(log.segments.floorIndex(log.recoveryPoint))?.baseOffset ?? 0
    const names = await this.#smallFiles()
    for (const name of names) {
      const isFinal = (parseFileName(name)?.baseOffset ?? finalBelow) < finalBelow
      if (isFinal) await this.#copySmallFile(name)
    }
    await this.#deleteObsolete(names)
    return bytes
  }

  /** Copies everything that earlier rounds have not copied. The whole copy is durable when the promise resolves. */
  async finish(): Promise<void> {
    await this.#copySegments(UNPACED)
    const names = await this.#smallFiles()
    for (const name of names) await this.#copySmallFile(name)
    await this.#deleteObsolete(names)
    await this.#files.syncDirectory(this.#directory)
  }

  /** Deletes all files of the copy except partition.metadata. */
  clear(): Promise<void> {
    return this.#deleteExcept([])
  }

  #copiedOf(segment: Segment): number {
    return this.#copied.get(nameOf(segment)) ?? 0
  }

  async #copySegments(pace: Pace): Promise<number> {
    let bytes = 0
    for (const segment of [...this.#log.segments]) {
      if (this.#copied.get(nameOf(segment)) === segment.writtenBytes) continue
      bytes += segment.writtenBytes - this.#copiedOf(segment)
      try {
        await this.#extend(nameOf(segment), segment.writtenBytes, pace)
      } catch (error) {
        // Ignore the read error if retention or a truncation has removed the bytes meanwhile. No bytes can be removed
        // while the move has paused the log's writes (`isUnmade`).
        const isRemoved = this.isOutdated || segment.baseOffset < this.#log.segments.first.baseOffset
        if (!isFailure(error, 'ERR_LOG_CORRUPT') || !isRemoved || this.#log.isUnmade) throw error
      }
    }
    return bytes
  }

  /** Extends the copy of a file up to position `end`, and syncs the copy. */
  async #extend(name: string, end: number, pace: Pace): Promise<void> {
    const files = this.#files
    let position = Math.min(this.#copied.get(name) ?? 0, end)
    let synced = position
    const buffer = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, end - position))
    const target = files.open(path.join(this.#directory, name), 'create')
    try {
      files.ftruncate(target, position)
      this.#copied.set(name, position)
      while (position < end) {
        const chunk = buffer.subarray(0, end - position)
        await pace(chunk.length)
        await this.#read(name, chunk, position).catch(unreadable)
        files.writev(target, [chunk], position)
        position += chunk.length
        this.#copied.set(name, position)
        if (position - synced < SYNC_BYTES) continue
        await files.fdatasync(target)
        synced = position
      }
      await files.fdatasync(target)
    } finally {
      files.close(target)
    }
  }

  async #read(name: string, chunk: Buffer, position: number): Promise<void> {
    const file = path.join(this.#log.directory, name)
    const source = this.#files.open(file, 'read')
    try {
      const count = await this.#files.read(source, chunk, position)
      if (count < chunk.length) throw new MoldauError('ERR_LOG_CORRUPT', `${file} ends at byte ${position + count}`)
    } finally {
      this.#files.close(source)
    }
  }

  /** The names of the indexes, the producer snapshots and the epochs file. */
  async #smallFiles(): Promise<string[]> {
    const names = await this.#files.readdir(this.#log.directory).catch(unreadable)
    return names.filter(name => {
      const parsed = parseFileName(name)
      return name === EPOCHS_FILE || (parsed !== null && parsed.stage === null && parsed.kind !== 'log')
    })
  }

  async #copySmallFile(name: string): Promise<void> {
    const files = this.#files
    if (this.#copied.has(name)) return
    const bytes = await files.readFile(path.join(this.#log.directory, name)).catch(unreadable)
    if (bytes === null) return
    const target = files.open(path.join(this.#directory, name), 'create')
    try {
      files.ftruncate(target, 0)
      if (bytes.length > 0) files.writev(target, [bytes], 0)
      await files.fdatasync(target)
    } finally {
      files.close(target)
    }
    this.#copied.set(name, bytes.length)
  }

  #deleteObsolete(smallFiles: readonly string[]): Promise<void> {
    return this.#deleteExcept([...smallFiles, ...[...this.#log.segments].map(nameOf)])
  }

  async #deleteExcept(names: readonly string[]): Promise<void> {
    const kept = new Set([PARTITION_METADATA, ...names])
    for (const name of await this.#files.readdir(this.#directory)) {
      if (kept.has(name)) continue
      this.#copied.delete(name)
      await this.#files.unlink(path.join(this.#directory, name))
    }
  }
}

function nameOf(segment: Segment): string {
  return fileName(segment.baseOffset, 'log')
}

function unreadable(error: unknown): never {
  throw isFailure(error, 'ERR_STORAGE') ? new MoldauError('ERR_LOG_CORRUPT', error.message, { cause: error }) : error
}
