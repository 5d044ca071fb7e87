// The options for the warm-up and the rounds, which `clients` and `headline` share.

import { count, number, type Values, WARM_LIMIT } from '../options.ts'
import type { Plan } from './measure.ts'

export const ROUND_OPTIONS = {
  warm: number(
    'seconds of load for a client before each round (2). Without it, the brokers warm up before each\n' +
      'row until their CPU cost has stopped falling; with it, only before the first row; with 0, never'
  ),
  'warm-limit': WARM_LIMIT,
  rounds: count('rounds of each row and client', 3),
  seconds: number('duration of a round', 2, { least: 0.01 }),
  backlog: number('records in a backlog', 1_500_000, { least: 1000 })
}

export function roundPlanOf(
  values: Values<typeof ROUND_OPTIONS>
): Omit<Plan, 'clients' | 'idleConsumers' | 'idleSeconds' | 'profileDirectory'> {
  const { rounds, seconds, backlog } = values
  return { rounds, seconds, backlog, warmSeconds: values.warm ?? null, warmLimitSeconds: values['warm-limit'] }
}
