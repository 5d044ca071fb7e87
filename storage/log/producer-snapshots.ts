// The producer snapshot files of one log. `<offset>.snapshot` contains the state of all producers after the batches
// below that offset. A snapshot is written when a segment is rolled, at checkpoints, and when the log is closed. The
// two newest snapshots are kept, and so is every snapshot at the base offset of a segment. If the log is truncated and
// grows again, a snapshot beyond its end would be wrong. So recovery and truncation delete the snapshots beyond the log
// end. An optional second file contains older batches of the producers (older-batches.ts).
import { isFailure } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import { filePath } from './file-names.ts'
import { encodeOlderBatches, readOlderBatches } from './older-batches.ts'
import { lacksBatches, type ProducerStates } from './producers.ts'

const OLDER_SUFFIX = '.older'

/** The encoded producer state of a log at one moment. */
export interface ProducerFiles {
  readonly snapshot: Buffer
  readonly older: Buffer | null
}

export function encodeProducers(producers: ProducerStates): ProducerFiles {
  const snapshot = producers.takeSnapshot()
  return { snapshot, older: encodeOlderBatches(producers, snapshot) }
}

export class ProducerSnapshots {
  readonly #files: Files
  #directory: () => string
  /** The offsets of the existing snapshots, in ascending order. */
  #offsets: Offset[]

  constructor(files: Files, directory: () => string, offsets: Iterable<Offset>) {
    this.#files = files
    this.#directory = directory
    this.#offsets = [...offsets].sort((a, b) => a - b)
  }

  /** Called when the log's directory was renamed. A new log may take the old name, so later writes must not use the old
   *  path. */
  moveTo(directory: string): void {
    this.#directory = () => directory
  }

  get offsets(): readonly Offset[] {
    return this.#offsets
  }

  /** The offsets of the snapshots at or below `offset`, newest first. */
  atOrBelow(offset: Offset): Offset[] {
    return this.#offsets.filter(known => known <= offset).reverse()
  }

  /** Replaces the state in `producers` by the snapshot at `offset`. Returns false without any change if the snapshot
   *  cannot be read. */
  async load(offset: Offset, producers: ProducerStates): Promise<boolean> {
    const snapshot = await this.#files.readFile(this.#path(offset))
    if (snapshot === null) return false
    try {
      producers.readSnapshot(snapshot, offset)
    } catch (error) {
      if (!isFailure(error)) throw error
      return false
    }
    if (![...producers.unpacked()].some(lacksBatches)) return true
    const older = await this.#files.readFile(this.#path(offset) + OLDER_SUFFIX)
    if (older !== null) readOlderBatches(producers, older, snapshot)
    return true
  }

  /** Writes a snapshot, which is durable only after the directory is synced too. */
  async write(offset: Offset, { snapshot, older }: ProducerFiles, urgent: boolean): Promise<void> {
    if (older !== null) this.#files.close(this.#create(this.#path(offset) + OLDER_SUFFIX, older), true)
    const fd = this.#create(this.#path(offset), snapshot)
    try {
      this.#add(offset)
      await this.#files.fdatasync(fd, urgent)
    } finally {
      this.#files.close(fd, true)
    }
  }

  #create(path: string, bytes: Buffer): number {
    const fd = this.#files.open(path, 'create')
    try {
      this.#files.ftruncate(fd, 0)
      this.#files.writev(fd, [bytes], 0)
      return fd
    } catch (error) {
      this.#files.close(fd, true)
      throw error
    }
  }

  #add(offset: Offset): void {
    if (this.#offsets.includes(offset)) return
    this.#offsets.push(offset)
    this.#offsets.sort((a, b) => a - b)
  }

  async deleteAbove(offset: Offset): Promise<void> {
    await this.#delete(known => known > offset)
  }

  async deleteBelow(offset: Offset): Promise<void> {
    await this.#delete(known => known < offset)
  }

  /** Deletes snapshots that recovery does not need: all except those at a segment's base offset and the newest two. */
  async prune(segmentBases: ReadonlySet<Offset>): Promise<void> {
    const newest = new Set(this.#offsets.slice(-2))
    await this.#delete(known => !segmentBases.has(known) && !newest.has(known))
  }

  async delete(offset: Offset): Promise<void> {
    await this.#delete(known => known === offset)
  }

  async #delete(isDoomed: (offset: Offset) => boolean): Promise<void> {
    const doomed = this.#offsets.filter(isDoomed)
    if (doomed.length === 0) return
    this.#offsets = this.#offsets.filter(offset => !isDoomed(offset))
    const paths = doomed.flatMap(offset => [this.#path(offset), this.#path(offset) + OLDER_SUFFIX])
    await Promise.all(paths.map(path => this.#files.unlink(path)))
  }

  #path(offset: Offset): string {
    return filePath(this.#directory(), offset, 'snapshot')
  }
}
