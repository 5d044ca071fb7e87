// One pass of the scrub over one log, a piece at a time. What it finds goes to the log's list of damaged ranges. It uses
// neither the log's descriptors nor its caches, and takes the pages that it had to load out of the page cache again.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { damageOf, type Log } from '../log/log.ts'
import { checkedSlices, trustedStartFor } from '../log/read/checked-scan.ts'
import { boundaryAt, type OpenSegment, rulesOf } from '../log/read/checked-slices.ts'
import { boundaryAfter } from '../log/read/examination.ts'
import { suspectGapAfter } from '../log/read/gap-check.ts'
import { BatchCheck, type Boundary } from '../log/segments/batch-check.ts'
import type { Segment } from '../log/segments/segment.ts'
import type { LogState } from '../log/state/state.ts'
import { writeChecksums } from '../log/write-checksums.ts'
import { AbortCheck } from './abort-check.ts'

/** Smaller files are left in the page cache, so that a broker with little data need not load the native library. */
const EVICTED_BYTES_MIN = 4 * 1024 * 1024
const FIRST_BATCH_BYTES = 16 * 1024

export class LogScrub {
  /** The batches below this offset are checked. */
  offset: Offset
  readonly #log: LogState
  /** Later batches belong to the next pass, or a busy log would never end. */
  readonly #upto: Offset
  readonly #aborts: AbortCheck
  #place: { readonly segment: Segment; readonly generation: number; readonly boundary: Boundary } | null = null

  constructor({ state }: Log, from: Offset) {
    this.#log = state
    this.#aborts = new AbortCheck(state.segments)
    this.offset = from
    this.#upto = state.writtenEndOffset
  }

  get isDone(): boolean {
    const log = this.#log
    return log.isOffline || Math.max(this.offset, log.localStartOffset) >= Math.min(this.#upto, log.logEndOffset)
  }

  /** Checks about as many bytes as `memory` has, and returns their number. Requires that the pass is not done. */
  async step(memory: Buffer): Promise<number> {
    const log = this.#log
    if (log.isUnmade || log.truncation.isRunning) return 0
    if (!this.#continuesLastStep()) this.#aborts.forget()
    this.offset = Math.max(this.offset, log.localStartOffset)
    const index = log.segments.floorIndex(this.offset)
    const segment = log.segments.at(index) as Segment
    const segmentEnd = log.segments.at(index + 1)?.baseOffset ?? this.#upto
    const { generation } = log.places
    const hadIndex = segment.offsetIndex.isLoaded
    try {
      const { boundary, bytes } = await this.#check(segment, memory)
      this.#place = { segment, generation, boundary }
      this.offset = Math.max(this.offset, boundary.position >= segment.writtenBytes ? segmentEnd : boundary.offset)
      return bytes
    } catch (error) {
      if (!isFailure(error)) throw error
      this.#aborts.forget()
      const isSame = !log.isOffline && log.segments.indexOf(segment) >= 0 && generation === log.places.generation
      if (!isSame || isFailure(error, 'ERR_TOO_MANY_FILES') || isFailure(error, 'ERR_CLOSED')) return 0
      const range = damageOf(error)
      if (range === null) log.options.onReadFailure?.(error)
      this.#place = range && { segment, generation, boundary: boundaryAfter(range) }
      this.offset = Math.max(this.offset, range?.endOffset ?? segmentEnd)
      return memory.length
    } finally {
      if (!hadIndex && segment.file.fd < 0) segment.unloadIndexes()
    }
  }

  /** Whether the next step begins with the batch after those of the last one. */
  #continuesLastStep(): boolean {
    const { places, segments, localStartOffset } = this.#log
    const place = this.#place
    if (place?.generation !== places.generation || segments.indexOf(place.segment) < 0) return false
    return place.boundary.offset === this.offset && this.offset >= localStartOffset
  }

  /** Throws ERR_LOG_CORRUPT if the segment's index of aborted transactions is wrong. Nothing uses it from then on. */
  #checkAborts(segment: Segment, batches: Buffer): void {
    if (this.#aborts.accepts(segment, batches) && !segment.abortedIndex?.isBroken) return
    const index = segment.abortedIndex ?? segment.attachAbortedIndex()
    index.isBroken = true
    writeChecksums(this.#log)
    throw new MoldauError('ERR_LOG_CORRUPT', `${index.path} does not match its segment; a restart rebuilds it`)
  }

  /** Goes no further than the batch at which the pass begins. */
  async checkFirstBatch(): Promise<void> {
    const from = this.offset
    const memory = Buffer.allocUnsafeSlow(FIRST_BATCH_BYTES)
    while (!this.isDone && this.offset <= from) if ((await this.step(memory)) === 0) return
  }

  async #check(segment: Segment, memory: Buffer): Promise<{ boundary: Boundary; bytes: number }> {
    const log = this.#log
    const { files } = log.options
    const { generation } = log.places
    const source = { log, segment, fd: files.open(segment.file.path, 'read') }
    try {
      const start = await this.#start(source)
      const check = new BatchCheck(start, rulesOf(log, segment, true))
      const length = Math.min(memory.length, check.leftBytes)
      const cache = segment.writtenBytes >= EVICTED_BYTES_MIN ? files.sendfile : null
      const evict = length > 0 ? cache?.beforeSingleRead?.(source.fd, start.position, length) : undefined
      const slices = checkedSlices(source, check, { sliceBytes: memory.length, memory })
      const { value: slice } = await slices.next()
      await slices.return()
      evict?.(Math.max(length, check.position - start.position))
      const isCurrent = generation === log.places.generation && log.segments.indexOf(segment) >= 0
      if (slice && isCurrent) this.#checkAborts(segment, slice.buffer)
      if (check.leftBytes === 0 && check.offset < check.rules.endOffset) await suspectGapAfter(source)
      return { boundary: check.boundary, bytes: check.position - start.position }
    } finally {
      files.close(source.fd)
    }
  }

  #start(source: OpenSegment): Boundary | Promise<Boundary> {
    const { log, segment } = source
    const place = this.#place
    if (place?.segment === segment && place.generation === log.places.generation) return place.boundary
    return this.offset <= segment.baseOffset ? boundaryAt(segment, 0) : trustedStartFor(source, this.offset)
  }
}
