// The text of a handler's error, for warnings, dead letters and the coordinator.
import { inspect, types } from 'node:util'

const CAUSES_MAX = 3

/** A test runner such as jest has an Error class of its own. */
const isError = (value: unknown): value is Error => value instanceof Error || types.isNativeError(value)

/** With the causes, because a message such as "fetch failed" says little. */
export function errorText(error: unknown): string {
  if (!isError(error)) return typeof error === 'string' ? error : inspect(error)
  let text = `${error.message}`
  for (let { cause } = error, count = 0; isError(cause) && count < CAUSES_MAX; cause = cause.cause, count++) {
    // The AggregateError of a failed connection has only a code.
    const detail = `${cause.message || ((cause as { code?: unknown }).code ?? '')}`
    if (!text.includes(detail)) text += `: ${detail}`
  }
  return text
}
