// The log of an outage, during which each request is tried several times a second.
import type { Logger } from 'kafkajs'
import type { Failure } from './errors.ts'

/** An error that repeats within this time is logged at the debug level. */
const QUIET_MS = 60_000
/** These take over a second. Fewer are routine, as while a broker creates a topic or completes a transaction. */
const LASTING_FAILURES = 10

/** Warns of a failure that lasts. `logger` must omit repeats. */
export function logRetry(logger: Logger, failures: number, error: Failure, details?: object, what = 'A request'): void {
  if (failures < LASTING_FAILURES) return
  logger.warn(`${what} keeps failing: ${error.message}`, { ...details, type: error.type, failures })
}

/** Logs a warning or error at the debug level if it was logged for the same broker and topic in the last minute. */
export function withoutRepeats(logger: Logger, loggedMs = new Map<string, number>()): Logger {
  const logAt =
    (level: 'warn' | 'error') =>
    (message: string, extra?: { broker?: string; topic?: string; error?: string }): void => {
      const nowMs = performance.now()
      for (const [key, ms] of loggedMs) {
        if (nowMs < ms + QUIET_MS) break
        loggedMs.delete(key)
      }
      const key = `${message} ${extra?.broker} ${extra?.topic} ${extra?.error}`
      const isRepeat = loggedMs.has(key)
      if (!isRepeat) loggedMs.set(key, nowMs)
      logger[isRepeat ? 'debug' : level](message, extra)
    }
  return {
    ...logger,
    warn: logAt('warn'),
    error: logAt('error'),
    namespace: (name, level) => withoutRepeats(logger.namespace(name, level), loggedMs)
  }
}
