// Waits for a condition in real time. Tests with a simulated clock advance that clock instead.
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import { inspect } from 'node:util'

/** A limit only names a wait that hangs. It is far above what a busy machine needs, so it decides no test. */
export const LIMIT_MS = 120_000
/** Most conditions within one process hold after a few turns of the event loop. */
const TRIES_WITHOUT_PAUSE = 10
const STEPS_WITHOUT_PAUSE = 20_000
const LONGEST_PAUSE_MS = 50

export interface WaitOptions {
  readonly what?: string
  /** For the suites with real clients, in which some limits are promises to users. */
  readonly limitMs?: number
  /** The shortest pause, for a question that is expensive. */
  readonly pauseMs?: number
  readonly triesWithoutPause?: number
}

/** Repeats `ask` until `holds` accepts its result. Each pause is a tenth of the time that has passed. */
export async function eventually<T>(
  ask: () => T | Promise<T>,
  holds: (result: T) => boolean,
  { what = String(holds), limitMs = LIMIT_MS, pauseMs = 0, triesWithoutPause = TRIES_WITHOUT_PAUSE }: WaitOptions = {}
): Promise<T> {
  const beganMs = performance.now()
  for (let tries = 1; ; tries++) {
    const result = await ask()
    if (holds(result)) return result
    const waitedMs = performance.now() - beganMs
    if (waitedMs > limitMs) throw new Error(`waited ${limitMs} ms for ${what}; the result is still ${inspect(result)}`)
    if (tries <= triesWithoutPause && pauseMs === 0) await nextTurn()
    else await pause(Math.max(pauseMs, Math.min(waitedMs / 10, LONGEST_PAUSE_MS)))
  }
}

type Truthy<T> = Exclude<T, false | 0 | '' | null | undefined>

/** Repeats `ask` until its result is truthy, and returns that result. */
export async function until<T>(ask: () => T | Promise<T>, what = String(ask)): Promise<Truthy<T>> {
  return (await eventually(ask, Boolean, { what })) as Truthy<T>
}

/** Like `until`, if each call of `step` brings the result closer, for example by advancing a simulated clock. */
export async function stepUntil(step: () => unknown, what: string): Promise<void> {
  await eventually(step, Boolean, { what, triesWithoutPause: STEPS_WITHOUT_PAUSE })
}
