// Summarizes the segments of a listing in bounded memory. A run is a series of segments between which no other segment
// begins or ends, so a chain has all of them or none. Five years without a fault are one run, and the newest segments.
import assert from 'node:assert/strict'
import type { RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'

const RUNS_MAX = 4096

/** `named`: by the snapshot's entry. `later`: uploaded after the snapshot. `doubtful`: uploaded before it, but not named. */
export type Origin = 'named' | 'later' | 'doubtful'

export interface Run {
  readonly origin: Origin
  readonly first: RemoteSegment
  readonly last: RemoteSegment
  readonly count: number
  readonly sizeInBytes: number
  readonly maxTimestamp: TimestampMs
}

export interface RunRules {
  /** A chain ends at the segment with this offset, and takes none before it. */
  readonly startOffset: Offset
  /** A run ends before the first segment that has not expired, so that the runs show where retention will cut. */
  hasExpired(maxTimestamp: TimestampMs): boolean
  /** This many of the last segments stay runs of their own. At least 1. */
  readonly singleSegments: number
}

export class Runs {
  /** By their base offsets. */
  readonly all: Run[] = []
  readonly #rules: RunRules
  /** How many runs end at each offset. */
  readonly #ends = new Map<Offset, number>()
  #reach: Offset = 0

  constructor(rules: RunRules) {
    this.#rules = rules
  }

  /** The segments must ascend by their base offsets. */
  add(segment: RemoteSegment, origin: Origin): void {
    const { all } = this
    assert(segment.baseOffset >= (all.at(-1)?.last.baseOffset ?? 0), 'the segments ascend')
    // No chain crosses a gap. In a folder with thousands of them, only the newest parts can be restored.
    if (all.length >= RUNS_MAX && segment.baseOffset > this.#reach)
      for (const each of all.splice(0, RUNS_MAX / 2)) this.#ends.delete(each.last.endOffset)
    const { sizeInBytes, maxTimestamp, endOffset } = segment
    all.push({ origin, first: segment, last: segment, count: 1, sizeInBytes, maxTimestamp })
    this.#ends.set(endOffset, (this.#ends.get(endOffset) ?? 0) + 1)
    this.#reach = Math.max(this.#reach, endOffset)
    const at = all.length - 1 - this.#rules.singleSegments
    if (at < 1 || !this.#mayJoin(all[at - 1]!, all[at]!, all[at + 1]!)) return
    this.#ends.delete(all[at]!.first.baseOffset)
    all.splice(at - 1, 2, joined(all[at - 1]!, all[at]!))
  }

  #mayJoin(earlier: Run, later: Run, following: Run): boolean {
    const { startOffset, hasExpired } = this.#rules
    const { baseOffset, sequence, uploaderEpoch } = later.first
    const { last } = earlier
    const continues = last.endOffset === baseOffset && last.sequence < sequence && last.uploaderEpoch <= uploaderEpoch
    const isOnlyWay = this.#ends.get(baseOffset) === 1 && following.first.baseOffset !== baseOffset
    const endsExpired = hasExpired(earlier.maxTimestamp) && !hasExpired(later.maxTimestamp)
    return continues && isOnlyWay && earlier.origin === later.origin && baseOffset > startOffset && !endsExpired
  }
}

function joined(earlier: Run, later: Run): Run {
  return {
    origin: earlier.origin,
    first: earlier.first,
    last: later.last,
    count: earlier.count + later.count,
    sizeInBytes: earlier.sizeInBytes + later.sizeInBytes,
    maxTimestamp: Math.max(earlier.maxTimestamp, later.maxTimestamp)
  }
}

/** Picks the segments of a chain, from the offset `from` on, out of the segments from which its runs were made. */
export class ChainFilter {
  readonly #runs: readonly Run[]
  #index: number
  #next: Offset

  constructor(runs: readonly Run[], from: Offset) {
    this.#runs = runs.filter(each => each.last.endOffset > from)
    this.#index = 0
    this.#next = Math.max(from, runs[0]?.first.baseOffset ?? 0)
  }

  /** Null when all were found. */
  get missingOffset(): Offset | null {
    return this.#index < this.#runs.length ? this.#next : null
  }

  /** The segments must ascend by their base offsets. */
  takes({ id, baseOffset, endOffset }: RemoteSegment): boolean {
    const run = this.#runs[this.#index]
    if (run === undefined || baseOffset !== this.#next) return false
    if (baseOffset === run.first.baseOffset && id !== run.first.id) return false
    this.#next = endOffset
    if (id === run.last.id) this.#index++
    return true
  }
}
