// What a simulated run is given, and what it returns.
import { MoldauError } from '../../protocol/failure.ts'
import type { ClientKind } from './workloads/run-settings.ts'
import type { Disaster, Fault, FaultKind } from './world/fault-kinds.ts'
import type { LayoutOptions } from './world/layout.ts'
import type { Mix } from './world/mirror-mix.ts'
import type { LogLine } from './world/node.ts'
import type { Statistics, Struck } from './world/statistics.ts'
import type { Violation } from './world/violation.ts'

export interface RunOptions extends LayoutOptions {
  readonly seed: number
  /** Duration of the phase with faults. The final phase, in which everything recovers, takes additional time. */
  readonly ms: number
  readonly kinds: readonly FaultKind[]
  /** Average time between faults. */
  readonly everyMs?: number
  /** The pauses between busy phases are multiplied by this number. A number above 1 also lowers the load in most busy
   *  phases. */
  readonly rest?: number
  /** Uses these faults instead of the faults of the seed. */
  readonly faults?: readonly Fault[]
  /** With `hasDisasters`: these, in place of those that the seed draws. */
  readonly disasters?: readonly Disaster[]
  /** With `hasMirror`: these features, in place of those that the seed draws. */
  readonly mix?: Mix
  /** Injects only the faults with these numbers. Faults are numbered from 0. */
  readonly only?: readonly number[]
  /** By default, all kinds of clients run, except kafkajs. */
  readonly clients?: readonly ClientKind[]
  /** Called twice in each simulated second, with the time since the faults began. It is no event of the run. */
  readonly onTime?: (ms: number) => void
}

export interface RunResult {
  readonly seed: number
  readonly violation: Violation | null
  /** Time of the violation, in milliseconds of the run. */
  readonly atMs: number
  readonly faults: readonly Fault[]
  /** All faults that the seed determines. `faults` contains only those that were used. */
  readonly drawn: readonly Fault[]
  readonly statistics: Statistics
  /** A hash of all events. Two runs with the same options have the same hash. */
  readonly traceHash: string
  /** The faults that had an effect, and the newest log lines. */
  readonly struck: readonly Struck[]
  readonly lines: readonly LogLine[]
}

export const EVERY_MS = 20_000

export function chosen(drawn: readonly Fault[], only: readonly number[] | undefined): readonly Fault[] {
  const missing = only?.find(each => drawn[each] === undefined)
  if (missing === undefined) return drawn.filter((_, number) => only === undefined || only.includes(number))
  throw new MoldauError('ERR_CONFIG', `there is no fault ${missing}: this seed has ${drawn.length}, numbered from 0`)
}
