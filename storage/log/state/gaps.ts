// The offsets between the last batch of a segment and the next segment. A lost or shortened file leaves such a gap. So does
// compaction, and Apache Kafka as the follower of a compacted log, of which the files may keep no sign. So a gap stops
// readers only until the other replicas have been asked (broker/features/repair/gaps.ts). All of this is in memory only.
import type { Offset } from '../../../protocol/types.ts'
import type { Segment } from '../segments/segment.ts'
import type { Segments } from '../segments/segments.ts'
import type { DamagedRange } from './damage.ts'

const NONE: readonly DamagedRange[] = []

/** In monotonic time. */
const acceptedUntilMs = new WeakMap<Segment, number>()

export class Gaps {
  /** Gaps that end at or below this offset are expected. */
  expectedUpto: Offset
  readonly #segments: Segments
  #ranges = NONE

  constructor(segments: Segments, expectedUpto: Offset) {
    this.#segments = segments
    this.expectedUpto = expectedUpto
  }

  /** The gaps that stop readers, as ranges without bytes. `whyUnrepaired` is set once a gap is known to be a loss. */
  get ranges(): readonly DamagedRange[] {
    if (this.#ranges.length === 0) return NONE
    this.#ranges = this.#ranges.filter(
      ({ segment, endOffset }) => this.#segments.after(segment)?.baseOffset === endOffset
    )
    return this.#ranges
  }

  after(segment: Segment): DamagedRange | undefined {
    return this.ranges.find(range => range.segment === segment)
  }

  add(range: DamagedRange): void {
    this.#ranges = [...this.#ranges, range]
  }

  /** Lets readers skip the gap. */
  accept(range: DamagedRange, untilMs: number): void {
    this.#ranges = this.#ranges.filter(other => other !== range)
    acceptedUntilMs.set(range.segment, untilMs)
  }

  isAccepted(segment: Segment, nowMs: number): boolean {
    return nowMs < (acceptedUntilMs.get(segment) ?? -Infinity)
  }
}
