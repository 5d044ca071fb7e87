// A Java program that reads a file of properties and runs until it is ended. It can be started again.
import { writeFileSync } from 'node:fs'
import { delimiter } from 'node:path'
import { ServerProcess } from '../../../scripts/harness/server-process.ts'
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
  #process: ServerProcess | undefined

  /** The output goes to a file beside `file`. */
  constructor(classPath: readonly string[], mainClass: string, file: string) {
    this.#words = [...SHORT_LIVED_JVM.split(' '), ...ONLY_WARNINGS, '-cp', classPath.join(delimiter), mainClass, file]
    this.#output = `${file}.out`
  }

  start(): void {
    this.#process = new ServerProcess(['java', ...this.#words], { output: this.#output })
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.#process?.end(signal)
  }

  /** Waits for something that the program does. A failure shows the end of the program's output. */
  async until<T>(what: string, ask: () => Promise<T | undefined> | T | undefined): Promise<T> {
    try {
      return await until(what, LIMIT_MS, () => {
        if (!this.#process?.isRunning) throw new Error(`${what}: the program has ended`)
        return ask()
      })
    } catch (cause) {
      throw new Error(`${(cause as Error).message}\n${this.#process?.output.slice(-3000)}`, { cause })
    }
  }
}
