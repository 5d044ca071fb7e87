// One simulated process with its own clock, randomness and network. Every timer, disk result and received segment
// reaches the process through `run`. After the process has ended, `run` does nothing. While the process is paused,
// events are held. After the pause, the process runs its timers first and then the other events, as Node's event loop
// does.
import type { Clock } from '../../../broker/runtime/clock.ts'
import type { Agenda, Entry } from './agenda.ts'
import type { Dice } from './random.ts'
import type { Trace } from './trace.ts'

export type EventKind = 'timer' | 'io'

/** The time at which simulated clocks begin: 2026-01-01. */
export const EPOCH_MS = 1_767_225_600_000

/** TURN_US is the duration of a turn of the event loop. LATE_US is the largest delay of a timer. */
const TURN_US = { least: 20, most: 120 }
const LATE_US = 400

export interface ProcessParts {
  readonly agenda: Agenda
  readonly trace: Trace
  readonly dice: Dice
  /** How far the wall clock of the process is ahead of the simulated time. */
  readonly skewMs: () => number
  /** A number that identifies the process. */
  readonly id: number
}

export class SimProcess {
  readonly #o: ProcessParts
  readonly #held: { readonly kind: EventKind; readonly fn: () => void }[] = []
  #ends: (() => void)[] = []
  #isPaused = false
  #isDead = false
  #isWorking = false
  /** Only `work` takes time. */
  readonly #usage = { busyMs: 0, cpuMs: 0 }
  /** Called before each event that the process handles. */
  onEvent: (() => void) | null = null
  readonly clock: Clock
  /** Random numbers for uuids, session ids and back-offs. */
  readonly random: Dice
  readonly #bornUs: number

  constructor(parts: ProcessParts) {
    this.#o = parts
    this.#bornUs = parts.agenda.nowUs
    this.random = parts.dice.of('random')
    this.clock = this.#clockOf(parts)
  }

  get isDead(): boolean {
    return this.#isDead
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Runs `fn`, which handles an event for this process. */
  run(kind: EventKind, fn: () => void): void {
    if (this.#isDead) return
    if (this.#isPaused || this.#isWorking) {
      this.#held.push({ kind, fn })
      return
    }
    const { trace, agenda, id } = this.#o
    trace.add(agenda.nowUs)
    trace.add(id * 2 + (kind === 'timer' ? 1 : 0))
    this.onEvent?.()
    fn()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#release()
  }

  /** Holds all events during a turn of `ms`, in which the process gets this share of a core. */
  work(ms: number, cpuShare: number): void {
    if (this.#isWorking) return
    this.#isWorking = true
    this.#o.agenda.after(ms * 1000, () => {
      this.#isWorking = false
      this.#usage.busyMs += ms
      this.#usage.cpuMs += ms * cpuShare
      this.#release()
    })
  }

  #release(): void {
    if (this.#isPaused || this.#isWorking) return
    const held = this.#held.splice(0)
    // The held events are queued one by one, so that pending promises run between two of them, as in a real event loop.
    for (const kind of ['timer', 'io'] as const) {
      for (const each of held) if (each.kind === kind) this.#o.agenda.after(0, () => this.run(kind, each.fn))
    }
  }

  /** Ends the process, and closes what the operating system would close, such as sockets. */
  end(): void {
    if (this.#isDead) return
    this.#isDead = true
    this.#held.length = 0
    for (const each of this.#ends.splice(0)) each()
  }

  /** Calls `fn` when the process has ended. */
  onEnd(fn: () => void): void {
    this.#ends.push(fn)
  }

  #clockOf({ agenda, dice, skewMs }: ProcessParts): Clock {
    const lateness = dice.of('timers')
    let turnUs = -1
    return {
      nowMs: () => EPOCH_MS + skewMs() + Math.floor(agenda.nowUs / 1000),
      monotonicMs: () => (agenda.nowUs - this.#bornUs) / 1000,
      usage: () => ({ ...this.#usage }),
      after: (ms, fn) => {
        // The timer waits at least one millisecond and never fires early, like setTimeout.
        const us = Math.max(1000, Math.ceil(Math.min(ms, 2 ** 31 - 1) * 1000)) + lateness.below(LATE_US)
        let entry: Entry | null = null
        let isCancelled = false
        entry = agenda.after(us, () =>
          this.run('timer', () => {
            if (!isCancelled) fn()
          })
        )
        return {
          cancel: () => {
            isCancelled = true
            agenda.cancel(entry as Entry)
          }
        }
      },
      // All callbacks for the end of a turn run at the same simulated time. Everything that arrives earlier in the turn
      // is handled before these callbacks.
      endOfTurn: fn => {
        if (turnUs <= agenda.nowUs) turnUs = agenda.nowUs + lateness.between(TURN_US.least, TURN_US.most)
        agenda.after(turnUs - agenda.nowUs, () => this.run('io', fn))
      }
    }
  }
}
