// Compacts one log once. It collects the newest offset of each key in the dirty part of the log. Then it copies each
// segment without the superseded records, and replaces the segment by the copy. It yields to the event loop about
// every 128 KiB or 1,000 records. Every batch is checked before it is used. A damaged batch ends the compaction of this
// log.
import { isFailure } from '../../protocol/failure.ts'
import {
  baseOffset,
  type Codec,
  compressionOf,
  isControl,
  lastOffset,
  recordCount,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import { withCodec } from '../../protocol/records/builder.ts'
import { RecordCursor } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Log } from '../log/log.ts'
import { checkedSlices, trustedStartFor } from '../log/read/checked-scan.ts'
import { rulesOf } from '../log/read/checked-slices.ts'
import { AbortFinder, abortedBetween, lastStableOffset } from '../log/read/committed-read.ts'
import { BatchCheck } from '../log/segments/batch-check.ts'
import { positionsIn } from '../log/segments/scan.ts'
import type { Segment } from '../log/segments/segment.ts'
import type { LogState } from '../log/state/state.ts'
import { QUICK_BYTES } from '../log/write/validate.ts'
import { abandoned, CleanedSegment, isTruncatedSince } from './cleaned-segment.ts'
import {
  type Cleanable,
  groupSegments,
  holdsProducerState,
  type LogView,
  type SegmentView,
  STEP_RECORDS,
  type Steps
} from './compaction.ts'
import { tombstonesHeldFrom } from './holds.ts'
import type { OffsetMap } from './offset-map.ts'
import { type FoundBatch, TransactionCompaction } from './transactions.ts'

export interface CleanOptions {
  readonly map: OffsetMap
  readonly ioBufferBytes: number
  readonly nowMs: number
  /** Called regularly with the number of bytes processed since the last call. Yields to the event loop, and waits if
   *  the cleaner's disk throughput is limited. */
  readonly pace: (bytes: number) => Promise<void> | undefined
  readonly isStopped: () => boolean
  /** `withCodec` for large batches, in another thread. */
  readonly withCodec?: ((batch: Buffer, codec: Codec) => Promise<Buffer>) | undefined
}

export interface CleanResult {
  /** Everything below this offset is compacted. */
  readonly endOffset: Offset
  readonly bytesRead: number
  readonly bytesKept: number
  readonly keys: number
}

/** The cleaner yields to the event loop after processing this many bytes. Each record counts as an extra RECORD_BYTES,
 *  because hashing its key takes time too. */
const TURN_BYTES = 128 * 1024
const RECORD_BYTES = 100

/** What compaction.ts needs to know about a closed segment. */
class View implements SegmentView {
  readonly segment: Segment
  constructor(segment: Segment) {
    this.segment = segment
  }
  get baseOffset(): Offset {
    return this.segment.baseOffset
  }
  get sizeInBytes(): number {
    return this.segment.sizeInBytes
  }
  get largestTimestamp(): number {
    return this.segment.largestTimestamp
  }
  get firstTimestamp(): number {
    return this.segment.firstTimestamp
  }
  get indexSizeInBytes(): number {
    return Math.max(this.segment.offsetIndex.sizeInBytes, this.segment.timeIndex.sizeInBytes)
  }
}

/** What compaction.ts needs to know about the current state of the log. */
export function viewOf({ state: log }: Log, highWatermark: Offset): LogView<View> {
  const { active } = log.segments
  return {
    closed: [...log.segments].filter(segment => segment !== active).map(segment => new View(segment)),
    activeBaseOffset: active.baseOffset,
    logStartOffset: log.localStartOffset,
    logEndOffset: log.logEndOffset,
    stableOffset: Math.min(lastStableOffset(log, highWatermark), durableBound(log))
  }
}

/** The offset below which segments can be compacted. Compaction leaves gaps between offsets, and recovery accepts such
 *  gaps only below the recovery point. */
function durableBound(log: LogState): Offset {
  const segments = [...log.segments]
  const index = segments.findLastIndex(segment => segment.baseOffset <= log.recoveryPoint)
  return segments[index]?.baseOffset ?? 0
}

export async function cleanLog({ state: log }: Log, range: Cleanable, o: CleanOptions): Promise<CleanResult> {
  const round = new Round(log, o)
  await round.fillMap(range)
  const endOffset = o.map.latestOffset + 1
  log.removals.compactedEndOffset = Math.max(log.removals.compactedEndOffset, endOffset)
  await round.clean(range, endOffset)
  return { endOffset, bytesRead: round.bytesRead, bytesKept: round.bytesKept, keys: o.map.size }
}

