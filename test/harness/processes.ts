// Starts the programs of tests, and ends those that a test leaves behind. Node.js runs without hooks, and so that it can
// be sent signals on every system.

import type {
  ChildProcessWithoutNullStreams,
  SpawnOptions,
  SpawnOptionsWithoutStdio,
  StdioOptions
} from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { Program } from '../../scripts/program.ts'
import { isWindows } from '../systems.ts'
import { keepLog } from './logs.ts'

export const CLI = fileURLToPath(new URL('../../build/bin/moldau.cjs', import.meta.url))

/** The command that starts Node.js without NODE_OPTIONS. With this variable, editors load a hook into every Node.js
 *  process. The hook would use the thread pool before the broker has set the size of the pool. */
export const UNHOOKED: readonly [string, ...string[]] = isWindows
  ? [process.execPath]
  : ['env', '-u', 'NODE_OPTIONS', process.execPath]

/** Turns messages into the events that Ctrl-C would cause. It removes itself from the options that child processes of
 *  the program inherit. */
const SIGNAL_HOOK = `data:text/javascript,${encodeURIComponent(`process.execArgv.splice(0, 2)
process.on('message', ({ signal }) => signal && (process.emit(signal, signal) || process.exit(1)))
process.channel?.unref()`)}`

const running = new Set<Program>()

export class TestProgram extends Program {
  constructor(command: readonly string[], options: SpawnOptions = {}) {
    super(command, options)
    running.add(this)
    this.child.once('exit', () => running.delete(this)).once('error', () => running.delete(this))
    this.child.stderr?.on('data', chunk => keepLog(`process ${this.pid}`, String(chunk)))
  }
}

/** Runs a program to its end, and returns its standard output. Rejects unless it exits with 0. */
export async function outputOf(command: readonly string[], options: SpawnOptions = {}): Promise<string> {
  const program = new TestProgram(command, options)
  const { code, signal, out } = await program.ended
  if (code === 0) return out
  throw Object.assign(new Error(`${command[0]} has ended with ${signal ?? code}: ${program.output}`), { code, signal })
}

/** Does not wait for the end of their output, which a process that they have started may keep open. */
export async function killPrograms(): Promise<void> {
  const ends = [...running].map(({ child }) => once(child, 'exit'))
  for (const { child } of running) child.kill('SIGKILL')
  await Promise.all(ends)
}

export interface NodeOptions extends SpawnOptionsWithoutStdio {
  /** A program that starts Node.js, for example strace. */
  readonly under?: readonly string[] | undefined
}

/** On Windows, a signal from another process always kills. So there, all signals but SIGKILL are sent as messages. */
export class NodeProgram extends TestProgram {
  declare readonly child: ChildProcessWithoutNullStreams

  constructor(args: readonly string[], { under = [], ...options }: NodeOptions = {}) {
    const hook = isWindows ? ['--import', SIGNAL_HOOK] : []
    const stdio: StdioOptions = isWindows ? ['pipe', 'pipe', 'pipe', 'ipc'] : 'pipe'
    super([...under, ...UNHOOKED, ...hook, ...args], { ...options, stdio })
    if (!isWindows) return
    const { child } = this
    const kill = child.kill.bind(child)
    child.kill = (signal = 'SIGTERM') => (signal === 'SIGKILL' ? kill(signal) : child.send({ signal }, () => {}))
  }
}

/** Starts the built command. Of the environment of the test, it gets only PATH. */
export function startMoldau(args: readonly string[], options: NodeOptions = {}): NodeProgram {
  return new NodeProgram([CLI, ...args], { ...options, env: { PATH: process.env.PATH ?? '', ...options.env } })
}

/** The options of Node.js with which a broker's disk counts as slow. */
export const LATE_SYNCS = ['--import', new URL('../process/late-syncs.ts', import.meta.url).href]
