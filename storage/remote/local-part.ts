// The part of a local log from an offset on, segment by segment, as uploads and retention need to see it.
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import type { Log } from '../log/log.ts'
import { locate } from '../log/read/times.ts'
import type { Segment } from '../log/segments/segment.ts'

export interface LocalRange {
  readonly endOffset: Offset
  readonly sizeInBytes: number
  /** Of the whole segment. */
  readonly maxTimestamp: TimestampMs
  /** True until the cleaner has verified the timestamp (storage/cleaner/trusted-timestamp.ts). */
  readonly isAgeDoubtful: boolean
  readonly isActive: boolean
}

export class LocalPart {
  readonly #log: Log
  /** The position of an offset inside its segment, from the last call of `measure`. */
  #known: { readonly offset: Offset; readonly segment: Segment; readonly position: number } | null = null

  /** For one leadership, during which the log is not truncated. */
  constructor(log: Log) {
    this.#log = log
  }

  /** When the first record on the disk was written, or later. */
  get firstWrittenMs(): TimestampMs {
    return this.#log.state.segments.first.createdMs
  }

  /** Finds out how many bytes of its segment lie before `offset`. */
  async measure(offset: Offset): Promise<void> {
    const { state } = this.#log
    const segment = state.segments.at(state.segments.floorIndex(offset))
    if (segment === undefined || segment.baseOffset === offset || this.#known?.offset === offset) return
    if (offset >= state.logEndOffset) return
    state.writer.write()
    segment.loadIndexes()
    this.#known = { offset, segment, position: (await locate(state, segment, offset)).position }
  }

  async bytesFrom(offset: Offset): Promise<number> {
    await this.measure(offset)
    return this.from(offset).reduce((sum, each) => sum + each.sizeInBytes, 0)
  }

  /** The segments with records from `offset` on. If `offset` lies inside the first and was not measured, its size counts
   *  as 0, so that retention errs on the side of keeping. */
  from(offset: Offset): LocalRange[] {
    const { segments, logEndOffset } = this.#log.state
    const ranges: LocalRange[] = []
    for (let index = Math.max(0, segments.floorIndex(offset)); index < segments.count; index++) {
      const segment = segments.at(index)!
      const endOffset = segments.at(index + 1)?.baseOffset ?? logEndOffset
      if (endOffset <= Math.max(offset, segment.baseOffset)) continue
      const { largestTimestamp: maxTimestamp, isAgeDoubtful } = segment
      const sizeInBytes = segment.sizeInBytes - this.#bytesBefore(segment, offset)
      ranges.push({ endOffset, sizeInBytes, maxTimestamp, isAgeDoubtful, isActive: segment === segments.active })
    }
    return ranges
  }

  #bytesBefore(segment: Segment, offset: Offset): number {
    if (offset <= segment.baseOffset) return 0
    return this.#known?.offset === offset && this.#known.segment === segment
      ? this.#known.position
      : segment.sizeInBytes
  }
}
