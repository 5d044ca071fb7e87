// Sums the results of many runs of the simulator. A run only counts if it violated no invariant, had the requested
// options, and was under load long enough. No run counts twice. If a run does not count, the report names the reason.
// The sum is compared with the requirements in LEAST.
import { kindsWith } from '../../clients/simulate/world/fault-kinds.ts'
import { addUp, inFull, noStatistics, type Statistics } from '../../clients/simulate/world/statistics.ts'

/** The faults that can occur in any cluster. */
export const GENERAL_KINDS = kindsWith([])

/** All settings that influence a run, except its seed. */
export type Settings = Readonly<Record<string, unknown>>

/** One line of the file that `--save` writes. */
export interface SavedRun {
  readonly seed: number
  /** The version of the program that was tested: its commit or its version number. */
  readonly build: string
  readonly settings: Settings
  /** The violated invariant. Null if there was none. */
  readonly violation: string | null
  readonly statistics: Statistics
}

export interface SoakSum {
  /** The sum of all runs that count. */
  readonly statistics: Statistics
  readonly seeds: Set<number>
  /** For each build, the simulated time in milliseconds. */
  readonly builds: Map<string, number>
  /** All violations as `seed N: invariant`, including those of runs with other options. Any violation fails the
   *  requirements. */
  readonly violations: string[]
  /** The number of excluded runs, by the reason for their exclusion. */
  readonly left: Map<string, number>
  /** The largest seed of all runs with these settings. -1 if there are none. */
  lastSeed: number
}

/** A run counts only if at least this share of its simulated time was under load. */
const LOAD_LEAST = 0.2
const HOUR_MS = 3_600_000

/** The sum of all runs must reach these numbers. Otherwise the runs do not show that the invariants hold. */
const LEAST = { hours: 1000, ackedRecords: 10_000_000, faults: 100_000, ofEachKind: 1000, ofEachPair: 100 }

/** Sums the results in the lines of a file. A line that cannot be parsed counts as an excluded run. */
export function sumOf(lines: Iterable<string>, settings: Settings): SoakSum {
  const sum: SoakSum = {
    statistics: noStatistics(),
    seeds: new Set(),
    builds: new Map(),
    violations: [],
    left: new Map(),
    lastSeed: -1
  }
  for (const line of lines) if (line !== '') addRun(sum, runFrom(line), settings)
  return sum
}

export function addRun(sum: SoakSum, run: SavedRun | null, settings: Settings): void {
  if (run?.violation) sum.violations.push(`seed ${run.seed}: ${run.violation}`)
  const isSame = run !== null && sameSettings(run.settings, settings)
  if (isSame) sum.lastSeed = Math.max(sum.lastSeed, run.seed)
  const why = whyLeft(sum, run, isSame)
  if (why !== null || run === null) {
    if (why !== null) sum.left.set(why, (sum.left.get(why) ?? 0) + 1)
    return
  }
  sum.seeds.add(run.seed)
  sum.builds.set(run.build, (sum.builds.get(run.build) ?? 0) + run.statistics.simulatedMs)
  addUp(sum.statistics, run.statistics)
}

function whyLeft(sum: SoakSum, run: SavedRun | null, isSame: boolean): string | null {
  if (run === null) return 'not a whole line'
  if (run.violation !== null) return 'a violated invariant'
  if (!isSame) return 'other options'
  if (sum.seeds.has(run.seed)) return 'a seed that was counted before'
  const { underLoadMs, simulatedMs } = run.statistics
  return simulatedMs > 0 && underLoadMs >= LOAD_LEAST * simulatedMs
    ? null
    : `less than ${100 * LOAD_LEAST} % under load`
}

/** Parses one line. Returns null if the line is incomplete. */
function runFrom(line: string): SavedRun | null {
  let run: Partial<SavedRun> | null
  try {
    run = JSON.parse(line)
  } catch {
    return null
  }
  const { seed, build, settings, violation, statistics } = run ?? {}
  const isTold = violation === null || (typeof violation === 'string' && violation !== '')
  if (!Number.isSafeInteger(seed) || typeof build !== 'string' || !isTold || !settings || !statistics) return null
  // Results of older versions do not contain the newer kinds of faults.
  const faults = { ...noStatistics().faults, ...statistics.faults }
  return { seed: seed as number, build, settings, violation, statistics: { ...statistics, faults } }
}

function sameSettings(one: Settings, other: Settings): boolean {
  const text = (settings: Settings) => JSON.stringify(Object.entries(settings).sort(([a], [b]) => (a < b ? -1 : 1)))
  return text(one) === text(other)
}

/** Returns the statistics. The last line says which requirements are met. */
export function soakReport(sum: SoakSum): string {
  const lines = [inFull(sum.statistics, GENERAL_KINDS)]
  for (const [build, ms] of sum.builds) lines.push(`build ${build}: ${(ms / HOUR_MS).toFixed(2)} simulated hours`)
  for (const [why, count] of sum.left) lines.push(`${count} ${count === 1 ? 'run does' : 'runs do'} not count: ${why}`)
  for (const each of sum.violations) lines.push(`BROKEN ${each}`)
  return [...lines, proofLine(sum)].join('\n')
}

export function proofLine(sum: SoakSum): string {
  const { simulatedMs, ackedRecords, faults, overlaps, underLoadMs } = sum.statistics
  const kinds = GENERAL_KINDS.map(kind => [kind, faults[kind]] as const)
  const pairs = GENERAL_KINDS.flatMap((one, index) =>
    GENERAL_KINDS.slice(index + 1).map(other => [`${one} ${other}`, overlaps[`${one} ${other}`] ?? 0] as const)
  )
  const struck = kinds.reduce((count, [, each]) => count + each, 0)
  const percent = simulatedMs === 0 ? 0 : (100 * underLoadMs) / simulatedMs
  const goals = [
    goal('simulated hours', simulatedMs / HOUR_MS, LEAST.hours),
    goal('records acked', ackedRecords, LEAST.ackedRecords),
    goal('faults', struck, LEAST.faults),
    goalOfEach('kind', kinds, LEAST.ofEachKind),
    goalOfEach('pair', pairs, LEAST.ofEachPair),
    goal('% under load', percent, 100 * LOAD_LEAST),
    { holds: sum.violations.length === 0, text: `${sum.violations.length} violations` }
  ]
  const told = (holds: boolean) => goals.filter(each => each.holds === holds).map(each => each.text)
  const short = told(false)
  if (short.length === 0) return `PROOF: all of it holds: ${told(true).join('; ')}`
  return `PROOF: short: ${short.join('; ')} | holds: ${told(true).join('; ') || 'nothing'}`
}

interface Goal {
  readonly holds: boolean
  readonly text: string
}

function goal(name: string, value: number, least: number): Goal {
  const shown = Math.floor(value * 100) / 100
  return { holds: value >= least, text: `${shown} ${name} (${least})` }
}

function goalOfEach(name: string, counts: readonly (readonly [string, number])[], least: number): Goal {
  const [rarest, count] = counts.reduce((one, other) => (other[1] < one[1] ? other : one))
  const short = counts.filter(([, each]) => each < least).length
  const of = short === 0 ? '' : `, ${short} of ${counts.length} short`
  return { holds: short === 0, text: `each ${name} ${count} times (${least}; rarest ${rarest}${of})` }
}
