// The ranges of a log's files that are known to be damaged. Reads stop before such a range, and can begin after it. The
// list is in memory only: the next read finds a range again.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Boundary } from '../segments/batch-check.ts'
import type { Segment } from '../segments/segment.ts'
import type { Segments } from '../segments/segments.ts'

/** Whole batches, between two sound ones or the ends of a segment. */
export interface DamagedRange {
  readonly segment: Segment
  readonly start: Boundary
  readonly endPosition: number
  /** The first offset that can be read again. */
  readonly endOffset: Offset
  /** Why the last attempt to repair the range has failed; null before the first one has ended. */
  whyUnrepaired: string | null
}

/** The failure of a read that has met a damaged range. */
interface DamageFailure extends MoldauError {
  readonly range: DamagedRange
}

const NONE: readonly DamagedRange[] = []

export class Damage {
  /** Counts the repairs that have replaced a segment. */
  rewrites = 0
  readonly #segments: Segments
  /** In the order of their offsets. */
  #ranges = NONE

  constructor(segments: Segments) {
    this.#segments = segments
  }

  /** Without the ranges whose segments have left the log. */
  get ranges(): readonly DamagedRange[] {
    if (this.#ranges.length > 0) this.#keep(({ segment }) => this.#segments.indexOf(segment) >= 0)
    return this.#ranges
  }

  of(segment: Segment): readonly DamagedRange[] {
    return this.#ranges.length === 0 ? NONE : this.#ranges.filter(range => range.segment === segment)
  }

  /** The new range replaces those that it overlaps. */
  add(range: DamagedRange): void {
    const { segment, start, endPosition } = range
    this.#keep(
      other => other.segment !== segment || other.endPosition <= start.position || other.start.position >= endPosition
    )
    this.#ranges = [...this.#ranges, range].sort((a, b) => a.start.offset - b.start.offset)
  }

  remove(range: DamagedRange): void {
    this.#keep(other => other !== range)
  }

  /** Called when the file of a segment is cut at `position`. */
  cut(segment: Segment, position: number): void {
    this.#keep(range => range.segment !== segment || range.endPosition <= position)
  }

  #keep(isKept: (range: DamagedRange) => boolean): void {
    if (!this.#ranges.every(isKept)) this.#ranges = this.#ranges.filter(isKept)
  }
}

export function damageFailure(range: DamagedRange): MoldauError {
  const { segment, start, endOffset } = range
  const what = `offsets ${start.offset} to ${endOffset - 1} are corrupt at position ${start.position} of ${segment.file.path}`
  // Not enumerable, because the logger writes the fields of an error.
  return Object.defineProperty(new MoldauError('ERR_LOG_CORRUPT', what), 'range', { value: range })
}

/** The damaged range at which a read has failed, or null if the failure has another cause. */
export function damageOf(error: unknown): DamagedRange | null {
  return (isFailure(error, 'ERR_LOG_CORRUPT') && (error as Partial<DamageFailure>).range) || null
}
