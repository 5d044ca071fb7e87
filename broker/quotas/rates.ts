// The two ways to measure usage against a quota: a rate over recent samples (KIP-13), and a token bucket (KIP-599). The
// time and the limit are parameters, so a changed quota applies to the usage that was already measured.

/** Usage is remembered for `samples` periods of `sampleMs` each. */
export interface Window {
  readonly samples: number
  readonly sampleMs: number
}

interface Sample {
  readonly startMs: number
  lastMs: number
  amount: number
}

/** The largest value of the field throttle_time_ms. */
const THROTTLE_MS_MAX = 2 ** 31 - 1

/** The time that it takes to work off `excess` at the rate `perSecond`. */
function throttleMsOf(excess: number, perSecond: number): number {
  return excess > 0 ? Math.min(THROTTLE_MS_MAX, Math.round((excess / perSecond) * 1000)) : 0
}

/** Measures a rate by the rules of Kafka's Rate.java and SampledStat.java. */
export class SampledRate {
  readonly #window: Window
  /** Oldest first. */
  readonly #samples: Sample[] = []

  constructor(window: Window) {
    this.#window = window
  }

  add(amount: number, nowMs: number): void {
    const newest = this.#samples.at(-1)
    if (newest !== undefined && nowMs - newest.startMs < this.#window.sampleMs) {
      newest.amount += amount
      newest.lastMs = nowMs
      return
    }
    this.#expire(nowMs)
    this.#samples.push({ startMs: nowMs, lastMs: nowMs, amount })
  }

  /** The amount that can be added now without exceeding the limit. Negative if the limit is exceeded. */
  remaining(perSecond: number, nowMs: number): number {
    this.#expire(nowMs)
    let used = 0
    for (const { amount } of this.#samples) used += amount
    return (perSecond * this.#spanMs(nowMs)) / 1000 - used
  }

  /** How long the client has to pause, if `planned` is added to its measured usage. */
  throttleMs(perSecond: number, nowMs: number, planned = 0): number {
    return throttleMsOf(planned - this.remaining(perSecond, nowMs), perSecond)
  }

  /** The time over which the rate is averaged. Missing samples count as periods without use. Otherwise the first
   *  request of a client would have an infinite rate. */
  #spanMs(nowMs: number): number {
    const { samples, sampleMs } = this.#window
    const elapsedMs = nowMs - (this.#samples[0]?.startMs ?? nowMs)
    const missing = Math.max(0, samples - 1 - Math.floor(elapsedMs / sampleMs))
    return Math.max(1, elapsedMs + missing * sampleMs)
  }

  #expire(nowMs: number): void {
    const { samples, sampleMs } = this.#window
    while (nowMs - (this.#samples[0]?.lastMs ?? nowMs) >= samples * sampleMs) this.#samples.shift()
  }
}

/** A bucket that is full at first and holds the tokens of one window. The number of tokens may become negative, so an
 *  operation that is larger than the bucket is possible too. */
export class TokenBucket {
  readonly #windowMs: number
  #tokens = Number.POSITIVE_INFINITY
  #refilledMs = Number.NEGATIVE_INFINITY

  constructor({ samples, sampleMs }: Window) {
    this.#windowMs = samples * sampleMs
  }

  take(tokens: number, perSecond: number, nowMs: number): void {
    this.#refill(perSecond, nowMs)
    this.#tokens -= tokens
  }

  /** The time until the number of tokens is no longer negative. */
  throttleMs(perSecond: number, nowMs: number): number {
    this.#refill(perSecond, nowMs)
    return throttleMsOf(-this.#tokens, perSecond)
  }

  #refill(perSecond: number, nowMs: number): void {
    const gained = perSecond * ((nowMs - this.#refilledMs) / 1000)
    this.#tokens = Math.min((perSecond * this.#windowMs) / 1000, this.#tokens + gained)
    this.#refilledMs = nowMs
  }
}
