// Keeps the records that replicas of one log directory have cut although they may have been acknowledged. Each cut
// becomes a directory of segment files whose name ends with `-stray`, so that neither moldau nor Kafka takes it for a
// replica, and the dump tools of both read it. The oldest ones are deleted when together they take more than a tenth of
// the disk.
import path from 'node:path'
import { ignoreFailure, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import { type Files, isOutOfSpace, writeSynced } from '../files/files.ts'
import type { OpenFiles } from '../files/open-files.ts'
import { filePath } from '../log/segments/file-names.ts'
import type { Segment } from '../log/segments/segment.ts'
import { copyBytes, syncSegment } from '../log/segments/segment-files.ts'
import type { QuarantineWriter } from '../log/state/options.ts'
import type { CatalogOptions } from './catalog-options.ts'
import { fateName } from './directory/partition-names.ts'

const DISK_SHARE = 0.1
const DIRECTORIES_MAX = 10_000
/** The number orders the directories without a clock. */
const NAME = /\.cut(\d{6,15})-stray$/
/** An empty file in a directory whose records are not reported as a possible loss. */
const UNCOMMITTED_MARK = 'uncommitted'

export interface TruncatedRecordsOptions extends Pick<CatalogOptions, 'onEvent'> {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly directory: string
  readonly diskSpace: DiskSpace
  /** The entries of the directory at the start. */
  readonly names: readonly string[]
}

export interface QuarantinedTruncations {
  readonly count: number
  readonly bytes: number
  /** The path of the newest directory. */
  readonly newest: string
}

const numberOf = (name: string): number => Number(NAME.exec(name)?.[1])

export function isMarkedUncommitted(files: Files, directory: string): boolean {
  return files.sizeOf(path.join(directory, UNCOMMITTED_MARK)) !== null
}

export class TruncatedRecords {
  readonly #o: TruncatedRecordsOptions
  /** The size of each directory by its name, or null if it has not been read yet. */
  readonly #kept = new Map<string, number | null>()
  readonly #uncommitted = new Set<string>()
  readonly #unfinished = new Set<string>()
  #lastNumber = 0
  #recount: Promise<unknown> | null = null
  #work: Promise<unknown> = Promise.resolve()

  constructor(o: TruncatedRecordsOptions) {
    this.#o = o
    for (const name of o.names.filter(each => NAME.test(each))) {
      this.#kept.set(name, null)
      try {
        if (isMarkedUncommitted(o.files, path.join(o.directory, name))) this.#uncommitted.add(name)
      } catch (error) {
        ignoreFailure(error)
      }
      this.#lastNumber = Math.max(this.#lastNumber, numberOf(name))
    }
  }

  /** The number of directories with a possible loss. One that was deleted by hand is noticed in the background, for the
   *  next call. */
  count(): number {
    this.#recount ??= this.summary().finally(() => {
      this.#recount = null
    })
    return this.#kept.size - this.#uncommitted.size
  }

  get uncommittedCount(): number {
    return this.#uncommitted.size
  }

  isUnfinished(name: string): boolean {
    return this.#unfinished.has(name)
  }

  /** Called when the directory is gone. */
  forget(name: string): void {
    this.#kept.delete(name)
    this.#uncommitted.delete(name)
  }

  /** Of the directories with a possible loss. Null if there is none, or if the log directory cannot be read. */
  async summary(): Promise<QuarantinedTruncations | null> {
    if (this.#kept.size === 0) return null
    const all = (await this.#inTurn(() => this.#list())) ?? []
    const kept = all.filter(each => !this.#uncommitted.has(each.name))
    const newest = kept.at(-1)
    if (newest === undefined) return null
    return { count: kept.length, bytes: sumOf(kept), newest: path.join(this.#o.directory, newest.name) }
  }

  /** The records from offset `from` up to `upto` are about to be cut. `isUncommitted`: they can have been committed
   *  only if two other disks have lost them. */
  begin(topicPartition: TopicPartition, from: Offset, upto: Offset, isUncommitted: boolean): QuarantineWriter {
    const name = fateName(topicPartition, 'stray', `cut${String(++this.#lastNumber).padStart(6, '0')}`)
    const cut = new SavedTruncation(this.#o, path.join(this.#o.directory, name), isUncommitted)
    this.#unfinished.add(name)
    return {
      copy: (segment, position, offset) => cut.copy(segment, position, offset),
      move: segment => cut.move(segment),
      finish: async () => {
        const { directory, bytes, lostBytes, reason } = cut
        this.#unfinished.delete(name)
        const facts = { ...topicPartition, from, upto, isUncommitted }
        if (lostBytes > 0) this.#o.onEvent('error', 'cut-records-not-kept', { ...facts, bytes: lostBytes, reason })
        if (bytes === 0) return void (await this.#inTurn(() => this.#o.files.removeDirectory(directory)))
        this.#o.onEvent(isUncommitted ? 'info' : 'warn', 'cut-records-kept', { ...facts, bytes, directory })
        await this.#inTurn(() => this.#add(name, bytes, isUncommitted))
      }
    }
  }

  /** The newest directory stays whatever its size, because it may hold the only copy of a whole partition.
   *  Uncommitted records are deleted first, and never displace others. */
  async #add(name: string, bytes: number, isUncommitted: boolean): Promise<void> {
    const { files, directory, diskSpace, onEvent } = this.#o
    this.#kept.set(name, bytes)
    if (isUncommitted) this.#uncommitted.add(name)
    const bytesMax = (diskSpace.usage?.totalBytes ?? Number.POSITIVE_INFINITY) * DISK_SHARE
    const kept = await this.#list()
    let total = sumOf(kept)
    const older = kept.slice(0, -1)
    const uncommitted = older.filter(each => this.#uncommitted.has(each.name))
    const others = isUncommitted ? [] : older.filter(each => !this.#uncommitted.has(each.name))
    for (const oldest of [...uncommitted, ...others]) {
      if (total <= bytesMax && this.#kept.size <= DIRECTORIES_MAX) return
      await files.removeDirectory(path.join(directory, oldest.name))
      this.forget(oldest.name)
      total -= oldest.bytes
      onEvent('warn', 'cut-records-deleted', { directory: path.join(directory, oldest.name), bytes: oldest.bytes })
    }
  }

  /** The oldest first, without those that the operator has deleted. */
  async #list(): Promise<{ name: string; bytes: number }[]> {
    const { files, directory } = this.#o
    const present = new Set(await files.readdir(directory))
    for (const [name, bytes] of this.#kept) {
      if (!present.has(name)) this.forget(name)
      else if (bytes === null) this.#kept.set(name, await bytesIn(files, path.join(directory, name)))
    }
    return [...this.#kept]
      .map(([name, bytes]) => ({ name, bytes: bytes ?? 0 }))
      .sort((a, b) => numberOf(a.name) - numberOf(b.name))
  }

  /** Resolves with null if the disk refuses. The logs do not depend on these files, and report a broken disk themselves. */
  #inTurn<T>(work: () => Promise<T>): Promise<T | null> {
    const done = this.#work.then(work).catch(error => {
      if (isFailure(error)) return null
      throw error
    })
    this.#work = done.catch(() => {})
    return done
  }
}

const sumOf = (kept: readonly { bytes: number }[]): number => kept.reduce((sum, each) => sum + each.bytes, 0)

async function bytesIn(files: Files, directory: string): Promise<number> {
  let bytes = 0
  for (const name of await files.readdir(directory))
    bytes += (await files.stat(path.join(directory, name)))?.sizeInBytes ?? 0
  return bytes
}

/** The files of one truncation. Each is durable when its method resolves. If one cannot be kept, the truncation still goes on, because
 *  the partition needs the replica. */
class SavedTruncation {
  readonly directory: string
  bytes = 0
  lostBytes = 0
  reason = ''
  readonly #o: TruncatedRecordsOptions
  readonly #isUncommitted: boolean

  constructor(o: TruncatedRecordsOptions, directory: string, isUncommitted: boolean) {
    this.#isUncommitted = isUncommitted
    this.#o = o
    this.directory = directory
  }

  async copy(segment: Segment, position: number, offset: Offset): Promise<void> {
    const { files, openFiles, diskSpace } = this.#o
    const range = { from: position, upto: segment.sizeInBytes }
    await this.#keep(range.upto - range.from, async bytes => {
      await diskSpace.check()
      if (!diskSpace.takeRoom(bytes)) throw new MoldauError('ERR_NO_SPACE', 'the disk has no free space for a copy')
      const fd = openFiles.pin(segment.file)
      diskSpace.beginWrite(bytes)
      try {
        await copyBytes(files, fd, range, filePath(this.directory, offset, 'log'))
      } finally {
        diskSpace.endWrite(bytes)
        openFiles.unpin(segment.file)
      }
    })
  }

  async move(segment: Segment): Promise<void> {
    const { files, openFiles } = this.#o
    if (segment.sizeInBytes === 0) return
    // Until now, the journal may have had the only durable copy.
    await syncSegment(this.#o, segment)
    openFiles.close(segment.file)
    await this.#keep(segment.sizeInBytes, async () => {
      files.rename(segment.file.path, filePath(this.directory, segment.baseOffset, 'log'))
    })
  }

  async #keep(bytes: number, store: (bytes: number) => Promise<void>): Promise<void> {
    const { files, directory } = this.#o
    if (bytes <= 0) return
    try {
      if (this.bytes === 0) {
        await files.mkdir(this.directory)
        await files.syncDirectory(directory)
        if (this.#isUncommitted) await writeSynced(files, path.join(this.directory, UNCOMMITTED_MARK), Buffer.alloc(0))
      }
      await store(bytes)
      await files.syncDirectory(this.directory)
      this.bytes += bytes
    } catch (error) {
      // A failed sync takes the log offline, like any other (rule 5 in storage/README.md).
      if (!isOutOfSpace(error) && !isFailure(error, 'ERR_TOO_MANY_FILES')) throw error
      this.lostBytes += bytes
      this.reason = error.message
    }
  }
}
