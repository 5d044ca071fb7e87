// Prints results as a table, as JSON, or as markdown for the documents. The figures come from summary.ts.
import { costOf, type Figure, type Figures, rateOf, ratiosOf, verdictOf } from './summary.ts'
import { linesOf, markdownTableOf } from './table.ts'
import type { Row } from './workload.ts'

export interface RowResult {
  readonly row: Row
  /** The results of each subject. Subjects that could not run the row are missing. */
  readonly figures: ReadonlyMap<string, Figures>
  readonly notes: readonly string[]
}

/** Joins the results that subjects have for the same row, if they were measured one after the other. */
export function joined(results: readonly RowResult[]): RowResult[] {
  return [...new Set(results.map(each => each.row))].map(row => {
    const parts = results.filter(each => each.row === row)
    return { row, figures: new Map(parts.flatMap(each => [...each.figures])), notes: parts.flatMap(each => each.notes) }
  })
}

export function reportOf(
  results: readonly RowResult[],
  names: readonly string[],
  format: { readonly json: boolean; readonly markdown: boolean }
): string {
  if (format.json) return jsonOf(results, names)
  return `${format.markdown ? markdownOf(results, names) : tableOf(results)}\n\n${notesOf(results)}`
}

const ALWAYS_TOLD = new Set([
  'recordsPerSecond',
  'megabytesPerSecond',
  'requestsPerSecond',
  'cpuMicrosPerRecord',
  'cpuMicrosPerRequest',
  'cpuSecondsPerGigabyte',
  'cpuCores',
  'loadCpuCores',
  'p50Ms',
  'p99Ms',
  'p999Ms',
  'maxMs',
  'residentMegabytes',
  'peakMegabytes',
  'writtenPerByte',
  'wirePerByte'
])

/** Formats a number with three significant digits. */
export function short(number: number): string {
  if (!Number.isFinite(number)) return '-'
  const size = Math.abs(number)
  if (size >= 1e6) return `${(number / 1e6).toFixed(size >= 1e7 ? 1 : 2)} M`
  if (size >= 1e4) return `${(number / 1e3).toFixed(size >= 1e5 ? 0 : 1)} K`
  return number.toFixed(size >= 100 ? 0 : size >= 10 ? 1 : 2)
}

const withSpread = (of: Figure | undefined): string =>
  of === undefined
    ? ''
    : of.min === of.max
      ? short(of.median)
      : `${short(of.median)} (${short(of.min)}-${short(of.max)})`

const extrasOf = (figures: Figures): string =>
  Object.entries(figures)
    .filter(([name]) => !ALWAYS_TOLD.has(name))
    .map(([name, figure]) => `${name} ${short(figure.median)}`)
    .join(', ')

/** Returns the cells for one subject. The first cell contains the rate, or the latency if the row has a fixed rate. */
function cellsOf({ row }: RowResult, figures: Figures): string[] {
  const unit = row.unit === 'bytes' ? 'MB/s' : row.unit === 'records' ? 'rec/s' : 'req/s'
  const cost = row.unit === 'requests' ? 'us' : 's/GB'
  const number = (name: string) => (figures[name] === undefined ? '' : short(figures[name].median))
  const rate = withSpread(figures[rateOf(row)])
  const cpu = withSpread(figures[costOf(row)])
  return [
    rate && `${rate} ${unit}`,
    cpu && `${cpu} ${cost}`,
    ...['p50Ms', 'p99Ms', 'p999Ms', 'peakMegabytes', 'writtenPerByte', 'cpuCores', 'loadCpuCores'].map(number),
    extrasOf(figures)
  ]
}

const HEAD = ['row', 'broker', 'rate', 'CPU', 'p50 ms', 'p99', 'p99.9', 'peak MB', 'disk/B', 'cores', 'load', 'more']

export function tableOf(results: readonly RowResult[]): string {
  const lines: string[][] = []
  for (const result of results) {
    for (const [name, figures] of result.figures) lines.push([result.row.name, name, ...cellsOf(result, figures)])
    const ratios = ratiosBetween(result)
    if (ratios !== null) lines.push(['', 'ratio', ...ratioCells(result.row, ratios, firstOf(result))])
  }
  return linesOf(HEAD, lines, false).join('\n')
}

function ratioCells(row: Row, ratios: Record<string, number>, own: Figures): string[] {
  const times = (name: string) => (ratios[name] === undefined ? '' : `${ratios[name].toFixed(2)}x`)
  const verdict = verdictOf(row, ratios, own)
  const goal = verdict === null ? '' : `${verdict.isMet ? 'goal met' : 'goal not met'}: ${verdict.limits.join(', ')}`
  const others = Object.keys(ratios)
    .filter(name => !ALWAYS_TOLD.has(name))
    .map(name => `${name} ${times(name)}`)
  return [
    ...[rateOf(row), costOf(row), 'p50Ms', 'p99Ms', 'p999Ms', 'peakMegabytes', '', 'cpuCores', ''].map(times),
    [goal, ...others].filter(each => each !== '').join('; ')
  ]
}

