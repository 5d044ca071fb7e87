// Copies the files of a running log to another directory, byte for byte, and checks the batches on the way. Each round copies what was appended since the
// previous round. The copy is complete only after `finish`, during which the files of the log must not change.
import path from 'node:path'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import { DELETED_TIME_FILE } from '../log/deleted-times.ts'
import { checkedSlices } from '../log/read/checked-scan.ts'
import { boundaryAt, rulesOf } from '../log/read/checked-slices.ts'
import { BatchCheck, type Boundary } from '../log/segments/batch-check.ts'
import { EPOCHS_FILE, fileName, parseFileName } from '../log/segments/file-names.ts'
import type { Slice } from '../log/segments/scan.ts'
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
  /** Where the copy of each segment ends. */
  readonly #ends = new WeakMap<Segment, Boundary>()
  #truncations: number
  #rewrites: number

  constructor(log: LogState, directory: string) {
    this.#log = log
    this.#files = log.options.files
    this.#directory = directory
    this.#truncations = log.truncation.count
    this.#rewrites = log.damage.rewrites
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

  /** True if a truncation or a repair may have removed copied bytes. The next round then copies everything again. */
  get isOutdated(): boolean {
    const { isRunning, count } = this.#log.truncation
    return isRunning || count !== this.#truncations || this.#log.damage.rewrites !== this.#rewrites
  }

  /** Copies what was appended since the previous round. Returns the number of segment bytes copied. */
  async round(pace: Pace): Promise<number> {
    const log = this.#log
    await log.truncation.last
    if (this.isOutdated) this.#copied.clear()
    this.#truncations = log.truncation.count
    this.#rewrites = log.damage.rewrites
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
        await this.#extend(segment, pace)
      } catch (error) {
        // Ignore the read error if retention or a truncation has removed the bytes meanwhile. No bytes can be removed
        // while the move has paused the log's writes (`isUnmade`).
        const isRemoved = this.isOutdated || segment.baseOffset < this.#log.segments.first.baseOffset
        const isOfSource = isFailure(error, 'ERR_LOG_CORRUPT') || isFailure(error, 'ERR_CLOSED')
        if (!isOfSource || !isRemoved || this.#log.isUnmade) throw error
      }
    }
    return bytes
  }

  /** Extends the copy of a segment to the end of its file, and syncs the copy. */
  async #extend(segment: Segment, pace: Pace): Promise<void> {
    const log = this.#log
    const files = this.#files
    const name = nameOf(segment)
    const known = this.#ends.get(segment)
    const isContinued = known?.position === this.#copiedOf(segment) && known.position <= segment.writtenBytes
    const check = new BatchCheck(isContinued ? known : boundaryAt(segment, 0), rulesOf(log, segment, log.checksReads))
    let synced = check.position
    const target = files.open(path.join(this.#directory, name), 'create')
    try {
      files.ftruncate(target, check.position)
      this.#copied.set(name, check.position)
      for await (const { buffer, position } of this.#chunks(segment, check)) {
        await pace(buffer.length)
        files.writev(target, [buffer], position)
        this.#copied.set(name, check.position)
        this.#ends.set(segment, check.boundary)
        if (check.position - synced < SYNC_BYTES) continue
        await files.fdatasync(target)
        synced = check.position
      }
      await files.fdatasync(target)
    } finally {
      files.close(target)
    }
  }

  /** Each chunk is valid until the next one is asked for. */
  async *#chunks(segment: Segment, check: BatchCheck): AsyncGenerator<Slice, void, undefined> {
    const memory = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, check.leftBytes))
    while (check.leftBytes > 0) {
      // The file is not kept open while the copy is throttled, so that retention can free its space.
      yield await this.#chunk(segment, check, memory).catch(unreadable)
    }
  }

  async #chunk(segment: Segment, check: BatchCheck, memory: Buffer): Promise<Slice> {
    const log = this.#log
    const fd = this.#files.open(path.join(log.directory, nameOf(segment)), 'read')
    try {
      const slices = checkedSlices({ log, segment, fd }, check, { sliceBytes: CHUNK_BYTES, memory })
      return (await slices.next()).value as Slice
    } finally {
      this.#files.close(fd)
    }
  }

  /** The names of the indexes, the producer snapshots, the epochs file and the newest deleted timestamp's file. */
  async #smallFiles(): Promise<string[]> {
    const names = await this.#files.readdir(this.#log.directory).catch(unreadable)
    return names.filter(name => {
      const parsed = parseFileName(name)
      if (parsed === null) return name === EPOCHS_FILE || name === DELETED_TIME_FILE
      return parsed.stage === null && parsed.kind !== 'log'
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
