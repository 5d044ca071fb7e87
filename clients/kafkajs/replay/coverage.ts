// The records of one partition that earlier replays have covered. One offset cannot describe them: a replay up to a time
// passes over later records, which a continuation with a later `to` must still deliver.
import assert from 'node:assert/strict'

/** Covers the records below `offset` whose timestamps are below `before`. */
export interface Scan {
  readonly offset: number
  readonly before: number
}

export interface Coverage {
  /** All records below this offset are covered. */
  readonly offset: number
  readonly scans: readonly Scan[]
}

export function isCovered({ scans }: Coverage, offset: number, timestamp: number): boolean {
  return scans.some(each => offset < each.offset && timestamp < each.before)
}

/** The first offset that can have an uncovered record with a timestamp below `before`. */
export function startFor({ offset, scans }: Coverage, before: number): number {
  return Math.max(offset, ...scans.filter(each => each.before >= before).map(each => each.offset))
}

/** Adds a scan that began at `startFor`. `firstLater` is the first offset whose timestamp was too late, or infinite. */
export function withScan(coverage: Coverage, scan: Scan, firstLater: number): Coverage {
  const start = startFor(coverage, scan.before)
  assert(start <= scan.offset && start <= firstLater, 'a scan only moves forward')
  if (scan.offset === start) return coverage
  const offset = start === coverage.offset ? Math.min(scan.offset, firstLater) : coverage.offset
  const others = coverage.scans.filter(each => each.offset > scan.offset || each.before > scan.before)
  return { offset, scans: [...others, scan].filter(each => each.offset > offset) }
}
