// Logs why a transactional producer is refused, because the client shows only an error code. The number of lines is
// limited, because clients try again many times.
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

const WINDOW_MS = 60_000
/** The maximum number of lines in one time window. Each transactional id causes at most one line. */
const LINES_MAX = 10

export class TransactionRefusals {
  readonly #logger: Logger
  readonly #clock: Clock
  #since = Number.NEGATIVE_INFINITY
  #logged = new Set<string>()
  #omitted = 0

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger
    this.#clock = clock
  }

  tell(transactionalId: string, reason: string): void {
    const now = this.#clock.monotonicMs()
    if (now - this.#since >= WINDOW_MS) {
      this.#since = now
      this.#logged = new Set()
    }
    if (this.#logged.has(transactionalId) || this.#logged.size >= LINES_MAX) {
      this.#omitted++
      return
    }
    this.#logged.add(transactionalId)
    const omitted = this.#omitted > 0 ? { linesOmitted: this.#omitted } : {}
    this.#omitted = 0
    this.#logger.warn({ reason, transactionalId, ...omitted }, 'transaction-refused')
  }
}
