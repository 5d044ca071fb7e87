// The handlers of one group: at most one runs for a partition, and a reader without commits keeps its position.
import type { Machine } from '../process/machine.ts'
import type { GroupHistory } from './group.ts'
import { keyOf, type Place } from './ledger.ts'

interface Running {
  readonly machine: Machine
  readonly key: string
  readonly sinceMs: number
  readonly callbackMs: number
}

/** A rebalance continues a little before its timeout. */
const MARGIN = 0.8
/** With its workarounds, moldau removes a member this long after its connection has closed. */
const CLOSED_MS = 6000

export class Handlers {
  readonly #group: GroupHistory
  readonly #running = new Set<Running>()
  /** By partition. */
  readonly #visits = new Map<string, { machine: Machine; count: number }>()
  readonly #hasIds: boolean

  /** With `hasIds`, a process takes the partitions of another with its `groupInstanceId` without waiting. */
  constructor(group: GroupHistory, hasIds: boolean) {
    this.#group = group
    this.#hasIds = hasIds
  }

  /** How often the partition has gone to the handlers of another process. */
  movesOf(place: Place): number {
    return this.#visits.get(keyOf(place))?.count ?? 0
  }

  /** Returns a function for the end of the handler. `callbackMs` is the start of a callback that the member is running. */
  begin(machine: Machine, place: Place, callbackMs: number): () => void {
    const own = { machine, key: keyOf(place), sinceMs: machine.site.nowMs, callbackMs }
    const other = [...this.#running].find(each => each.key === own.key && !this.#isExcused(each, own))
    if (other !== undefined)
      machine.site.fail('one-handler', `${machine.name} handles ${own.key} while ${other.machine.name} does`)
    if (this.#visits.get(own.key)?.machine !== machine)
      this.#visits.set(own.key, { machine, count: this.movesOf(place) + 1 })
    this.#running.add(own)
    return () => this.#running.delete(own)
  }

  /** A member leaves while a handler awaits its stop, or neither could end. */
  awaitsStop(machine: Machine): void {
    for (const each of this.#running) if (each.machine === machine) this.#running.delete(each)
  }

  #isExcused(first: Running, second: Running): boolean {
    const { rebalanceMs, handlerMs, sessionMs, shortestSessionMs } = this.#group.times
    if (first.machine.isDead || first.machine.hasMistake) return true
    const hasOutlasted = second.sinceMs - first.sinceMs > MARGIN * Math.min(rebalanceMs, handlerMs)
    // After stop(), a process may run the consumer again beside a handler that it has given up.
    if (first.machine === second.machine) return hasOutlasted && this.#group.changedMs > first.sinceMs
    // The coordinator removes a member whose callback holds up a rebalance, although its other partitions are running.
    if (second.sinceMs - first.callbackMs > MARGIN * rebalanceMs) return true
    const calmSinceMs = first.sinceMs - sessionMs
    const removalMs = Math.min(shortestSessionMs, first.machine.site.hasWorkarounds ? CLOSED_MS : sessionMs)
    // A new coordinator may have forgotten a member. A cut must have lasted for about a session.
    const mayBeRemoved =
      !first.machine.site.isCalmSince(calmSinceMs) ||
      [first, second].some(each => each.machine.silentMsSince(calmSinceMs) > MARGIN * removalMs)
    return hasOutlasted || this.#hasIds || mayBeRemoved
  }
}

/** The offsets that one process has handled. */
export class Positions {
  readonly #machine: Machine
  readonly #offsets = new Map<string, number>()
  readonly #seeks = new Map<string, number>()

  constructor(machine: Machine) {
    this.#machine = machine
  }

  sought(place: Place): void {
    this.#seeks.set(keyOf(place), (this.#seeks.get(keyOf(place)) ?? 0) + 1)
  }

  wasSought(place: Place): boolean {
    return this.#seeks.has(keyOf(place))
  }

  forget(): void {
    this.#offsets.clear()
  }

  handled(place: Place, offset: number): void {
    const key = keyOf(place)
    const before = this.#offsets.get(key) ?? -1
    const seeks = this.#seeks.get(key) ?? 0
    this.#offsets.set(key, offset)
    if (offset > before) return
    this.#seeks.set(key, seeks - 1)
    if (seeks <= 0)
      this.#machine.site.fail('position-kept', `${this.#machine.name} has gone from ${key}@${before} back to ${offset}`)
  }
}
