// The options for the warm-up and the rounds, which `clients` and `headline` share.
import { numberOf, type valuesOf, WARM_OPTIONS, warmOptionsOf } from '../command.ts'
import type { Plan } from './measure.ts'

export const ROUND_OPTIONS = {
  ...WARM_OPTIONS,
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '2' },
  backlog: { type: 'string', default: '1500000' }
} as const

type Defaults = Record<'rounds' | 'seconds' | 'backlog', { readonly default: string }>

export function roundHelpOf({ rounds, seconds, backlog }: Defaults): string {
  return `  --warm N              seconds of load for a client before each round (2). Without it, the brokers warm up before each
                        row until their CPU cost has stopped falling; with it, only before the first row; with 0, never
  --warm-limit N        the longest warm-up of a new cluster, in seconds (240); a quarter of it for later ones
  --rounds N            rounds of each row and client (${rounds.default})
  --seconds N           duration of a round (${seconds.default})
  --backlog N           records in a backlog (${backlog.default})`
}

export function roundPlanOf(
  values: ReturnType<typeof valuesOf<typeof ROUND_OPTIONS>>
): Omit<Plan, 'idleConsumers' | 'idleSeconds' | 'profileDirectory'> {
  return {
    ...warmOptionsOf(values),
    rounds: numberOf(values, 'rounds', 1),
    seconds: numberOf(values, 'seconds', 0.01),
    backlog: numberOf(values, 'backlog', 1000)
  }
}
