// Loads a fresh copy of a CommonJS package whose timers, date and random numbers are those of a simulated machine. So a
// real client runs in the simulator, and a seed still determines every event. The globals of this process stay as they
// are: each module gets parameters with their names.
import { readFileSync } from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { compileFunction } from 'node:vm'
import type { Room } from './courier.ts'

export interface Machine extends Pick<Room, 'clock' | 'random'> {
  /** Replacements for modules of Node.js, by their names without `node:`. */
  readonly builtIns?: Readonly<Record<string, unknown>>
  /** Holds the timers that have neither fired nor been cancelled. */
  readonly timers?: Set<Timer>
}

/** What `setTimeout` returns. */
export class Timer {
  keepsAlive = true
  readonly callback: () => void
  readonly #machine: Machine
  readonly #ms: number
  #running: { cancel(): void }

  constructor(machine: Machine, ms: number, callback: () => void) {
    this.#machine = machine
    this.#ms = ms
    this.callback = callback
    this.#running = this.#start()
  }

  #start(): { cancel(): void } {
    const { clock, timers } = this.#machine
    timers?.add(this)
    // Node.js replaces a delay that is no number, or too long, by one millisecond.
    return clock.after(this.#ms < 2 ** 31 ? this.#ms : 1, () => {
      timers?.delete(this)
      this.callback()
    })
  }

  cancel(): void {
    this.#machine.timers?.delete(this)
    this.#running.cancel()
  }

  refresh(): this {
    this.cancel()
    this.#running = this.#start()
    return this
  }

  ref(): this {
    this.keepsAlive = true
    return this
  }

  unref(): this {
    this.keepsAlive = false
    return this
  }
}

/** kafkajs looks for timed-out requests every 100 ms on each connection, which would be most events of a run. */
const TIMEOUT_CHECK = { askedMs: 100, usedMs: 2000 }
const RANDOM_STEPS = 2 ** 32
const compiled = new Map<string, ReturnType<typeof compileFunction>>()
const resolved = new Map<string, string>()
const realRequire = createRequire(import.meta.url)

export function simulatedRequire(name: string, machine: Machine): unknown {
  const builtIn = (specifier: string): unknown =>
    specifier === 'node:timers'
      ? globals
      : (machine.builtIns?.[specifier.replace('node:', '')] ?? realRequire(specifier))
  const globals = globalsOf(machine, builtIn)
  const parameters = ['module', 'exports', 'require', '__filename', ...Object.keys(globals)]
  const modules = new Map<string, { exports: unknown }>()
  const requireFrom = (parent: string) => (specifier: string) => {
    if (isBuiltin(specifier)) return builtIn(specifier)
    const file = resolve(parent, specifier)
    if (file.endsWith('.json')) return realRequire(file)
    const known = modules.get(file)
    if (known !== undefined) return known.exports
    const loading = { exports: {} }
    modules.set(file, loading)
    const body = compiled.get(file) ?? compileFunction(readFileSync(file, 'utf8'), parameters, { filename: file })
    compiled.set(file, body)
    body(loading, loading.exports, requireFrom(file), file, ...Object.values(globals))
    return loading.exports
  }
  return requireFrom(import.meta.url)(name)
}

/** kafkajs requires an encoder and a decoder for each request, and resolving a name asks the file system. */
function resolve(parent: string, specifier: string): string {
  const key = `${parent} ${specifier}`
  const file = resolved.get(key) ?? createRequire(parent).resolve(specifier)
  resolved.set(key, file)
  return file
}

function globalsOf(machine: Machine, getBuiltinModule: (name: string) => unknown): Record<string, unknown> {
  const { clock, random } = machine
  const cancel = (timer?: Timer | null): void => timer?.cancel()
  const hrtime = ([seconds, nanos]: [number, number] = [0, 0]): [number, number] => {
    const passed = Math.round(clock.monotonicMs() * 1e6) - seconds * 1e9 - nanos
    return [Math.floor(passed / 1e9), passed % 1e9]
  }
  return {
    // An idle connection of kafkajs sets a timer with a negative delay, which does nothing but set the next one.
    setTimeout: (run: (...values: unknown[]) => void, ms = 0, ...values: unknown[]) =>
      ms < 0 ? null : new Timer(machine, ms, () => run(...values)),
    setInterval: (run: () => void, ms: number): Timer => {
      const timer = new Timer(machine, ms === TIMEOUT_CHECK.askedMs ? TIMEOUT_CHECK.usedMs : ms, () => {
        timer.refresh()
        run()
      })
      return timer
    },
    setImmediate: (run: () => void) => new Timer(machine, 0, run),
    clearImmediate: cancel,
    clearTimeout: cancel,
    clearInterval: cancel,
    Date: Object.assign(class extends Date {}, { now: () => clock.nowMs() }),
    performance: { now: () => clock.monotonicMs() },
    Math: Object.create(Math, { random: { value: () => random.below(RANDOM_STEPS) / RANDOM_STEPS } }),
    // The partitioner begins at a random partition for records without a key.
    global: {
      crypto: { randomBytes: (length: number) => Buffer.from(Array.from({ length }, () => random.below(256))) }
    },
    // NODE_ENV=test would change how kafkajs retries.
    process: {
      env: {},
      arch: process.arch,
      platform: process.platform,
      versions: process.versions,
      nextTick: process.nextTick,
      hrtime,
      getBuiltinModule
    }
  }
}
