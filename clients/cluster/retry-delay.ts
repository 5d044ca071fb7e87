// How long a job or a record waits for its next attempt after its handler has failed.

export interface Backoff {
  /** The delay before the second attempt. The default is 1 second; 0 retries at once. */
  readonly firstMs?: number | undefined
  /** Each further delay is this many times longer. The default is 6. */
  readonly factor?: number | undefined
  /** The longest delay. The default is 15 minutes, or `firstMs` if that is longer. */
  readonly maxMs?: number | undefined
}

export interface Delay {
  readonly ms: number
  /** True if the application has not chosen the delay. A backoff in the group's settings then replaces it. */
  readonly isDefault: boolean
}

/** Spreads the retries of jobs that have failed together. */
const JITTER = 0.2

/** With the defaults, five attempts span more than four minutes. `random` is between 0 and 1. */
export function retryDelay(backoff: Backoff | undefined, deliveryCount: number, random: number): Delay {
  const { firstMs = 1000, factor = 6, maxMs = Math.max(firstMs, 900_000) } = backoff ?? {}
  // The power can be infinite, and 0 times infinity is not a number.
  const ms = firstMs === 0 ? 0 : firstMs * factor ** (deliveryCount - 1) * (1 + JITTER * random)
  return { ms: Math.ceil(Math.min(maxMs, ms)), isDefault: backoff === undefined }
}
