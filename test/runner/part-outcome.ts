// Reads what a part of CI has printed, and decides whether it has passed.

export interface PartOutcome {
  readonly passed: number
  readonly failed: number
  /** The lines to repeat at the end of the run. */
  readonly failures: readonly string[]
  readonly skips: readonly string[]
}

export const COUNTS = /^(\d+) passed, (\d+) failed$/
const FAILURE = /^(FAILED|not ok) /
const LINES_OF_FAILURE = 30

/** A part with `hasCounts` must print a line `N passed, N failed`, and must have run something. Any other part is one
 *  check. */
export function partOutcomeOf(
  name: string,
  lines: readonly string[],
  status: number | null,
  hasCounts: boolean
): PartOutcome {
  const skips = lines.filter(line => line.startsWith('skip '))
  const text = lines.filter(line => !COUNTS.test(line))
  const counts = lines.flatMap(line => COUNTS.exec(line)?.slice(1) ?? []).slice(-2)
  const [passed = 0, failed = 0] = hasCounts ? counts.map(Number) : [status === 0 ? 1 : 0]
  if (failed > 0) {
    const follows = (at: number): boolean =>
      text.slice(Math.max(0, at - LINES_OF_FAILURE), at + 1).some(line => FAILURE.test(line))
    return { passed, failed, skips, failures: text.filter((_, at) => follows(at)) }
  }
  const hasOnlySkipped = counts.length === 0 && skips.length > 0
  if (status === 0 && (passed > 0 || hasOnlySkipped)) return { passed, failed, skips, failures: [] }
  const failures = [`FAILED  ${name}: status ${status} after ${passed} checks`, ...text.slice(-LINES_OF_FAILURE)]
  return { passed, failed: 1, skips, failures }
}
