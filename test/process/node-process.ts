// Starts Node.js for a test: without hooks, and so that it can be sent signals on every system.
import { type ChildProcessWithoutNullStreams, type SpawnOptionsWithoutStdio, spawn } from 'node:child_process'
import { isWindows } from '../systems.ts'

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

export interface NodeOptions extends SpawnOptionsWithoutStdio {
  /** A program that starts Node.js, for example strace. */
  readonly under?: readonly string[] | undefined
}

/** On Windows, a signal from another process always kills. So there, `kill` sends all signals but SIGKILL as
 *  messages. */
export function spawnNode(args: readonly string[], options: NodeOptions = {}): ChildProcessWithoutNullStreams {
  const [command, ...words] = [...(options.under ?? []), ...UNHOOKED] as [string, ...string[]]
  if (!isWindows) return spawn(command, [...words, ...args], options)
  const child = spawn(command, [...words, '--import', SIGNAL_HOOK, ...args], {
    ...options,
    stdio: ['pipe', 'pipe', 'pipe', 'ipc']
  })
  const kill = child.kill.bind(child)
  child.kill = (signal = 'SIGTERM') => (signal === 'SIGKILL' ? kill(signal) : child.send({ signal }, () => {}))
  return child as ChildProcessWithoutNullStreams
}