class Round {
  readonly #log: LogState
  readonly #o: CleanOptions
  readonly #compaction: TransactionCompaction
  readonly #truncations: number
  #unpaced = 0
  #work = 0
  /** Of the group that is being copied. */
  #removalEndOffset = 0
  bytesRead = 0
  bytesKept = 0

  constructor(log: LogState, o: CleanOptions) {
    this.#log = log
    this.#o = o
    this.#truncations = log.truncation.count
    this.#compaction = new TransactionCompaction({
      map: o.map,
      nowMs: o.nowMs,
      deleteRetentionMs: log.config.deleteRetentionMs,
      // A replica may begin to copy the log during a long compaction, and each removal would make it begin again.
      get keepsTombstones() {
        return log.keepsTombstones
      },
      heldFrom: tombstonesHeldFrom(log),
      onExpired: endOffset => {
        this.#removalEndOffset = endOffset
      }
    })
  }

  /** Cleaner.buildOffsetMap: reads from the first dirty offset to the first uncleanable offset, or until the map is
   *  full. */
  async fillMap({ firstDirtyOffset, firstUncleanableOffset }: Cleanable): Promise<void> {
    const { map } = this.#o
    map.latestOffset = firstDirtyOffset - 1
    const segments = [...this.#log.segments]
    for (const [index, segment] of segments.entries()) {
      const end = segments[index + 1]?.baseOffset ?? Number.POSITIVE_INFINITY
      if (end <= firstDirtyOffset || segment.baseOffset >= firstUncleanableOffset) continue
      for await (const { buffer, at, aborted } of this.#batchesOf(segment, firstDirtyOffset)) {
        if (lastOffset(buffer, at) < firstDirtyOffset) continue
        if (baseOffset(buffer, at) >= firstUncleanableOffset) break
        if (aborted === null && !isControl(buffer, at)) {
          const plain = await this.#withCodec(batchAt(buffer, at), 'none')
          if (!(await this.#run(this.#putKeys(plain, firstDirtyOffset)))) return
        }
        map.latestOffset = lastOffset(buffer, at)
      }
    }
    // Mark the whole range as covered. The last batch read may end earlier, if a previous compaction removed the
    // records at the end of the range.
    map.latestOffset = Math.max(map.latestOffset, firstUncleanableOffset - 1)
  }

  /** Adds the keys of a batch to the map. Returns false if the map is full. The range to compact then ends before the
   *  first record that did not fit. */
  *#putKeys(batch: Buffer, firstDirtyOffset: Offset): Steps<boolean> {
    const { map } = this.#o
    const cursor = new RecordCursor(batch, 0)
    const base = baseOffset(batch, 0)
    for (let count = 1; cursor.next(); count++) {
      if (count % STEP_RECORDS === 0) yield
      const offset = base + cursor.offsetDelta
      if (offset < firstDirtyOffset || cursor.keyLength < 0) continue
      if (!map.put(cursor.key as Buffer, offset)) return false
      map.latestOffset = offset
    }
    return true
  }

  /** Compacts every segment that begins below `endOffset`, group by group. */
  async clean({ firstUncleanableOffset }: Cleanable, endOffset: Offset): Promise<void> {
    const { active } = this.#log.segments
    const segments = [...this.#log.segments].filter(each => each !== active && each.baseOffset < endOffset)
    const ends = segments.map(
      (_, index) => segments[index + 1]?.baseOffset ?? Math.max(endOffset, firstUncleanableOffset)
    )
    const views = segments.map(segment => new View(segment))
    for (const group of groupSegments(views, ends, this.#log.config)) {
      await this.#cleanGroup(group.map(view => view.segment))
    }
  }

  async #cleanGroup(group: Segment[]): Promise<void> {
    const cleaned = new CleanedSegment(this.#log, group)
    try {
      this.#removalEndOffset = 0
      const isChanged = await this.#copy(group, cleaned)
      cleaned.removalEndOffset = this.#removalEndOffset
      this.bytesKept += cleaned.sizeInBytes
      if (isChanged) {
        // Delete the producer snapshots that are older than the removed markers. A recovery that started from one of
        // those snapshots would never see the markers' transactions end.
        await this.#log.snapshots.deleteBelow(this.#compaction.removedMarkerOffset + 1)
        await cleaned.finish()
        // If the group could not be replaced, abandon the compaction. Continuing could remove a tombstone in a later
        // segment while this group still has the records that the tombstone deletes.
        if (!(await cleaned.replace(group))) throw abandoned()
        return
      }
    } catch (error) {
      await cleaned.discard().catch(() => {}) // Ignored, so that the original error is thrown.
      throw error
    }
    await cleaned.discard()
  }

  /** Copies the records that survive compaction from a group of segments. Returns true if the copy differs from the
   *  original. The last batch is always kept, even if it becomes empty. Without that batch there could be a gap between
   *  segments, which recovery would mistake for an incomplete write. (Kafka keeps only the batch that ends at the high
   *  watermark, and accepts gaps.) consumer-read.ts moves consumers past these empty batches. */
  async #copy(group: Segment[], cleaned: CleanedSegment): Promise<boolean> {
    let isChanged = group.length > 1
    let last: FoundBatch | undefined
    const take = async ({ buffer, at, aborted }: FoundBatch, isLast: boolean): Promise<void> => {
      const original = batchAt(buffer, at)
      const plain = aborted === null ? await this.#withCodec(original, 'none') : original
      const keepsEmpty = isLast || holdsProducerState(this.#log.producers, buffer, at)
      const remains = await this.#run(this.#compaction.compact({ buffer: plain, at: 0, aborted }, keepsEmpty))
      const { batch } = remains
      const isSame = batch?.buffer === plain.buffer && batch.byteOffset === plain.byteOffset
      const kept = isSame ? original : batch && (await this.#withCodec(batch, compressionOf(original, 0)))
      isChanged ||= !isSame
      this.#checkCurrent()
      if (remains.aborted !== null) cleaned.segment.noteAborted(remains.aborted)
      if (kept !== null) cleaned.add(kept)
    }
    for (const segment of group) {
      for await (const batch of this.#batchesOf(segment, segment.baseOffset)) {
        if (last !== undefined) await take(last, false)
        last = batch
      }
    }
    if (last !== undefined) await take(last, true)
    return isChanged
  }

  async #withCodec(batch: Buffer, codec: Codec): Promise<Buffer> {
    if (compressionOf(batch, 0) === codec || recordCount(batch, 0) === 0) return batch
    const changed = withCodecQuickly(batch, codec) ?? (await (this.#o.withCodec ?? withCodec)(batch, codec))
    this.#work += changed.length
    return changed
  }

  async #run<T>(steps: Steps<T>): Promise<T> {
    for (;;) {
      const step = steps.next()
      if (step.done) return step.value
      await this.#o.pace(0)
      this.#checkCurrent()
    }
  }

  #checkCurrent(): void {
    if (this.#o.isStopped() || this.#isOvertaken) throw abandoned()
  }

  /** Yields the verified batches of a segment from `from` or an earlier offset on. Other work can run between two
   *  batches. */
  async *#batchesOf(segment: Segment, from: Offset): AsyncGenerator<FoundBatch, void, undefined> {
    const { openFiles } = this.#log.options
    // A deleted segment must not be opened, because opening would create the segment's file again.
    if (this.#isOvertaken || this.#log.segments.indexOf(segment) < 0) throw abandoned()
    const { segments, logEndOffset } = this.#log
    const end = segments.at(segments.indexOf(segment) + 1)?.baseOffset ?? logEndOffset
    const aborts = new AbortFinder(abortedBetween(this.#log, segment.baseOffset, end))
    const source = { log: this.#log, segment, fd: openFiles.pin(segment.file) }
    try {
      const check = new BatchCheck(await trustedStartFor(source, from), rulesOf(this.#log, segment, true))
      for await (const { buffer } of checkedSlices(source, check, { sliceBytes: this.#o.ioBufferBytes })) {
        for (const at of positionsIn(buffer)) {
          this.#checkCurrent()
          yield { buffer, at, aborted: aborts.of(buffer, at) }
          await this.#pace(sizeInBytes(buffer, at), recordCount(buffer, at))
        }
      }
    } catch (error) {
      throw this.#isOvertaken && isFailure(error) ? abandoned() : error
    } finally {
      openFiles.unpin(segment.file)
    }
  }

  /** True if the log was closed or truncated during this compaction, so the data read so far may be stale. */
  get #isOvertaken(): boolean {
    return this.#log.isOffline || isTruncatedSince(this.#log, this.#truncations)
  }

  #pace(bytes: number, records: number): Promise<void> | undefined {
    this.bytesRead += bytes
    this.#unpaced += bytes
    this.#work += bytes + records * RECORD_BYTES
    if (this.#work < TURN_BYTES) return undefined
    const paced = this.#unpaced
    this.#unpaced = this.#work = 0
    return this.#o.pace(paced)
  }
}

const batchAt = (buffer: Buffer, at: number): Buffer => buffer.subarray(at, at + sizeInBytes(buffer, at))

/** Null if the records are too large for the event loop. */
function withCodecQuickly(batch: Buffer, codec: Codec): Buffer | null {
  try {
    return batch.length > QUICK_BYTES ? null : withCodec(batch, codec, QUICK_BYTES)
  } catch (error) {
    if (isFailure(error, 'ERR_TOO_LARGE')) return null
    throw error
  }
}
