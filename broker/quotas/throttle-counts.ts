// Counts how often and for how long each kind of quota has throttled clients (for /metrics), and logs each throttled
// client. The counters have no client names, because clients could then create any number of time series.
import { ADDRESS_QUOTA, CLIENT_QUOTAS } from '../../replication/controller/security/client-quotas.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'
import type { Client } from './limits.ts'

export const CREATION_RATE = 'max.connection.creation.rate'
const KINDS = [...CLIENT_QUOTAS, ADDRESS_QUOTA, CREATION_RATE] as const
type Kind = (typeof KINDS)[number]

export interface ThrottleCount {
  count: number
  totalMs: number
}

type Throttled = Client | { readonly address: string } | { readonly listener: string }

const LOGGED_ID_LENGTH = 200

export class ThrottleCounts {
  readonly byKind: ReadonlyMap<string, ThrottleCount> = new Map(KINDS.map(kind => [kind, { count: 0, totalMs: 0 }]))
  readonly #logger: Logger
  readonly #quiet: QuietPeriods

  constructor(clock: Clock, logger: Logger) {
    this.#quiet = new QuietPeriods(clock)
    this.#logger = logger
  }

  add(quota: Kind, throttleMs: number, who: Throttled): void {
    const counted = this.byKind.get(quota) as ThrottleCount
    counted.count++
    counted.totalMs += throttleMs
    if (!this.#quiet.mayLog(quota)) return
    const named =
      'principal' in who ? { principal: who.principal, clientId: who.clientId?.slice(0, LOGGED_ID_LENGTH) } : who
    this.#logger.info({ quota, throttleMs, ...named }, 'quota-exceeded')
  }
}
