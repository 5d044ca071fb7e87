// A compacted segment that replaces one or more old segments. It is written with the suffix `.cleaned`, synced, renamed
// to `.swap`, and renamed to its final name after the old segments are marked as deleted. The directory is synced after
// each step, so a crash at any moment leaves either the old segments or the new one (leftovers.ts).
import { MoldauError } from '../../protocol/failure.ts'
import { lastOffset, maxTimestamp } from '../../protocol/records/batch.ts'
import { deleteLater, renameInTurn } from '../log/segment-life.ts'
import { type FileStage, filePath, SEGMENT_KINDS } from '../log/segments/file-names.ts'
import { Segment } from '../log/segments/segment.ts'
import { markDeleted } from '../log/segments/segment-files.ts'
import type { LogState } from '../log/state/state.ts'
import { writeChecksums } from '../log/write-checksums.ts'

const WRITE_BYTES = 1024 * 1024

/** The error that ends a compaction because the log's segments or directory have changed. */
export function abandoned(): MoldauError {
  return new MoldauError('ERR_CLOSED', 'the log was closed, moved or truncated while it was being compacted')
}

/** Whether a truncation is running or has completed since the caller saved `log.truncation.count` as `truncations`. If so,
 *  data that the caller has read since then may be stale. */
export function isTruncatedSince(log: LogState, truncations: number): boolean {
  return log.truncation.isRunning || log.truncation.count !== truncations
}

/** A copy that filled the disk would make the appends of other logs fail. It may use a part of the reserve, because
 *  compaction can be the only way to free space. */
export function takeRoomForCopy(log: LogState, bytes: number): void {
  if (log.options.diskSpace.takeRoom?.(bytes) === false)
    throw new MoldauError('ERR_NO_SPACE', 'the disk has too little free space for a copy of the records')
}

export class CleanedSegment {
  readonly segment: Segment
  /** The end of the last batch that has lost a tombstone or a marker in this segment, or 0. */
  removalEndOffset = 0
  readonly #log: LogState
  readonly #directory: string
  readonly #fd: number
  readonly #truncations: number
  #buffers: Buffer[] = []
  #bufferedBytes = 0
  #isOpen = true

