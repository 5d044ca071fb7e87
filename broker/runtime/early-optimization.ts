// Makes Node 20 optimize the broker's functions sooner once the broker is busy. V8 waits until a function has run about
// 200 KB of bytecode. A request passes through hundreds of short functions, so at a thousand requests a second most of
// them would stay slow for minutes. Later versions of Node have a quicker compiler for such functions.
import type { Clock, Timer } from './clock.ts'

/** V8's default is 67,584 bytes of bytecode between two looks at a function. */
const INTERRUPT_BUDGET = 4000
const SAMPLE_MS = 500
/** With fewer requests, the compiler's memory is worth more than the time that it saves. */
const BUSY_REQUESTS = 150

/** Calls `onBusy` once, when the total `requests` has grown quickly. */
export function whenBusy(clock: Clock, requests: () => number, onBusy: () => void): Timer {
  let before = requests()
  const sample = (): void => {
    const now = requests()
    if (now - before >= BUSY_REQUESTS) onBusy()
    else timer = clock.after(SAMPLE_MS, sample)
    before = now
  }
  let timer = clock.after(SAMPLE_MS, sample)
  return { cancel: () => timer.cancel() }
}

/** This affects the whole process, so a broker that is embedded in another program must not call it. A value on Node's
 *  command line takes precedence. A start does not call it, because V8 then rejects its caches of compiled code. */
export function optimizeEarly(): void {
  if (!process.versions.v8.startsWith('11.3.')) return
  if (process.execArgv.some(each => /^--interrupt[-_]budget=/.test(each))) return
  process.getBuiltinModule('node:v8').setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`)
}
