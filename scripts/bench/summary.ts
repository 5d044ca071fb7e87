// Calculates the results of a row from its rounds: medians with their range, costs per unit, and ratios between two
// subjects.
import type { Goal, Measured, Row } from './workload.ts'

/** The median and the range of one value over all rounds. */
export interface Figure {
  readonly median: number
  readonly min: number
  readonly max: number
}

export type Figures = Readonly<Record<string, Figure>>

export function figureOf(numbers: readonly number[]): Figure {
  const sorted = numbers.filter(each => !Number.isNaN(each)).sort((a, b) => a - b)
  const half = sorted.length / 2
  const median =
    sorted.length % 2 === 1
      ? sorted[Math.floor(half)]
      : ((sorted[half - 1] ?? Number.NaN) + (sorted[half] ?? Number.NaN)) / 2
  return { median: median ?? Number.NaN, min: sorted[0] ?? Number.NaN, max: sorted.at(-1) ?? Number.NaN }
}

/** Values that are calculated from one round. A value is NaN if it cannot be calculated from the measurements of this
 *  row. */
const DERIVED: Readonly<Record<string, (of: Measured) => number>> = {
  recordsPerSecond: of => of.records / of.seconds,
  megabytesPerSecond: of => of.bytes / of.seconds / 1e6,
  requestsPerSecond: of => of.requests / of.seconds,
  cpuMicrosPerRecord: of => (of.cpuSeconds / of.records) * 1e6,
  cpuMicrosPerRequest: of => (of.cpuSeconds / of.requests) * 1e6,
  cpuSecondsPerGigabyte: of => (of.cpuSeconds / of.bytes) * 1e9,
  cpuCores: of => of.cpuSeconds / of.seconds,
  loadCpuCores: of => of.loadCpuSeconds / of.seconds,
  p50Ms: of => of.p50Ms,
  p99Ms: of => of.p99Ms,
  p999Ms: of => of.p999Ms,
  maxMs: of => of.maxMs,
  residentMegabytes: of => of.residentMegabytes,
  peakMegabytes: of => of.peakMegabytes,
  writtenPerByte: of => of.writtenBytes / of.bytes,
  wirePerByte: of => of.wireBytes / of.bytes
}

/** The quantiles of the gaps cover all partitions in all rounds, because a single round has only one fault. */
function gapFiguresOf(rounds: readonly Measured[]): (readonly [string, Figure])[] {
  const sorted = rounds.flatMap(each => each.gapsMs ?? []).sort((a, b) => a - b)
  const at = (quantile: number) =>
    figureOf([sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * quantile))] ?? Number.NaN])
  return Object.entries({ p50Ms: at(0.5), p99Ms: at(0.99), longestMs: at(1) })
}

export function summaryOf(rounds: readonly Measured[]): Figures {
  const names = new Set(rounds.flatMap(each => Object.keys(each.extra)))
  const figures = Object.entries(DERIVED).map(([name, of]) => [name, figureOf(rounds.map(of))] as const)
  const extra = [...names].map(name => [name, figureOf(rounds.map(each => each.extra[name] ?? Number.NaN))] as const)
  return Object.fromEntries(
    [...figures, ...extra, ...gapFiguresOf(rounds)].filter(([, each]) => Number.isFinite(each.median))
  )
}

/** Returns the name of the figure that serves as this row's rate. */
export function rateOf(row: Pick<Row, 'unit'>): string {
  return { records: 'recordsPerSecond', requests: 'requestsPerSecond', bytes: 'megabytesPerSecond' }[row.unit]
}

export function costOf(row: Pick<Row, 'unit'>): string {
  return row.unit === 'requests' ? 'cpuMicrosPerRequest' : 'cpuSecondsPerGigabyte'
}

/** Divides the medians of the first subject by those of the second. For rates, a ratio above 1 means that the first
 *  subject is better. For costs, a ratio below 1 means that the first subject is better. */
export function ratiosOf(first: Figures, second: Figures): Record<string, number> {
  const both = Object.entries(first).flatMap(([name, { median }]) => {
    const other = second[name]?.median
    return other === undefined || other === 0 ? [] : [[name, median / other] as const]
  })
  return Object.fromEntries(both)
}

export interface Verdict {
  readonly isMet: boolean
  /** The limits of the goal as text. */
  readonly limits: readonly string[]
}

const SHORT: Readonly<Record<string, string>> = { p50: 'p50Ms', p99: 'p99Ms', p999: 'p999Ms' }

/** Compares the ratios with the row's goal. Null if the row has no goal, or if there is no second subject. */
export function verdictOf(
  row: Pick<Row, 'unit'> & { readonly goal?: Goal },
  ratios: Readonly<Record<string, number>>,
  own: Figures = {}
): Verdict | null {
  const { atLeast = {}, atMost = {}, within = {} } = row.goal ?? {}
  const ratioOf = (name: string) =>
    ratios[name === 'rate' ? rateOf(row) : name === 'cpu' ? costOf(row) : (SHORT[name] ?? name)] ?? Number.NaN
  const checks = [
    ...Object.entries(atLeast).map(([name, limit]) => {
      const reached = ratioOf(name)
      return { text: `${name} >= ${limit}x`, reached, isMet: reached >= limit }
    }),
    ...Object.entries(atMost).map(([name, limit]) => {
      const reached = ratioOf(name)
      return { text: `${name} <= ${limit}x`, reached, isMet: reached <= limit }
    }),
    ...Object.entries(within).map(([name, limit]) => {
      const reached = own[name]?.median ?? Number.NaN
      return { text: `${name} <= ${limit}`, reached, isMet: reached <= limit }
    })
  ]
  if (checks.length === 0 || checks.every(each => Number.isNaN(each.reached))) return null
  return { isMet: checks.every(each => each.isMet), limits: checks.map(each => each.text) }
}
