// A Java program that reads a file of properties and runs until it is ended. It can be started again.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { delimiter } from 'node:path'
import { end, launch } from '../../../scripts/kafka/process.ts'
import { SHORT_LIVED_JVM } from '../../../scripts/kafka/tools.ts'
import { until } from './suite.ts'

export type Properties = Readonly<Record<string, string | number | boolean>>

const LIMIT_MS = 120_000
const ONLY_WARNINGS = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', '-Dlog4j2.level=WARN']

export function writeProperties(file: string, properties: Properties): string {
  const lines = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(file, lines.join(''))
  return file
}

export class JavaServer {
  readonly #words: string[]
  readonly #output: string
  #child: ChildProcess | undefined
  #ended: Promise<unknown> = Promise.resolve()

  /** The output goes to a file beside `file`. */
  constructor(classPath: readonly string[], mainClass: string, file: string) {
    this.#words = [...SHORT_LIVED_JVM.split(' '), ...ONLY_WARNINGS, '-cp', classPath.join(delimiter), mainClass, file]
    this.#output = `${file}.out`
  }

  start(): void {
    this.#child = launch('java', this.#words, { output: this.#output })
    this.#ended = once(this.#child, 'exit')
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (this.#child !== undefined) end(this.#child, signal)
    await this.#ended
  }

  /** Waits for something that the program does. A failure shows the end of the program's output. */
  async until<T>(what: string, ask: () => Promise<T | undefined> | T | undefined): Promise<T> {
    try {
      return await until(what, LIMIT_MS, () => {
        if (this.#child?.exitCode !== null) throw new Error(`${what}: the program has ended`)
        return ask()
      })
    } catch (cause) {
      throw new Error(`${(cause as Error).message}\n${readFileSync(this.#output, 'utf8').slice(-3000)}`, { cause })
    }
  }
}
