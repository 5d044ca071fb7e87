// The results of several runs of a benchmark. The machine's speed changes between runs, so a ratio is always taken within
// one run.
import { figureOf } from './summary.ts'

/** What a benchmark prints with `--json`: numbers by subject, row and figure. */
export type Run = Record<string, Record<string, Record<string, number>>>

export type Key = readonly [subject: string, row: string, figure: string]

export function addFigures(run: Run, subject: string, row: string, figures: Record<string, number>): void {
  run[subject] = { ...run[subject], [row]: figures }
}

/** One for each run. Throws if a run lacks the figure. */
export function valuesOf(runs: readonly Run[], [subject, row, figure]: Key): number[] {
  return runs.map(run => {
    const value = run[subject]?.[row]?.[figure] ?? Number.NaN
    if (!Number.isFinite(value)) throw new Error(`the row ${row} has no ${figure} for ${subject}`)
    return value
  })
}

export const medianOf = (runs: readonly Run[], key: Key): number => figureOf(valuesOf(runs, key)).median

/** Rounds differ too much for a third digit. */
export function numberText(value: number): string {
  return value.toLocaleString('en-US', { minimumSignificantDigits: 2, maximumSignificantDigits: 2 })
}

/** The median, and the range if there is one. */
export function rangeText(values: readonly number[], suffix = ''): string {
  const { median, min, max } = figureOf(values)
  const range = numberText(min) === numberText(max) ? '' : ` (${numberText(min)}–${numberText(max)})`
  return numberText(median) + suffix + range
}

export function ratioText(runs: readonly Run[], key: Key, baseline: Key): string {
  const divisors = valuesOf(runs, baseline)
  const ratios = valuesOf(runs, key).map((value, run) => value / divisors[run]!)
  return rangeText(ratios, '×')
}
