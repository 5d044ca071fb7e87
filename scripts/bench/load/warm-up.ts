// Warms a subject up until its CPU time for a unit of work has stopped falling. Both brokers compile their code while
// they run, and a broker that is measured meanwhile seems slower than it is.
import { accountsOf, threadSecondsOf } from '../accounts.ts'
import { compilersOf, withPriority } from '../compilers.ts'
import { figureOf } from '../summary.ts'

/** One second of load. */
export interface Sample {
  /** CPU time for a unit of work. NaN if the processes of the subject are not known. */
  readonly cost: number
  /** The part of this CPU time that the compiler threads of a JVM took, from 0 to 1. */
  readonly compilerShare: number
}

/** The fewest samples in each of the two spans that are compared. A new process gets more, because its cost can stay
 *  level for some seconds before it falls again. */
const LEAST_SPAN = { cold: 7, used: 2 }
const LONGEST_SPAN = 15
const FALLING_BELOW = 0.95
/** A JVM with a long queue of methods to compile has a high cost that hardly falls. */
const COMPILING_ABOVE = 0.05
/** The part of the warm-up's limit that a process gets which has run another row. */
const USED_SHARE = 0.25

/** Compares the last third of the samples with the third before it. The spans grow with the time, up to a limit, so that
 *  a slow fall is seen too. */
export function isWarm(samples: readonly Sample[], isCold: boolean): boolean {
  const span = Math.max(
    isCold ? LEAST_SPAN.cold : LEAST_SPAN.used,
    Math.min(LONGEST_SPAN, Math.floor(samples.length / 3))
  )
  if (samples.length < 2 * span) return false
  const medianOf = (some: readonly Sample[], name: keyof Sample) => figureOf(some.map(each => each[name])).median
  const before = samples.slice(-2 * span, -span)
  const last = samples.slice(-span)
  const isFalling = medianOf(last, 'cost') < medianOf(before, 'cost') * FALLING_BELOW
  return !isFalling && !(medianOf(last, 'compilerShare') > COMPILING_ABOVE)
}

export interface WarmUp {
  readonly seconds: number
  /** False if the time limit has ended the warm-up. */
  readonly isComplete: boolean
  readonly samples: readonly Sample[]
}

export async function warmUp(
  next: () => Promise<Sample & { readonly seconds: number }>,
  { isCold, limitSeconds }: { readonly isCold: boolean; readonly limitSeconds: number }
): Promise<WarmUp> {
  const samples: Sample[] = []
  let seconds = 0
  while (seconds < limitSeconds && !isWarm(samples, isCold)) {
    const sample = await next()
    samples.push(sample)
    seconds += sample.seconds
  }
  return { seconds, isComplete: isWarm(samples, isCold), samples }
}

export function describeWarmUp({ seconds, isComplete, samples }: WarmUp): string {
  const first = samples[0]
  const last = samples.at(-1)
  const text = `warmed up for ${Math.round(seconds)} s`
  if (first === undefined || last === undefined || !Number.isFinite(last.cost / first.cost)) return text
  const fall = `${text}, to ${(last.cost / first.cost).toFixed(2)} of its first CPU cost`
  if (isComplete) return fall
  const compiler = last.compilerShare > 0 ? `, while its compiler took ${Math.round(last.compilerShare * 100)} %` : ''
  return `${fall}; the time limit ended that${compiler}`
}

/** `measureCost` runs one second of load. Returns a note about the warm-up. */
export async function warmUpBrokers(
  pids: readonly number[],
  measureCost: () => Promise<number>,
  { isCold, coldLimitSeconds }: { readonly isCold: boolean; readonly coldLimitSeconds: number }
): Promise<string> {
  const next = async () => {
    const compilers = compilersOf(pids)
    const startedMs = performance.now()
    const cpuBefore = accountsOf(pids).cpuSeconds
    const compilerBefore = threadSecondsOf(compilers)
    const cost = await withPriority(compilers, measureCost)
    return {
      seconds: (performance.now() - startedMs) / 1000,
      cost,
      compilerShare: (threadSecondsOf(compilers) - compilerBefore) / (accountsOf(pids).cpuSeconds - cpuBefore)
    }
  }
  return describeWarmUp(await warmUp(next, { isCold, limitSeconds: coldLimitSeconds * (isCold ? 1 : USED_SHARE) }))
}
