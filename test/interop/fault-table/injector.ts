// Decides which requests and callbacks meet the fault of a cell, and records what the client has used meanwhile.
import type { Clock } from '../../../broker/runtime/clock.ts'
import type { Fault } from './faults.ts'

const BRIEF_MS = 3000

/** These errors say that the client has asked the wrong broker. They persist until it has looked for the right one. */
const LOOKUPS: Readonly<Record<string, string>> = {
  NOT_LEADER_OR_FOLLOWER: 'Metadata',
  NOT_COORDINATOR: 'FindCoordinator'
}

export class Injector {
  /** The APIs and callbacks that the client has used while the injector was on. */
  readonly targets = new Map<string, { canGetErrors: boolean }>()
  isOn = false
  hits = 0
  readonly #fault: Fault | null
  readonly #clock: Clock
  #firstHitMs = 0
  #awaitedLookup: string | undefined

  constructor(fault: Fault | null, clock: Clock) {
    this.#fault = fault
    this.#clock = clock
  }

  faultFor(target: string, canGetErrors = true): Fault | null {
    if (!this.isOn) return null
    if (canGetErrors || !this.targets.has(target)) this.targets.set(target, { canGetErrors })
    if (target === this.#awaitedLookup) this.#awaitedLookup = undefined
    const fault = this.#fault
    if (fault?.target !== target || (fault.error !== undefined && !canGetErrors)) return null
    if (this.hits === 0) {
      this.#firstHitMs = this.#clock.monotonicMs()
      // Any broker gives an id to an idempotent producer, and only a coordinator can be looked up.
      if (target !== 'InitProducerId' && !(target === 'Produce' && fault.error === 'NOT_COORDINATOR'))
        this.#awaitedLookup = LOOKUPS[fault.error ?? '']
    } else if (!this.#persists(fault)) return null
    this.hits++
    return fault
  }

  #persists({ duration }: Fault): boolean {
    if (duration === 'briefly') return this.#clock.monotonicMs() < this.#firstHitMs + BRIEF_MS
    return duration === 'lasting' || this.#awaitedLookup !== undefined
  }
}