const firstOf = ({ figures }: RowResult): Figures => [...figures.values()][0] ?? {}

/** The results of the first subject divided by those of the second. Null if there are fewer than two subjects, not
 *  counting the floor (subjects/floor.ts). */
export function ratiosBetween({ figures }: RowResult): Record<string, number> | null {
  const [first, second] = [...figures].filter(([name]) => !name.startsWith('floor'))
  return first === undefined || second === undefined ? null : ratiosOf(first[1], second[1])
}

const rounded = (number: number): number => Number(number.toPrecision(4))

export function jsonOf(results: readonly RowResult[], names: readonly string[]): string {
  const of = (figures: Figures) => ({
    ...Object.fromEntries(Object.entries(figures).map(([name, { median }]) => [name, rounded(median)])),
    spread: Object.fromEntries(
      Object.entries(figures).map(([name, { min, max }]) => [name, [rounded(min), rounded(max)]])
    )
  })
  const bySubject = (name: string) =>
    Object.fromEntries(
      results.flatMap(({ row, figures }) => {
        const found = figures.get(name)
        return found === undefined ? [] : [[row.name, of(found)] as const]
      })
    )
  const notes = Object.fromEntries(
    results.filter(each => each.notes.length > 0).map(each => [each.row.name, each.notes])
  )
  if (names.length === 1)
    return JSON.stringify(
      { ...bySubject(names[0] ?? ''), ...(Object.keys(notes).length > 0 ? { notes } : {}) },
      null,
      2
    )
  const ratios = Object.fromEntries(
    results.flatMap(each => {
      const found = ratiosBetween(each)
      if (found === null) return []
      const verdict = verdictOf(each.row, found, firstOf(each))
      const numbers = Object.fromEntries(Object.entries(found).map(([name, ratio]) => [name, rounded(ratio)]))
      return [[each.row.name, { ...numbers, ...(verdict === null ? {} : { goalMet: verdict.isMet }) }] as const]
    })
  )
  return JSON.stringify({ ...Object.fromEntries(names.map(name => [name, bySubject(name)])), ratios, notes }, null, 2)
}

/** Formats the results of one subject as a cell of the markdown table. */
function reached(row: Row, figures: Figures | undefined): string {
  if (figures === undefined) return '-'
  if (row.shows !== undefined) {
    return row.shows
      .flatMap(({ name, unit }) => (figures[name] === undefined ? [] : [`${short(figures[name].median)} ${unit}`]))
      .join(', ')
  }
  const rate = figures[rateOf(row)]?.median ?? Number.NaN
  const cpu = figures[costOf(row)]?.median ?? Number.NaN
  const unit = row.unit === 'bytes' ? 'MB/s' : row.unit === 'records' ? 'records/s' : '/s'
  return (
    `${short(rate)} ${unit}`.replace(' /s', '/s') +
    (Number.isFinite(cpu) ? `, ${short(cpu)} ${row.unit === 'requests' ? 'us' : 's/GB'}` : '')
  )
}

/** The rows with a goal, as a markdown table. */
export function markdownOf(results: readonly RowResult[], names: readonly string[]): string {
  const [first = '', second = '-', ...further] = names.filter(name => !name.startsWith('floor'))
  const subjects = [first, second, ...further]
  const lines = results
    .filter(({ row }) => row.goal !== undefined)
    .map(result => {
      const ratios = ratiosBetween(result)
      const verdict = verdictOf(result.row, ratios ?? {}, firstOf(result))
      const times = (name: string) => (ratios?.[name] === undefined ? '-' : ratios[name].toFixed(2))
      const label = result.row.goal?.label ?? result.row.name
      const keys = result.row.ratios ?? { rate: rateOf(result.row), cpu: costOf(result.row) }
      const goal = verdict === null ? 'reported' : `${verdict.isMet ? 'met' : 'not met'} (${verdict.limits.join(', ')})`
      return [
        label,
        ...subjects.map(name => reached(result.row, result.figures.get(name))),
        times(keys.rate),
        times(keys.cpu),
        goal
      ]
    })
  const head = ['workload', ...subjects, 'rate (or time), ratio', 'CPU, ratio', 'goal']
  return markdownTableOf(head, lines)
}

/** Returns notes about the rows that were skipped or shortened. */
export function notesOf(results: readonly RowResult[]): string {
  return results.flatMap(({ row, notes }) => notes.map(note => `${row.name}: ${note.split('\n')[0]}`)).join('\n')
}
