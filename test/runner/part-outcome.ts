// Reads what a part of CI has printed, and decides whether it has passed.
import { missingToolsIn } from '../missing-tools.ts'

export interface PartOutcome {
  readonly passed: number
  readonly failed: number
  /** The lines to repeat at the end of the run. */
  readonly failures: readonly string[]
  readonly skips: readonly string[]
}

export interface PartResult extends PartOutcome {
  readonly name: string
  readonly seconds: number
  readonly cpuSeconds: number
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
  const hasOnlySkipped = skips.length > 0
  if (status === 0 && (passed > 0 || hasOnlySkipped)) return { passed, failed, skips, failures: [] }
  const failures = [`FAILED  ${name}: status ${status} after ${passed} checks`, ...text.slice(-LINES_OF_FAILURE)]
  return { passed, failed: 1, skips, failures }
}

/** A skipped check fails, unless it names the tools that it misses and all of them are excused. */
export function withSkipsAsFailures<Outcome extends PartOutcome>(
  outcome: Outcome,
  excused: readonly string[]
): Outcome {
  const failures = outcome.skips.flatMap(line => {
    const missing = missingToolsIn(line)
    const unexcused = missing.filter(tool => !excused.includes(tool))
    if (missing.length > 0 && unexcused.length === 0) return []
    const advice = unexcused.length > 0 ? `; to accept that, add --without ${unexcused.join()}` : ''
    return `${line.replace(/^skip +/, 'FAILED  skipped ')}${advice}`
  })
  return { ...outcome, failed: outcome.failed + failures.length, failures: [...outcome.failures, ...failures] }
}
