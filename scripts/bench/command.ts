// What the commands of the benchmark share: they list and select rows, run them, and show the progress.
import { type ParseArgsConfig, parseArgs } from 'node:util'
import type { RowResult } from './report.ts'
import { type RunOptions, runRow } from './run.ts'
import type { Subject } from './subjects/subject.ts'
import type { Row } from './workload.ts'

const isShown = process.stderr.isTTY
const startedMs = performance.now()
export const elapsed = (): string => `${Math.round((performance.now() - startedMs) / 1000)} s`

export function failWith(text: string): never {
  console.error(`bench: ${text}`)
  process.exit(2)
}

export function valuesOf<T extends NonNullable<ParseArgsConfig['options']>>(
  args: string[],
  options: T
): ReturnType<typeof parseArgs<{ args: string[]; options: T }>>['values'] {
  try {
    return parseArgs({ args, options }).values
  } catch (error) {
    return failWith(`${(error as Error).message}; --help lists the options`)
  }
}

export function chosen<T extends { readonly name: string }>(
  kind: string,
  all: readonly T[],
  list: string | undefined
): T[] {
  const names = list?.split(',') ?? all.map(each => each.name)
  const unknown = names.find(name => !all.some(each => each.name === name))
  if (unknown !== undefined) failWith(`no ${kind} is called ${unknown}; --help lists them`)
  return all.filter(each => names.includes(each.name))
}

export function numberOf<Flag extends string>(
  values: Record<NoInfer<Flag>, string>,
  flag: Flag,
  least: number
): number {
  const number = Number(values[flag])
  if (Number.isFinite(number) && number >= least) return number
  return failWith(`--${flag} takes a number of at least ${least}, not ${values[flag]}`)
}

export const WARM_OPTIONS = { warm: { type: 'string' }, 'warm-limit': { type: 'string', default: '240' } } as const

export function warmOptionsOf(values: {
  readonly warm?: string | undefined
  readonly 'warm-limit': string
}): Pick<RunOptions, 'warmSeconds' | 'warmLimitSeconds'> {
  const secondsOf = (flag: string, text: string) =>
    Number.isFinite(Number(text)) && Number(text) >= 0
      ? Number(text)
      : failWith(`--${flag} takes a number of seconds, not ${text}`)
  return {
    warmSeconds: values.warm === undefined ? null : secondsOf('warm', values.warm),
    warmLimitSeconds: secondsOf('warm-limit', values['warm-limit'])
  }
}

/** The rows by group, for `--help`. */
export function listOf(rows: readonly Row[]): string {
  const groups = [...new Set(rows.map(each => each.group))]
  const line = (row: Row) =>
    `  ${row.name.padEnd(20)} ${row.what}${row.durability === 'page-cache' ? '' : ` [${row.durability}]`}`
  return groups
    .map(group => [`${group}:`, ...rows.filter(each => each.group === group).map(line)].join('\n'))
    .join('\n')
}

/** The rows that `--only` selects. */
export function rowsOf(
  rows: readonly Row[],
  only: string | undefined,
  aliases: Readonly<Record<string, string>> = {}
): Row[] {
  if (only === undefined) return [...rows]
  const names = only.split(',').map(name => aliases[name] ?? name)
  const isOf = (row: Row, name: string) =>
    row.name === name || row.group === name || (name === 'table' && row.goal !== undefined)
  const unknown = names.find(name => !rows.some(row => isOf(row, name)))
  if (unknown !== undefined) failWith(`no row or group is called ${unknown}; --help lists them`)
  return rows.filter(row => names.some(name => isOf(row, name)))
}

/** Shows the progress. On a terminal, a single line is updated. Otherwise a line is printed when a row is done. */
export function progress(text: string): void {
  if (isShown) process.stderr.write(`\r\x1b[K${elapsed()}: ${text}`)
}

/** Prints a line that replaces the progress, and stays. */
export function announce(text: string): void {
  console.error(`${isShown ? '\r\x1b[K' : ''}${elapsed()}: ${text}`)
}

/** Runs the rows, and then ends the subjects. */
export async function runRows(
  rows: readonly Row[],
  subjects: readonly Subject[],
  optionsOf: (row: Row) => RunOptions
): Promise<RowResult[]> {
  const results: RowResult[] = []
  try {
    for (const [index, row] of rows.entries()) {
      const result = await runRow(row, subjects, optionsOf(row))
      results.push(result)
      announce(`${row.name} is done, ${index + 1} of ${rows.length}`)
      for (const note of result.notes) process.stderr.write(`  ${row.name}: ${note}\n`)
    }
  } finally {
    for (const each of subjects) await each.end()
  }
  return results
}
