// Measures the processor time of every turn (iteration) of the event loop. While a turn lasts, no other request is
// handled. Measuring costs about 0.3 us per turn and does not wake an idle loop. The wall clock is not exact enough,
// because it also advances while other processes use the processor.
import { performance } from 'node:perf_hooks'

/** Where the measurements come from: `systemLoop`, or another source in tests. All values are in milliseconds. */
export interface LoopSource {
  monotonicMs(): number
  /** Total time in which the loop has waited for events. */
  idleMs(): number
  /** Processor time that the thread of the event loop has used. */
  cpuMs(): number
  /** Calls `fn` once in every turn until it is cancelled. Does not wake an idle event loop. */
  everyTurn(fn: () => void): { cancel(): void }
}

/** Upper bounds of the buckets in milliseconds. One more bucket counts all longer turns. */
export const TURN_BUCKETS_MS = [0.1, 0.25, 0.5, 1, 2.5, 5, 7.5, 10, 15, 20, 30, 50, 100, 250, 1000] as const

/** A turn with at least this much processor time counts as long. */
export const LONG_TURN_MS = 10
/** Processor time is measured exactly only for turns that take at least this long on the wall clock. For shorter turns,
 *  the time on the wall clock is used instead, because reading the wall clock is ten times faster than reading the
 *  processor time. */
const EXACT_FROM_MS = 4
/** The processor time measured for a long turn also includes all short turns since `cpuMs` was last read. To limit this
 *  error, `cpuMs` is read again whenever the short turns add up to this many milliseconds. */
const REREAD_MS = 3

export class LoopTurns {
  readonly #source: LoopSource
  readonly #onLong: (cpuMs: number) => void
  readonly #counts: number[] = new Array(TURN_BUCKETS_MS.length + 1).fill(0)
  #hook: { cancel(): void } | null = null
  #seenMs = 0
  #seenIdleMs = 0
  #cpuMs = 0
  #sinceReadMs = 0
  #count = 0
  #totalMs = 0
  #longestMs = 0
  #longMs = 0

  constructor(source: LoopSource = systemLoop, onLong: (cpuMs: number) => void = () => {}) {
    this.#source = source
    this.#onLong = onLong
  }

  /** Number of turns in each bucket. The last bucket counts the turns above all bounds. */
  get counts(): readonly number[] {
    return this.#counts
  }

  get count(): number {
    return this.#count
  }

  get totalMs(): number {
    return this.#totalMs
  }

  get longestMs(): number {
    return this.#longestMs
  }

  /** Total processor time of the long turns. */
  get longMs(): number {
    return this.#longMs
  }

  start(): void {
    if (this.#hook !== null) return
    this.#look()
    this.#read()
    this.#hook = this.#source.everyTurn(() => this.#measure())
  }

  stop(): void {
    this.#hook?.cancel()
    this.#hook = null
  }

  #measure(): void {
    const activeMs = this.#look()
    this.#sinceReadMs += activeMs
    if (activeMs < EXACT_FROM_MS) {
      this.#note(activeMs)
      if (this.#sinceReadMs >= REREAD_MS) this.#read()
      return
    }
    const before = this.#cpuMs
    this.#read()
    this.#note(Math.min(activeMs, this.#cpuMs - before))
  }

  /** Returns how long the loop was busy since the last call, on the wall clock. */
  #look(): number {
    const nowMs = this.#source.monotonicMs()
    const idleMs = this.#source.idleMs()
    const activeMs = nowMs - this.#seenMs - (idleMs - this.#seenIdleMs)
    this.#seenMs = nowMs
    this.#seenIdleMs = idleMs
    return Math.max(0, activeMs)
  }

  #read(): void {
    this.#cpuMs = this.#source.cpuMs()
    this.#sinceReadMs = 0
  }

  #note(ms: number): void {
    let bucket = 0
    while (bucket < TURN_BUCKETS_MS.length && ms > TURN_BUCKETS_MS[bucket]!) bucket++
    this.#counts[bucket] = this.#counts[bucket]! + 1
    this.#count++
    this.#totalMs += ms
    if (ms > this.#longestMs) this.#longestMs = ms
    if (ms <= LONG_TURN_MS) return
    this.#longMs += ms
    this.#onLong(ms)
  }
}

export const systemLoop: LoopSource = {
  monotonicMs: () => performance.now(),
  idleMs: () => performance.nodeTiming.idleTime,
  cpuMs: () => {
    const { user, system } = process.threadCpuUsage()
    return (user + system) / 1000
  },
  everyTurn(fn) {
    let isCancelled = false
    // `unref` lets the event loop sleep while the setImmediate callback is pending, so an idle loop does not spin.
    const again = (): void => {
      if (isCancelled) return
      fn()
      setImmediate(again).unref()
    }
    setImmediate(again).unref()
    return {
      cancel: () => {
        isCancelled = true
      }
    }
  }
}
