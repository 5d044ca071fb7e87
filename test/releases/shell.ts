// Runs the built `moldau` command as a script would. The developer's own variables and profiles have no effect on it.
import type { Ended } from '../../scripts/program.ts'
import { startMoldau } from '../harness/processes.ts'

type Variables = Readonly<Record<string, string>>

export class Shell {
  readonly directory: string
  readonly #env: Variables

  constructor(directory: string, env: Variables = {}) {
    this.directory = directory
    this.#env = env
  }

  /** In `line`, an argument that contains spaces is written in single quotes. */
  run(line: string, input = ''): Promise<Ended> {
    const args = [...line.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word)
    const { child, ended } = startMoldau(args, { cwd: this.directory, env: this.#env })
    child.stdin.end(input)
    return ended
  }

  async exitCode(line: string, input?: string): Promise<number | null> {
    return (await this.run(line, input)).code
  }

  /** Returns the standard output. Rejects unless the command exits with 0. */
  async ok(line: string, input?: string): Promise<string> {
    const { code, out, err } = await this.run(line, input)
    if (code !== 0) throw new Error(`moldau ${line} exited with ${code}: ${err || out}`)
    return out
  }

  async json<T>(line: string): Promise<T> {
    return JSON.parse(await this.ok(`${line} -o json`))
  }
}

/** The variables that make `directory` the user's configuration directory on every system. */
export const configurationIn = (directory: string): Variables => ({ XDG_CONFIG_HOME: directory, APPDATA: directory })

export const linesOf = (text: string): string[] => text.split('\n').slice(0, -1)

export function jsonLines<T>(text: string): T[] {
  const lines = text.split('\n').filter(line => line !== '')
  return lines.map(line => JSON.parse(line))
}
