// Runs other programs with a time limit, and ends them by their process ids. Each program leads a process group, so
// that the processes that it has started end with it.
import { type ChildProcess, spawn } from 'node:child_process'
import { accessSync, closeSync, constants, openSync } from 'node:fs'
import { delimiter, join } from 'node:path'

export interface Outcome {
  code: number | null
  stdout: string
  stderr: string
  /** True if the time limit ended the program. */
  timedOut: boolean
}

export interface RunOptions {
  input?: string | Buffer | undefined
  env?: Record<string, string> | undefined
  cwd?: string | undefined
  limitMs?: number
  /** Called with each complete line of stdout. */
  onLine?: (line: string) => void
  /** Ends the program as soon as it prints a line that matches. */
  lastLine?: RegExp
}

export interface LaunchOptions extends RunOptions {
  output?: string
  /** Starts no process group and session. Linux can divide the CPU among sessions, which would change a measurement. */
  sharesSession?: boolean
}

const living = new Set<ChildProcess>()

/** Ends a child and all processes that it started. */
export function end(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): void {
  if (child.pid === undefined || !living.has(child)) return
  try {
    process.kill(-child.pid, signal)
  } catch {
    child.kill(signal) // The process group has ended or was never created.
  }
}

export function endAll(): void {
  for (const child of living) end(child)
}

/** Starts a program that keeps running. Its output goes to the file `output`, or to a pipe if there is no such file. */
export function launch(command: string, args: string[], options: LaunchOptions = {}): ChildProcess {
  const output = options.output === undefined ? 'pipe' : openSync(options.output, 'a')
  const child = spawn(command, args, {
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
    detached: !options.sharesSession,
    stdio: ['pipe', output, output]
  })
  if (output !== 'pipe') closeSync(output)
  living.add(child)
  child.once('exit', () => living.delete(child))
  child.once('error', () => living.delete(child))
  return child
}

/** Calls `onLine` with each complete line that the child prints to stdout. */
export function onLines(child: ChildProcess, onLine: (line: string) => void): void {
  let rest = ''
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) onLine(line)
  })
}

/** Runs a program until it ends. If it reaches the time limit, this is not an error, but part of the result. Rejects if the
 *  program cannot be started. */
export function run(command: string, args: string[], options: RunOptions = {}): Promise<Outcome> {
  const child = launch(command, args, options)
  const outcome: Outcome = { code: null, stdout: '', stderr: '', timedOut: false }
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    outcome.stdout += text
  })
  if (options.onLine !== undefined) onLines(child, options.onLine)
  const { lastLine } = options
  if (lastLine !== undefined) onLines(child, line => lastLine.test(line) && end(child))
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    outcome.stderr += text
  })
  child.stdin?.on('error', () => {}) // A program may end without reading its input, so EPIPE is expected.
  child.stdin?.end(options.input ?? '')
  const limit = setTimeout(() => {
    outcome.timedOut = true
    end(child)
  }, options.limitMs ?? 60_000)
  return new Promise((resolve, reject) => {
    child.once('error', cause => {
      clearTimeout(limit)
      reject(cause)
    })
    child.once('close', code => {
      clearTimeout(limit)
      outcome.code = code
      resolve(outcome)
    })
  })
}

/** Returns the path of a program on PATH, or undefined. */
export function which(program: string): string | undefined {
  const folders = program.includes('/') ? [''] : (process.env.PATH ?? '').split(delimiter)
  for (const folder of folders) {
    const path = folder === '' ? program : join(folder, program)
    try {
      accessSync(path, constants.X_OK)
      return path
    } catch {
      // Not in this folder: continue with the next.
    }
  }
  return undefined
}
