// The content of one replica on its disk. The mirror reads the batches of the log from the files as they are written.
// Checkers use the mirror because the broker's own view may be wrong. The mirror outlives the broker's process, as the
// disk does.
import { BATCH_HEADER_BYTES, batchLength, checkBatch, LOG_OVERHEAD } from '../../../../protocol/records/batch.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { demand, Violation } from '../../world/violation.ts'
import { isSame, type Row, type Rows, rowAt, rowIndexOf, shown, wholeRowAt } from './rows.ts'

/** The fields of storage's LogState that are used here. */
export interface LogView {
  readonly logStartOffset: Offset
  readonly localStartOffset?: Offset
  readonly logEndOffset: Offset
  readonly writtenEndOffset: Offset
  readonly durableEndOffset: Offset
  readonly isOffline: boolean
  readonly segments: Iterable<SegmentView>
}

export interface SegmentView {
  readonly baseOffset: Offset
  readonly file: { readonly path: string }
  readonly writtenBytes: number
}

/** Reads a file on the node's disk. Injected faults have no effect on these reads. */
export type ReadAt = (path: string, buffer: Buffer, position: number) => number

/** Called with batches that a running process has truncated. */
export type OnTruncation = (rows: readonly Row[]) => void

/** Where a batch is on the disk. */
export interface Place {
  readonly segmentBase: Offset
  readonly path: string
  readonly position: number
  readonly endPosition: number
}

export class Mirror {
  readonly name: string
  readonly rows: Row[] = []
  /** According to the broker, everything below this offset is synced on this disk. */
  syncedEnd: Offset = 0
  /** Reads data that would survive a power failure of the node. */
  durableAt: ReadAt = () => 0
  /** Batches that were durable on a disk before that disk was replaced or damaged. These batches still count as
   *  replicated. */
  readonly #taken = new Set<Row>()
  /** The offset up to which an earlier process of this node had synced the log. The offset is kept because a new
   *  process may report a lower one: until its first sync, the new process knows only the synced offset that was
   *  checkpointed on the disk. */
  #earlierEnd: Offset = 0
  #isDamaged = false
  /** The batches below this index were compared with the committed batches. */
  verified = 0
  readonly #places: Place[] = []
  /** The file positions of the batches before the last directory move. A power failure can undo an unfinished move. */
  #formerPlaces = new Map<Row, Place>()
  readonly #known: Rows
  /** True for a compacted log, in which offsets may be missing. */
  readonly #mayHaveGaps: boolean
  /** The first offset on the disk. If the log is empty, this is also the log end offset. */
  #start: Offset = 0
  /** Where the next batch is expected: `#segmentBase` is the base offset of its segment, and `#position` is its
   *  position in the segment's file. */
  #segmentBase: Offset = -1
  #position = 0
  /** True if the mirror still has the log of an earlier process, because the log of the current process has not been
   *  read yet. */
  isOld = true

  constructor(name: string, known: Rows, mayHaveGaps = false) {
    this.name = name
    this.#known = known
    this.#mayHaveGaps = mayHaveGaps
  }

  get end(): Offset {
    const last = this.rows[this.rows.length - 1]
    return last === undefined ? this.#start : last.last + 1
  }

  /** Called when a new process has started. The next `update` reads the log from the beginning. Until then, the old
   *  content is used. */
  reread(): void {
    this.isOld = true
  }

  /** Reads the log again after it has moved to another directory. */
  moved(log: LogView, readAt: ReadAt): void {
    this.#formerPlaces = new Map(this.rows.map((row, index) => [row, this.#places[index] as Place]))
    this.reread()
    this.update(log, readAt, () => {})
  }

  /** Called before the disk is replaced or damaged. */
  damaged(committedEnd: Offset): void {
    this.keepDurable(committedEnd)
    this.#isDamaged = true
    this.reread()
  }

  /** Remembers the durable batches at or after `committedEnd`, so that they still count as replicated if they are
   *  committed after the loss of their disk. */
  keepDurable(committedEnd: Offset): void {
    for (let index = rowIndexOf(this.rows, committedEnd); index < this.rows.length; index++) {
      if (this.#isDurable(index)) this.#taken.add(this.rows[index]!)
    }
  }

  /** True if this batch is durable on this disk, or was durable there before the disk was replaced or damaged. */
  holds(row: Row): boolean {
    const index = rowIndexOf(this.rows, row.base)
    return (this.rows[index] === row && this.#isDurable(index)) || this.hasLost(row)
  }

  /** True if this batch was durable on the disk before the disk was replaced or damaged. */
  hasLost(row: Row): boolean {
    return this.#taken.has(row)
  }

  #isDurable(index: number): boolean {
    const row = this.rows[index]!
    return [this.#places[index], this.#formerPlaces.get(row)].some(place => place && this.#isDurableAt(row, place))
  }

  #isDurableAt(row: Row, { path, position, endPosition }: Place): boolean {
    const bytes = Buffer.allocUnsafe(endPosition - position)
    if (this.durableAt(path, bytes, position) < bytes.length || !isSame(rowAt(bytes, 0), row)) return false
    try {
      checkBatch(bytes, 0)
      return true
    } catch {
      return false
    }
  }

  #forget(): void {
    this.isOld = false
    this.#earlierEnd = this.#isDamaged ? 0 : this.syncedEnd
    this.#isDamaged = false
    this.rows.length = 0
    this.#places.length = 0
    this.verified = 0
    this.#segmentBase = -1
    this.#position = 0
  }