  constructor(log: LogState, group: readonly Segment[]) {
    const first = group[0]!
    const last = group[group.length - 1]!
    const { files } = log.options
    this.#log = log
    this.#directory = log.directory
    this.#truncations = log.truncation.count
    const books = { sizeInBytes: 0, createdMs: last.createdMs, rollJitterMs: 0 }
    this.segment = new Segment(files, log.directory, first.baseOffset, books)
    this.segment.writtenMs = last.writtenMs
    this.segment.resetIndexes()
    this.segment.isAgeDoubtful = group.some(segment => segment.isAgeDoubtful)
    this.#point('cleaned')
    this.#fd = files.open(this.segment.file.path, 'create')
    files.ftruncate(this.#fd, 0)
  }

  get sizeInBytes(): number {
    return this.segment.sizeInBytes
  }

  /** Adds the next batch, in the order of offsets. */
  add(batch: Buffer): void {
    const { config } = this.#log
    this.segment.note(lastOffset(batch, 0), maxTimestamp(batch, 0), batch.length, config.indexIntervalBytes)
    this.#buffers.push(batch)
    this.#bufferedBytes += batch.length
    if (this.#bufferedBytes >= WRITE_BYTES) this.#write()
  }

  #write(): void {
    if (this.#buffers.length === 0) return
    takeRoomForCopy(this.#log, this.#bufferedBytes)
    this.#log.options.files.writev(this.#fd, this.#buffers, this.segment.writtenBytes)
    this.segment.writtenBytes += this.#bufferedBytes
    this.#buffers = []
    this.#bufferedBytes = 0
  }

  /** Writes the remaining batches and the indexes, and syncs them to disk. The files keep the suffix `.cleaned`. */
  async finish(): Promise<void> {
    const { files } = this.#log.options
    this.#write()
    await files.fdatasync(this.#fd)
    this.#closeFile()
    this.#check()
    this.segment.seal()
    this.segment.writeIndexes()
    await this.segment.syncIndexes(false)
    this.#check()
    await files.syncDirectory(this.#directory)
  }

  /** Replaces the group by this segment. Returns false without any change if retention has removed a part of the group.
   *  Throws `abandoned` if the log was closed, moved or truncated. Any other failure takes the log offline, because the
   *  replacement cannot be undone. */
  async replace(group: readonly Segment[]): Promise<boolean> {
    this.#check()
    let isDone: boolean
    try {
      isDone = await renameInTurn(this.#log, () => this.#swap(group))
    } catch (error) {
      if (!this.#isGone) this.#log.writer.fail(error, 'write')
      throw error
    }
    if (!isDone) return false
    deleteLater(this.#log, group, this.#directory)
    return true
  }

  async #swap(group: readonly Segment[]): Promise<boolean> {
    const log = this.#log
    const { files } = log.options
    this.#checkPlace()
    if (this.#placeOf(group) < 0) return false
    this.#rename('cleaned', 'swap')
    await files.syncDirectory(this.#directory)
    this.#checkPlace()
    const index = this.#placeOf(group)
    if (index < 0) {
      // Retention has removed part of the group, so the copy will be discarded. Rename the copy back to `.cleaned`
      // first: a crash while `.swap` files are being deleted could leave an index that recovery would install over an
      // old segment's index.
      this.#rename('swap', 'cleaned')
      await files.syncDirectory(this.#directory)
      return false
    }
    this.#point('swap')
    log.segments.replace(index, group.length, [this.segment])
    if (this.removalEndOffset > 0) log.removals.note(this.removalEndOffset)
    // The tail cache must not serve removed records.
    log.tail.dropBefore(log.segments.at(index + 1)?.baseOffset ?? log.logEndOffset)
    await markDeleted(this.#place, group, () => this.#isGone)
    this.#checkPlace()
    await files.syncDirectory(this.#directory)
    this.#checkPlace()
    this.#rename('swap', null)
    this.#point(null)
    writeChecksums(log)
    await files.syncDirectory(this.#directory)
    return true
  }

  /** Deletes the files of a copy that is incomplete or not needed. */
  async discard(): Promise<void> {
    this.#closeFile()
    if (this.#isGone) return
    for (const kind of SEGMENT_KINDS) {
      await this.#log.options.files.unlink(filePath(this.#directory, this.segment.baseOffset, kind, 'cleaned'))
    }
  }

  /** Index of the group's first segment, -1 if retention has removed a part of the group. */
  #placeOf(group: readonly Segment[]): number {
    const { segments } = this.#log
    const index = segments.indexOf(group[0]!)
    return group.every((segment, i) => segments.at(index + i) === segment) ? index : -1
  }

  get #isGone(): boolean {
    return this.#log.isOffline || this.#log.directory !== this.#directory
  }

  #check(): void {
    this.#checkPlace()
    if (isTruncatedSince(this.#log, this.#truncations)) throw abandoned()
  }

  /** Throws `abandoned` if the log was closed or moved. Unlike #check, this method ignores truncations, because a
   *  truncation that begins during the swap waits for the swap to finish. */
  #checkPlace(): void {
    if (this.#isGone) throw abandoned()
  }

  #rename(from: FileStage, to: FileStage | null): void {
    const { baseOffset } = this.segment
    for (const kind of SEGMENT_KINDS) {
      if (kind === 'txnindex' && this.segment.abortedIndex === null) continue
      const source = filePath(this.#directory, baseOffset, kind, from)
      this.#log.options.files.rename(source, filePath(this.#directory, baseOffset, kind, to))
    }
  }

  #point(stage: FileStage | null): void {
    this.segment.moveTo(this.#directory, stage)
  }

  #closeFile(): void {
    if (this.#isOpen) this.#log.options.files.close(this.#fd)
    this.#isOpen = false
  }

  get #place() {
    const { files, openFiles } = this.#log.options
    return { files, openFiles, directory: this.#directory }
  }
}
