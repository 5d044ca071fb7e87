// Caches a value that is expensive to compute and that several pages show. A stale value is recomputed on the next
// request. The longer the computation takes, the longer the value is cached, so that open pages use only a small share
// of the broker's time.

/** A value is cached for at least the duration of its computation multiplied by this factor. */
const REST_FACTOR = 20

export class Cached<T> {
  readonly #compute: () => Promise<T>
  readonly #keepMs: number
  #value: Promise<T> | null = null
  #untilMs = 0

  constructor(keepMs: number, compute: () => Promise<T>) {
    this.#compute = compute
    this.#keepMs = keepMs
  }

  get(): Promise<T> {
    if (this.#value !== null && performance.now() < this.#untilMs) return this.#value
    const beganMs = performance.now()
    this.#untilMs = Number.POSITIVE_INFINITY
    const computing = this.#compute()
    this.#value = computing
    const keep = (): void => {
      const endedMs = performance.now()
      this.#untilMs = endedMs + Math.max(this.#keepMs, REST_FACTOR * (endedMs - beganMs))
    }
    computing.then(keep, () => this.forget())
    return computing
  }

  /** Invalidates the cached value. Called after a change that the page must show at once. */
  forget(): void {
    this.#untilMs = 0
  }
}