  /** Returns where the batches between two offsets are on the disk. */
  placesWithin(from: Offset, to: Offset): readonly Place[] {
    return this.#places.filter((_, index) => {
      const row = this.rows[index]!
      return row.base >= from && row.last < to
    })
  }

  /** Reads new batches, and removes truncated ones. */
  update(log: LogView, readAt: ReadAt, onTruncation: OnTruncation): void {
    const isFirst = this.isOld
    if (isFirst) this.#forget()
    this.#start = log.localStartOffset ?? log.logStartOffset
    const { end } = this
    // During a truncation, the files still contain the removed batches. So nothing is read after the log end offset.
    const upto = Math.min(log.writtenEndOffset, log.logEndOffset)
    if (upto > end || log.logEndOffset < end) {
      const gone = this.#goneOf(log, readAt)
      if (gone.length > 0) onTruncation(gone)
      if (!isFirst) this.#earlierEnd = Math.min(this.#earlierEnd, this.end)
      this.#read(log, upto, readAt)
    }
    this.#earlierEnd = Math.min(this.#earlierEnd, this.end)
    this.syncedEnd = Math.min(Math.max(log.durableEndOffset, this.#earlierEnd), this.end)
  }

  /** Removes truncated batches from the mirror and returns them. Between two calls, the log may have been truncated and
   *  then have grown again. So the content of the last batches is compared too. */
  #goneOf(log: LogView, readAt: ReadAt): Row[] {
    const { rows } = this
    let kept = rows.length
    while (kept > 0 && rows[kept - 1]!.last >= log.logEndOffset) kept--
    while (kept > 0 && !this.#isStillThere(kept - 1, readAt)) kept--
    if (kept === rows.length) return []
    // Reading continues directly after the last remaining batch. New batches may be in the same segment, even if the
    // removed batches were in a later segment.
    const last = this.#places[kept - 1]
    this.#segmentBase = last?.segmentBase ?? -1
    this.#position = last?.endPosition ?? 0
    this.#places.length = kept
    this.verified = Math.min(this.verified, kept)
    return rows.splice(kept)
  }

  #isStillThere(index: number, readAt: ReadAt): boolean {
    const row = this.rows[index]!
    const { path, position } = this.#places[index]!
    if (readAt(path, HEADER, position) < HEADER.length) return false
    return isSame(rowAt(HEADER, 0), row)
  }

  #read(log: LogView, upto: Offset, readAt: ReadAt): void {
    if (upto <= this.end) return
    for (const segment of log.segments) {
      if (segment.baseOffset < this.#segmentBase) continue
      if (segment.baseOffset !== this.#segmentBase) {
        this.#segmentBase = segment.baseOffset
        this.#position = 0
      }
      const size = segment.writtenBytes - this.#position
      if (size <= 0) continue
      const bytes = Buffer.allocUnsafe(size)
      this.#take(segment.file.path, bytes.subarray(0, readAt(segment.file.path, bytes, this.#position)), upto)
      if (this.end >= upto) return
    }
  }

  #take(path: string, bytes: Buffer, upto: Offset): void {
    let at = 0
    while (bytes.length - at >= BATCH_HEADER_BYTES) {
      const size = LOG_OVERHEAD + batchLength(bytes, at)
      if (size < BATCH_HEADER_BYTES || size > bytes.length - at) break
      try {
        checkBatch(bytes, at)
      } catch (error) {
        throw new Violation('contiguous-log', `${this.name}, after offset ${this.end}: ${(error as Error).message}`)
      }
      const row = wholeRowAt(bytes, at)
      if (row.base >= upto) break
      const position = this.#position + at
      const place = { segmentBase: this.#segmentBase, path, position, endPosition: position + size }
      this.#add(this.#known.intern(row), place)
      at += size
    }
    this.#position += at
  }

  #add(row: Row, place: Place): void {
    const { end } = this
    const isNext = this.rows.length === 0 || (this.#mayHaveGaps ? row.base >= end : row.base === end)
    demand(isNext, 'contiguous-log', () => `${this.name}: expected offset ${end}, found ${shown(row)}`)
    this.rows.push(row)
    this.#places.push(place)
  }
}

const HEADER = Buffer.alloc(BATCH_HEADER_BYTES)
