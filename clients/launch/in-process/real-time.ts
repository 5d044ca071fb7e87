// The timers and clocks of Node.js, even while a test has replaced the globals by fake ones. A broker in the test's
// process has to go on working while the time of the test stands still.
import { performance } from 'node:perf_hooks'
import { runInThisContext } from 'node:vm'

const TIMERS = [
  'setTimeout',
  'clearTimeout',
  'setInterval',
  'clearInterval',
  'setImmediate',
  'clearImmediate',
  'queueMicrotask'
] as const

export const TIME_NAMES = [...TIMERS, 'Date', 'performance', 'process'] as const

export type RealTime = Pick<typeof globalThis, (typeof TIME_NAMES)[number]>

/** jest runs tests in a vm context, and fakes only the globals of that context, including its copy of `process`. */
export const mainGlobals: typeof globalThis = runInThisContext('globalThis')

export function realTime(): RealTime {
  const timers = Object.fromEntries(TIMERS.map(name => [name, original(mainGlobals, name)]))
  // Dates are those of the test's context, so that they pass its `instanceof Date`.
  let date = original(globalThis, 'Date')
  // Without fake timers, vitest's setSystemTime installs a subclass.
  while (Object.getPrototypeOf(date).UTC !== undefined) date = Object.getPrototypeOf(date)
  return {
    ...(timers as Pick<RealTime, (typeof TIMERS)[number]>),
    Date: date,
    performance,
    process: mainGlobals.process
  }
}

/** jest, vitest and sinon all use @sinonjs/fake-timers, where each fake has the clock, and the clock has the originals. */
function original<Name extends keyof RealTime>(globals: RealTime, name: Name): RealTime[Name] {
  const { clock } = globals[name] as { clock?: Record<string, RealTime[Name]> }
  return clock?.[`_${name}`] ?? globals[name]
}
