// Reads what a test file has printed (TAP), and decides whether it has passed. A test is a call of `test()` at the top
// of a file. Its assertions and subtests are not counted.

export interface Ended {
  readonly output: string
  /** Standard error, with the logs of the brokers. */
  readonly log: string
  /** The process has gone on with another file. */
  readonly goesOn: boolean
  /** Null if the process has exited with status 0. Otherwise, how it has ended. */
  readonly failure: string | null
}

export interface Skip {
  readonly name: string
  readonly reason: string
}

export interface Outcome {
  /** The names of the tests that have run. */
  readonly tests: readonly string[]
  readonly passed: number
  readonly failed: number
  readonly skips: readonly Skip[]
  /** What a reader needs to know about the failures. It is empty if there are none. */
  readonly details: readonly string[]
}

/** The name of the test with which host.ts waits for the end of a file. */
export const END_OF_FILE = '(end of file)'
const HEADING = '## test: '
/** The line in the log at which a test begins. */
export const logHeading = (name: string): string => HEADING + name

const MAX_LINES = 80
const MAX_LOG_LINES = 60
const RESULT = /^(?:not )?ok \d+(?: - (.*?))?(?: # time=.*)?$/
const MAX_COLUMNS = 300
const SKIP = /^ *ok \d+(?: - (.*?))? # (?:skip|todo)\b ?(.*)$/i
const UNREMARKABLE = /^ *(ok \d|1\.\.\d|# Subtest|# time=|# \{ total|TAP version|$)/

export function outcomeOf({ output, log, failure, goesOn }: Ended): Outcome {
  const lines = output.split(/\r?\n/).filter(line => !line.includes(END_OF_FILE))
  const results = lines.filter(line => /^(not )?ok \d/.test(line))
  const failures = results.filter(line => line.startsWith('not'))
  const tests = results.filter(line => !SKIP.test(line)).map(nameIn)
  const passed = tests.length - failures.length
  const skips = lines.flatMap(line => {
    const match = SKIP.exec(line)
    return match === null ? [] : [{ name: match[1] ?? '', reason: match[2] || 'no reason is given' }]
  })
  const problem = failure ?? incompleteness(lines, results.length, goesOn)
  if (problem === null && failures.length === 0) return { tests, passed, failed: 0, skips, details: [] }
  const printed = bounded(lines.filter(line => !UNREMARKABLE.test(line)))
  const details = [...printed, ...bounded(failures).filter(line => !printed.includes(line))]
  if (problem !== null) details.push(`the file ${problem}`)
  details.push(...logOf(log, failures.map(nameIn)[0]))
  return { tests, passed, failed: Math.max(1, failures.length), skips, details }
}

/** TAP escapes these two characters. */
function nameIn(result: string): string {
  return (RESULT.exec(result)?.[1] ?? '').replace(/\\([\\#])/g, '$1')
}

/** tap prints the number of tests at the end of the process. */
function incompleteness(lines: readonly string[], tests: number, goesOn: boolean): string | null {
  if (tests === 0) return 'has run no test'
  return goesOn || lines.some(line => /^1\.\.\d+$/.test(line)) ? null : 'has ended before its last test'
}

/** The end of what was logged during the test that has failed first, or else during the last test. */
function logOf(log: string, failed: string | undefined): string[] {
  const parts = log
    .split(HEADING)
    .map((part, index) => (index === 0 ? `\n${part}` : part).trimEnd().split(/\r?\n/))
    .filter(([name, ...lines]) => name !== END_OF_FILE || lines.length > 0)
  const [, ...lines] = parts.find(([name]) => name === failed) ?? parts.at(-1) ?? []
  if (lines.length === 0) return []
  const shown = lines.slice(-MAX_LOG_LINES)
  return [`the last ${shown.length} of ${lines.length} lines of the logs:`, ...bounded(shown)]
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
