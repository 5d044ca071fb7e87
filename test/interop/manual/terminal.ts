// Runs command lines as a reader of the manual would: in bash, in one directory, with `moldau` on the path.
// Without --norc, bash reads the user's .bashrc when its input is a socket, as the pipes of Node.js are.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { end, launch, type Outcome, run, which } from '../../../scripts/kafka/process.ts'
import { until } from '../frame/suite.ts'
import { CLONE } from './blocks.ts'

export const LIMIT_MS = 120_000

export class Terminal {
  readonly directory: string
  readonly #env: Record<string, string>
  readonly #running = new Map<string, { child: ChildProcess; output: string }>()
  #started = 0

  constructor(directory: string) {
    this.directory = directory
    const bin = join(directory, 'node_modules/.bin')
    mkdirSync(bin, { recursive: true })
    symlinkSync(CLONE, join(directory, 'node_modules/moldau'))
    symlinkSync(join(CLONE, 'node_modules/kafkajs'), join(directory, 'node_modules/kafkajs'))
    const program = (name: string, command: string): void =>
      writeFileSync(join(bin, name), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
    program('moldau', `'${process.execPath}' '${CLONE}build/bin/moldau.cjs'`)
    program('npx', 'env')
    // An HTTP error must fail the command.
    program('curl', `'${which('curl')}' --fail-with-body --noproxy '*'`)
    this.#env = {
      PATH: `${bin}:${process.env.PATH}`,
      MOLDAU_PROFILES_DIR: join(directory, 'profiles'),
      MOLDAU_BOOTSTRAP: ''
    }
  }

  write(name: string, lines: readonly string[]): void {
    mkdirSync(dirname(join(this.directory, name)), { recursive: true })
    writeFileSync(join(this.directory, name), `${lines.join('\n')}\n`)
  }

  /** Stands in for `npm install`, with entries of the node_modules in `folder`. */
  link(folder: string, ...names: string[]): void {
    for (const name of names)
      symlinkSync(join(folder, 'node_modules', name), join(this.directory, 'node_modules', name))
  }

  attempt(line: string, input = ''): Promise<Outcome> {
    const options = { cwd: this.directory, env: this.#env, limitMs: LIMIT_MS, input }
    return run('bash', ['--norc', '-o', 'pipefail', '-ec', line], options)
  }

  /** Returns both streams of output. Rejects unless the exit code is 0. */
  async run(line: string, input = ''): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(line, input)
    assert.equal(code, 0, `${line}\nexit code ${code}\n${stdout}${stderr}`)
    return stdout + stderr
  }

  /** Repeats a command until it succeeds. */
  async waitFor(line: string): Promise<void> {
    await until(line, LIMIT_MS, async () => ((await this.attempt(line)).code === 0 ? true : undefined))
  }

  /** Starts a program that runs until it is stopped. */
  start(name: string, line: string): void {
    const output = join(this.directory, `output-${this.#started++}`)
    const child = launch('bash', ['--norc', '-c', `exec env ${line}`], { cwd: this.directory, env: this.#env, output })
    this.#running.set(name, { child, output })
  }

  /** Types a line into a running program. */
  type(name: string, line: string): void {
    this.#running.get(name)!.child.stdin!.write(`${line}\n`)
  }

  /** Resolves with the output of a program when that matches. Rejects if the program ends before. */
  async prints(name: string, wanted: RegExp): Promise<string> {
    const { child, output } = this.#running.get(name)!
    return await until(`${name} prints ${wanted}`, LIMIT_MS, () => {
      const hasEnded = child.exitCode !== null || child.signalCode !== null
      const text = readFileSync(output, 'utf8')
      if (wanted.test(text)) return text
      assert.ok(!hasEnded, `${name} has ended:\n${text}`)
      return undefined
    })
  }

  /** Like Ctrl-C. Returns all output of the program, or nothing if none has this name. */
  async stop(name: string, signal: NodeJS.Signals = 'SIGINT'): Promise<string> {
    const found = this.#running.get(name)
    if (found === undefined) return ''
    this.#running.delete(name)
    const { child, output } = found
    if (child.exitCode === null && child.signalCode === null) {
      end(child, signal)
      await once(child, 'exit')
    }
    return readFileSync(output, 'utf8')
  }
}

/** Removes the log of stock kafkajs, and the warning that it causes on recent versions of Node.js. */
export function withoutClientLog(output: string): string {
  return output.replace(
    /^\{"level":.*"logger":"kafkajs".*\n|^\(node:\d+\) TimeoutNegativeWarning.*\n.*\n\(Use .*\n/gm,
    ''
  )
}
