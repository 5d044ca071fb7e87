// Checks that an overload alone moves no leader. The administrator moves leaders too, so the check counts the log events
// with which nodes suspect each other.
import type { Struck } from '../world/statistics.ts'
import { demand } from '../world/violation.ts'

/** For this long after its end, a fault may still explain a suspicion. */
const AFTERMATH_MS = 15_000
const SUSPICIONS = ['broker-degraded', 'broker-session-expired', 'isolated']
const ELECTION = 'metadata-quorum-leader'

interface Moment {
  readonly nowMs: number
  readonly struck: readonly Struck[]
  readonly areAllUp: boolean
  /** How often each event has been logged. */
  readonly heard: ReadonlyMap<string, number>
}

export class SettledLeaders {
  readonly #events: readonly string[]
  readonly #counts = new Map<string, number>()
  #lastDownMs = Number.NEGATIVE_INFINITY

  constructor(hasFixedVoters: boolean) {
    this.#events = hasFixedVoters ? [...SUSPICIONS, ELECTION] : SUSPICIONS
  }

  look({ nowMs, struck, areAllUp, heard }: Moment): void {
    if (!areAllUp) this.#lastDownMs = nowMs
    const recent = struck.filter(each => nowMs - each.toMs < AFTERMATH_MS)
    const isOnlyOverload =
      recent.length > 0 && recent.every(each => each.kind === 'overload') && nowMs - this.#lastDownMs >= AFTERMATH_MS
    for (const event of this.#events) {
      const count = heard.get(event) ?? 0
      const isNew = count > (this.#counts.get(event) ?? count)
      this.#counts.set(event, count)
      demand(
        !(isOnlyOverload && isNew),
        'leaders-settle',
        () => `${event} was logged, although the nodes are only busy`
      )
    }
  }
}
