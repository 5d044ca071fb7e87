// `moldau sim`: runs simulated clusters, prints a line for each run, and prints statistics at the end. The command ends
// at the first violation. It then prints the seed, the violated invariant, and the shortest list of faults with which
// the violation occurs again.
import { MoldauError } from '../../protocol/failure.ts'
import { explain } from './explanation.ts'
import { LIBRARIES } from './models/kafkajs/application.ts'
import { RunProgress } from './progress.ts'
import { type RunOptions, type RunResult, simulate } from './run.ts'
import { CLIENT_KINDS, type ClientKind } from './workloads/run-settings.ts'
import {
  changesMachines,
  FAULT_KINDS,
  type FaultKind,
  featureOf,
  kindsOfRun,
  LEAST_FOR_LOSS,
  NEEDS_COPIES,
  parseKinds
} from './world/fault-kinds.ts'
import { FEATURES, type LayoutOptions } from './world/layout.ts'
import { addUp, inFull, inOneLine, noStatistics, type Statistics } from './world/statistics.ts'

export interface SimOptions extends LayoutOptions {
  readonly seed: number
  readonly runs: number
  /** Hours of simulated time for each run. */
  readonly hours: number
  readonly kinds: readonly FaultKind[]
  /** By default, all kinds of clients run, except kafkajs. */
  readonly clients?: readonly ClientKind[]
  readonly everyMs?: number
  readonly rest?: number
  /** Only the faults with these numbers are used. By default, all faults of the seed are used. */
  readonly only?: readonly number[]
  /** The maximum number of runs that look for a shorter list of faults. */
  readonly shrinkTries: number
  readonly progress?: RunProgress
}

export interface SimOutcome {
  readonly statistics: Statistics
  readonly failed: RunResult | null
}

export type Print = (line: string) => void

const HOUR_MS = 3_600_000

/** Runs one seed after the other, until an invariant is violated. `onEnd` is called after each run, before a violation
 *  is explained. */
export async function simulateSeeds(
  o: SimOptions,
  print: Print,
  onEnd?: (run: RunResult) => void
): Promise<SimOutcome> {
  const statistics = noStatistics()
  for (let run = 0; run < o.runs; run++) {
    const seed = o.seed + run
    const ms = Math.round(o.hours * HOUR_MS)
    const options: RunOptions = { ...o, seed, ms, onTime: doneMs => o.progress?.report(seed, doneMs, ms) }
    const result = await simulate(options)
    onEnd?.(result)
    addUp(statistics, result.statistics)
    print(
      `seed ${result.seed}: ${result.violation ? 'BROKEN' : 'ok'}, ${inOneLine(result.statistics)}, ${result.traceHash}`
    )
    if (result.violation !== null) {
      await explain(result, { options, hours: o.hours }, o.shrinkTries, print)
      return { statistics, failed: result }
    }
  }
  return { statistics, failed: null }
}

/** The largest accepted number of hours. A larger number is probably mistyped. */
const HOURS_MOST = 10_000
/** The default of --brokers. */
const USUAL_BROKERS = 3
/** The options that select a run with its own clusters and clients. */
const SPECIAL_RUNS = ['mirror', 'backup', 'lifecycle'] as const

/** Parses the options. Throws an error with a message of one line. */
export function optionsFrom(texts: {
  readonly seed: string
  readonly runs: string
  readonly hours: string
  readonly brokers: string
  readonly faults: string
  readonly every: string
  readonly rest: string
  readonly shrink: string
  readonly clients?: string
  readonly with?: string | undefined
  readonly machines?: string | undefined
  readonly only?: string | undefined
  readonly backup?: boolean | undefined
  readonly mirror?: boolean | undefined
  readonly lifecycle?: boolean | undefined
  readonly defaults?: boolean | undefined
}): SimOptions {
  const { clients = 'all' } = texts
  const brokers = wholeFrom('brokers', texts.brokers, 1)
  const features = texts.with === undefined ? [] : namesFrom('with', texts.with, FEATURES)
  const [special = null, second] = SPECIAL_RUNS.filter(name => texts[name]).map(name => `--${name}`)
  if (second !== undefined) throw refused(`${special} and ${second} are different runs; choose one`)
  if (texts.lifecycle && brokers !== USUAL_BROKERS)
    throw refused('--lifecycle begins with one node and adds machines itself, so it takes no --brokers')
  if (special !== null && (features.length > 0 || texts.machines !== undefined || clients !== 'all'))
    throw refused(`${special} has its own clusters and clients, so it takes no --with, --machines or --clients`)
  if (special !== null && texts.defaults) throw refused(`${special} has its own settings, so it takes no --defaults`)
  const runs = wholeFrom('runs', texts.runs, 1)
  const hours = numberFrom('hours', texts.hours, 0)
  if (hours > HOURS_MOST) throw refused(`--hours must be at most ${HOURS_MOST}, not ${texts.hours}`)
  const only = texts.only?.split(',').map(each => wholeFrom('only', each, 0))
  if (only && runs > 1) throw refused('--only selects faults of a single seed, so it needs --runs 1')
  const mode = {
    ...(features.length === 0 ? {} : { features }),
    ...(texts.mirror ? { hasMirror: true } : {}),
    ...(texts.backup ? { hasDisasters: true } : {}),
    ...(texts.lifecycle ? { hasLifecycle: true } : {}),
    ...(texts.defaults ? { usesDefaults: true } : {})
  }
  return {
    seed: wholeFrom('seed', texts.seed, 0),
    runs,
    hours,
    brokers,
    ...(texts.machines === undefined ? {} : { machines: machinesFrom(texts.machines, brokers) }),
    ...mode,
    kinds: kindsFrom(texts.faults, brokers, kindsOfRun(mode), special),
    ...(clients === 'all' ? {} : { clients: clientsFrom(clients) }),
    everyMs: 1000 * numberFrom('every', texts.every, 0.1),
    rest: numberFrom('rest', texts.rest, 1),
    shrinkTries: wholeFrom('shrink', texts.shrink, 0),
    ...(only ? { only } : {})
  }
}

