// How long a job waits for its next delivery after a failed attempt.
import type { Backoff } from './options.ts'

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
