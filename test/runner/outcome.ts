// Reads what a test file has printed (TAP), and decides whether it has passed. A test is a call of `test()` at the top
// of a file. Its assertions and subtests are not counted.

export interface Ended {
  readonly output: string
  /** Null if the process has exited with status 0. Otherwise, how it has ended. */
  readonly failure: string | null
}

export interface Skip {
  readonly name: string
  readonly reason: string
}

export interface Outcome {
  readonly passed: number
  readonly failed: number
  readonly skips: readonly Skip[]
  /** What a reader needs to know about the failures. It is empty if there are none. */
  readonly details: readonly string[]
}

const MAX_LINES = 80
const MAX_COLUMNS = 300
const SKIP = /^ *ok \d+(?: - (.*?))? # (?:skip|todo)\b ?(.*)$/i
const UNREMARKABLE = /^ *(ok \d|1\.\.\d|# Subtest|# time=|# \{ total|TAP version|$)/

export function outcomeOf({ output, failure }: Ended): Outcome {
  const lines = output.split(/\r?\n/)
  const results = lines.filter(line => /^(not )?ok \d/.test(line))
  const failures = results.filter(line => line.startsWith('not'))
  const passed = results.filter(line => line.startsWith('ok') && !SKIP.test(line)).length
  const skips = lines.flatMap(line => {
    const match = SKIP.exec(line)
    return match === null ? [] : [{ name: match[1] ?? '', reason: match[2] || 'no reason is given' }]
  })
  const problem = failure ?? incompleteness(lines, results.length)
  if (problem === null && failures.length === 0) return { passed, failed: 0, skips, details: [] }
  const printed = bounded(lines.filter(line => !UNREMARKABLE.test(line)))
  const details = [...printed, ...bounded(failures).filter(line => !printed.includes(line))]
  if (problem !== null) details.push(`the file ${problem}`)
  return { passed, failed: Math.max(1, failures.length), skips, details }
}

/** tap prints the number of tests after the last one. */
function incompleteness(lines: readonly string[], tests: number): string | null {
  if (tests === 0) return 'has run no test'
  return lines.includes(`1..${tests}`) ? null : 'has ended before its last test'
}

/** Keeps the first failures, and the last lines, which have the error of a crash. */
function bounded(lines: readonly string[]): string[] {
  const last = MAX_LINES / 4
  const kept =
    lines.length <= MAX_LINES
      ? lines
      : [...lines.slice(0, MAX_LINES - last), `(${lines.length - MAX_LINES} more lines)`, ...lines.slice(-last)]
  return kept.map(line => (line.length > MAX_COLUMNS ? `${line.slice(0, MAX_COLUMNS)}...` : line))
}
