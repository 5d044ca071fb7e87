// A limit for copying: a number of records or bytes per second.
import { MoldauError } from '../../../protocol/failure.ts'

export interface Rate {
  readonly perSecond: number
  readonly unit: 'records' | 'bytes'
}

const UNITS: Readonly<Record<string, number>> = { B: 1, KB: 1e3, MB: 1e6, GB: 1e9 }
/** A wait is skipped if it is shorter than this. The skipped time is added to the wait of a later record. */
const SHORTEST_WAIT_MS = 5
/** The most lost time that is made up. It covers late timers and the wait for the next fetch. */
const MADE_UP_MS = 100
/** The records of this much time may be unacknowledged. They arrive at once when a broker returns from a hang. */
const IN_FLIGHT_MS = 500

/** Parses 1000/s or 5MB/s. Throws ERR_USAGE for everything else. */
export function parseRate(text: string): Rate {
  const { amount, unit } = /^(?<amount>\d{1,12}(?:\.\d{1,3})?)(?<unit>[KMG]?B)?(?:\/s)?$/i.exec(text)?.groups ?? {}
  if (!(Number(amount) > 0)) throw new MoldauError('ERR_USAGE', `'${text}' is not a rate; write 1000/s or 5MB/s`)
  if (unit === undefined) return { perSecond: Number(amount), unit: 'records' }
  return { perSecond: Number(amount) * (UNITS[unit.toUpperCase()] ?? 1), unit: 'bytes' }
}

export class RateLimit {
  readonly #rate: Rate | null
  /** When the next record may be written. */
  #dueMs: number | null = null
  #inFlightMs = 0

  constructor(rate: Rate | null) {
    this.#rate = rate
  }

  /** Resolves when the next record may be written, or when the signal is aborted. */
  async pass(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.#rate === null) return
    const nowMs = performance.now()
    const waitMs = Math.max((this.#dueMs ?? nowMs) - nowMs, -MADE_UP_MS)
    this.#dueMs = nowMs + waitMs + this.#msFor(bytes)
    this.#inFlightMs += this.#msFor(bytes)
    if (waitMs >= SHORTEST_WAIT_MS) await pause(waitMs, signal)
  }

  /** False while too many of the records that have passed are not acknowledged. */
  get hasRoom(): boolean {
    return this.#inFlightMs < IN_FLIGHT_MS
  }

  acknowledge(bytes: number): void {
    this.#inFlightMs -= this.#msFor(bytes)
  }

  #msFor(bytes: number): number {
    if (this.#rate === null) return 0
    return (1000 * (this.#rate.unit === 'records' ? 1 : bytes)) / this.#rate.perSecond
  }
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => {
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal.addEventListener('abort', end, { once: true })
  })
}
