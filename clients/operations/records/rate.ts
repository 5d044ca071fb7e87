// A limit for copying: a number of records or bytes per second.
import { plainBytes } from '../../../broker/config/units.ts'
import { MoldauError } from '../../../protocol/failure.ts'

export interface Rate {
  /** Infinity for no limit. */
  readonly perSecond: number
  readonly unit: 'records' | 'bytes'
}

const NO_LIMIT = /^(none|off|unlimited|-1)$/i
const RATE = /^(?<amount>\d+(?:\.\d+)?) ?(?<prefix>[kmgt]i?)?(?<byte>b)?(?:\/s)?$/i
/** A wait is skipped if it is shorter than this. The skipped time is added to the wait of a later record. */
const SHORTEST_WAIT_MS = 5
/** The most lost time that is made up. It covers late timers and the wait for the next fetch. */
const MADE_UP_MS = 100
/** The records of this much time may be unacknowledged. They arrive at once when a broker returns from a hang. */
const IN_FLIGHT_MS = 500

/** Parses 1000/s, 5MB/s, none or off. A number without B counts `plainUnit`. Throws ERR_USAGE for everything else. */
export function parseRate(text: string, plainUnit: Rate['unit'] = 'records'): Rate {
  if (NO_LIMIT.test(text)) return { perSecond: Number.POSITIVE_INFINITY, unit: plainUnit }
  const { amount = '0', prefix = '', byte } = RATE.exec(text)?.groups ?? {}
  const unit = byte === undefined ? plainUnit : 'bytes'
  const perSecond = Number(plainBytes(amount + prefix))
  // 5k could mean records or bytes.
  const isAmbiguous = unit === 'records' && prefix !== ''
  if (perSecond > 0 && perSecond <= Number.MAX_SAFE_INTEGER && !isAmbiguous) return { perSecond, unit }
  const examples = plainUnit === 'records' ? '1000/s, 5MB/s' : '50MB'
  throw new MoldauError('ERR_USAGE', `'${text}' is not a rate; write ${examples} or none`)
}

/** Whole bytes per second, or Infinity. */
export const parseByteRate = (text: string): number => Math.ceil(parseRate(text, 'bytes').perSecond)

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