function kindsFrom(
  text: string,
  brokers: number,
  possible: readonly FaultKind[],
  special: string | null
): readonly FaultKind[] {
  const { kinds, unknown } = parseKinds(text)
  if (unknown.length > 0) {
    throw refused(`unknown kind of fault: ${unknown.join(', ')}; there are ${FAULT_KINDS.join(', ')}, all, none`)
  }
  if (brokers < LEAST_FOR_LOSS && kinds.length > 0 && kinds.every(kind => NEEDS_COPIES.has(kind))) {
    throw refused(`--faults ${text}: no fault is left; losing a disk needs --brokers ${LEAST_FOR_LOSS} or more`)
  }
  if (text === 'all') return possible
  const impossible = kinds.find(kind => !possible.includes(kind))
  if (impossible !== undefined && special !== null)
    throw refused(`--faults ${impossible} cannot be used with ${special}`)
  if (impossible !== undefined && changesMachines(impossible)) throw refused(`--faults ${impossible} needs --lifecycle`)
  if (impossible !== undefined) throw refused(`--faults ${impossible} needs --with ${featureOf(impossible)}`)
  return kinds
}

function clientsFrom(text: string): readonly ClientKind[] {
  const names = namesFrom('clients', text, CLIENT_KINDS)
  if (names.includes('transactions') && !names.includes('basic')) {
    throw refused('--clients transactions also needs basic, whose producers write the input')
  }
  if (LIBRARIES.every(each => names.includes(each)))
    throw refused(`--clients takes only one of ${LIBRARIES.join(' and ')}`)
  return names
}

function namesFrom<Name extends string>(option: string, text: string, all: readonly Name[]): readonly Name[] {
  if (text === 'all') return all
  const names = text.split(',').map(name => name.trim())
  const unknown = names.find(name => !all.includes(name as Name))
  if (unknown !== undefined) throw refused(`--${option} takes ${all.join(', ')} or all, not '${unknown}'`)
  return all.filter(name => names.includes(name))
}

function machinesFrom(text: string, brokers: number): number {
  const machines = wholeFrom('machines', text, 1)
  if (machines > brokers) throw refused(`--machines must be at most the number of brokers, ${brokers}, not ${text}`)
  return machines
}

function wholeFrom(name: string, text: string, least: number): number {
  const value = numberFrom(name, text, least)
  if (!Number.isSafeInteger(value)) throw refused(`--${name} must be a whole number, not ${text}`)
  return value
}

function numberFrom(name: string, text: string, least: number): number {
  const value = text.trim() === '' ? Number.NaN : Number(text)
  if (!(value >= least && Number.isFinite(value))) {
    throw refused(`--${name} must be a number of at least ${least}, not '${text}'`)
  }
  return value
}

function refused(why: string): MoldauError {
  return new MoldauError('ERR_CONFIG', why)
}

/** Runs the whole command. Returns the exit code. */
export async function sim(options: SimOptions, print: Print): Promise<number> {
  const progress = new RunProgress(process.stderr)
  const { statistics, failed } = await simulateSeeds({ ...options, progress }, line => {
    progress.clear()
    print(line)
  })
  print('')
  print(inFull(statistics))
  return failed === null ? 0 : 1
}
