// Waits for results that a broker produces in the background. An attempt that throws is repeated.
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { eventually } from '../harness/waiting.ts'

/** Many attempts start a process. */
const PAUSE_MS = 300

/** Repeats `action` until it succeeds with a result that `holds` accepts, and returns that result. */
export async function retry<T>(action: () => T | Promise<T>, holds = (_result: T) => true): Promise<T> {
  const attempt = async (): Promise<{ result: T } | { error: unknown }> => {
    try {
      return { result: await action() }
    } catch (error) {
      return { error }
    }
  }
  const options = { what: String(action), pauseMs: PAUSE_MS }
  const last = await eventually(attempt, each => 'result' in each && holds(each.result), options)
  return (last as { result: T }).result
}

export async function eventuallyEquals(t: Test, action: () => unknown, expected: unknown): Promise<void> {
  t.strictSame(await retry(action, result => isDeepStrictEqual(result, expected)), expected)
}

export async function eventuallyMatches(t: Test, action: () => Promise<string>, pattern: RegExp): Promise<void> {
  t.match(await retry(action, text => pattern.test(text)), pattern)
}
