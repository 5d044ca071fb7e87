// Measures how long this process could not handle events, because of a busy loop, garbage collection, SIGSTOP or a
// suspended machine. Other nodes may have sent heartbeats during such a stall, so the duration of a stall is added to
// the timeouts for those nodes. After a stall, a timeout is checked only when all received data has been read, because
// the event loop runs timers before it reads data.
import assert from 'node:assert/strict'
import type { Clock, Timer } from './clock.ts'

const BEAT_MS = 250
/** A timer that is late by at most this time does not count as a stall. */
const LATE_MS = 100

export class Stalls {
  readonly #clock: Clock
  readonly #listeners = new Set<(fromMs: number, untilMs: number) => void>()
  #timer: Timer | null = null
  #dueMs = Number.POSITIVE_INFINITY
  #seenMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  start(): void {
    assert(this.#timer === null)
    this.#beat()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  /** Total duration of all stalls since `start` in milliseconds, including one that has just ended. When this total
   *  grows, deadlines for other nodes are extended by the same time. */
  get totalMs(): number {
    return this.#seenMs + this.#pendingMs()
  }

  /** Monotonic time that does not advance during stalls. */
  readonly awakeMs = (): number => this.#clock.monotonicMs() - this.totalMs

  /** The listener gets the earliest time at which a stall may have begun, and its end. */
  onStall(listener: (fromMs: number, untilMs: number) => void): void {
    this.#listeners.add(listener)
  }

  /** Tells the listeners of a stall that has just ended. A process can resume with its sockets before its timers. */
  check(): void {
    if (this.#pendingMs() === 0) return
    this.#timer?.cancel()
    this.#beat()
  }

  /** Calls `fn` when all data received so far has been handled. */
  afterPoll(fn: () => void): void {
    this.#clock.endOfTurn(fn)
  }

  /** Duration of a stall that `#beat` has not noticed yet. The duration has to be included in `totalMs`, because other
   *  timers may run before `#beat`. */
  #pendingMs(): number {
    const lateMs = this.#clock.monotonicMs() - this.#dueMs
    return lateMs > LATE_MS ? lateMs : 0
  }

  #beat(): void {
    const stalledMs = this.#pendingMs()
    this.#seenMs += stalledMs
    if (stalledMs > 0) for (const listener of this.#listeners) listener(this.#dueMs - BEAT_MS, this.#dueMs + stalledMs)
    this.#dueMs = this.#clock.monotonicMs() + BEAT_MS
    this.#timer = this.#clock.after(BEAT_MS, () => this.#beat())
  }
}
