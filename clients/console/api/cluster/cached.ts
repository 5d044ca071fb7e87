// Caches a value that is expensive to compute and that several pages show. A stale value is recomputed on the next
// request. The longer the computation takes, the longer the value is cached, so that open pages use only a small share
// of the broker's time.

/** A value is cached for at least the duration of its computation multiplied by this factor. */
const REST_FACTOR = 20

export class Cached<T> {
  readonly #compute: () => Promise<T>
  readonly #keepMs: number
  readonly #restFactor: number
  #value: Promise<T> | null = null
  #untilMs = 0
  #last: { readonly value: T; readonly atMs: number } | null = null

  constructor(keepMs: number, compute: () => Promise<T>, restFactor = REST_FACTOR) {
    this.#restFactor = restFactor
    this.#compute = compute
    this.#keepMs = keepMs
  }

  /** The latest value that was computed, however old it is. */
  get last(): { readonly value: T; readonly atMs: number } | null {
    return this.#last
  }

  get(): Promise<T> {
    if (this.#value !== null && performance.now() < this.#untilMs) return this.#value
    const beganMs = performance.now()
    this.#untilMs = Number.POSITIVE_INFINITY
    const computing = this.#compute()
    this.#value = computing
    const keep = (value: T): void => {
      this.#last = { value, atMs: Date.now() }
      if (this.#value !== computing) return
      const endedMs = performance.now()
      this.#untilMs = endedMs + Math.max(this.#keepMs, this.#restFactor * (endedMs - beganMs))
    }
    computing.then(keep, () => this.#value === computing && this.forget())
    return computing
  }

  /** Invalidates the cached value. Called after a change that the page must show at once. */
  forget(): void {
    this.#value = null
  }
}
