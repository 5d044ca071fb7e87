// Starts a program for a test or a benchmark, keeps its output, and waits for text in that output. The product starts
// its brokers with clients/launch/processes/node-process.ts instead, which keeps no output, because they run for months.
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { StringDecoder } from 'node:string_decoder'

/** After this time, a wait for output fails with the output so far. */
const WAIT_LIMIT_MS = 120_000

export interface Ended {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly out: string
  readonly err: string
}

/** Turns `key=value` into arguments of `moldau start`. */
export const setFlags = (settings: readonly string[]): string[] => settings.flatMap(each => ['--set', each])

export class Program {
  readonly child: ChildProcess
  /** Resolves when the process has ended and its output is complete. */
  readonly ended: Promise<Ended>
  readonly #text = { out: '', err: '', both: '' }
  readonly #chunks: Buffer[] = []
  readonly #checks = new Set<() => void>()

  constructor([command, ...args]: readonly string[], options: SpawnOptions = {}) {
    this.child = spawn(command!, args, options)
    this.child.stdout?.on('data', chunk => this.#chunks.push(chunk)).on('data', this.#receiver('out'))
    this.child.stderr?.on('data', this.#receiver('err'))
    // A write fails if the program ends before it has read its whole input. The exit code tells whether that is wrong.
    this.child.stdin?.on('error', () => {})
    this.ended = new Promise(resolve => {
      this.child.once('close', (code, signal) => resolve({ code, signal, out: this.out, err: this.err }))
    })
  }

  get pid(): number {
    return this.child.pid!
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null
  }

  get out(): string {
    return this.#text.out
  }

  get outBytes(): Buffer {
    return Buffer.concat(this.#chunks)
  }

  /** The complete lines of the standard output. */
  get outLines(): string[] {
    return this.out.split('\n').slice(0, -1)
  }

  get err(): string {
    return this.#text.err
  }

  /** Standard output and standard error, in the order of their arrival. */
  get output(): string {
    return this.#text.both
  }

  /** Waits until the standard output matches. */
  prints(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#until(`${pattern}`, () => pattern.exec(this.out))
  }

  /** Waits until the standard error matches. */
  logs(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#until(`${pattern}`, () => pattern.exec(this.err))
  }

  /** Waits until `output` matches after the position `from`. */
  outputs(pattern: RegExp, from = 0): Promise<RegExpExecArray> {
    return this.#until(`${pattern}`, () => pattern.exec(this.output.slice(from)))
  }

  /** Waits until the standard output has this many lines, and returns its lines. */
  lines(count: number): Promise<string[]> {
    return this.#until(`${count} lines`, () => (this.outLines.length >= count ? this.outLines : null))
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<Ended> {
    this.child.kill(signal)
    return this.ended
  }

  kill(): Promise<Ended> {
    return this.stop('SIGKILL')
  }

  #receiver(stream: 'out' | 'err'): (chunk: Buffer) => void {
    const decoder = new StringDecoder()
    return chunk => {
      const text = decoder.write(chunk)
      this.#text[stream] += text
      this.#text.both += text
      for (const check of this.#checks) check()
    }
  }

  /** Rejects if the process ends before `find` returns a value. */
  #until<T>(what: string, find: () => T | null): Promise<T> {
    return new Promise((resolve, reject) => {
      const forget = (): void => {
        clearTimeout(limit)
        this.#checks.delete(check)
      }
      const check = (): void => {
        const found = find()
        if (found === null) return
        forget()
        resolve(found)
      }
      const fail = (why: string): void => {
        forget()
        reject(new Error(`${why} before the output had ${what}: ${this.output}`))
      }
      const limit = setTimeout(() => fail(`${WAIT_LIMIT_MS} ms have passed`), WAIT_LIMIT_MS)
      this.#checks.add(check)
      check()
      void this.ended.then(({ code, signal }) => fail(`the process has ended with ${signal ?? code}`))
    })
  }
}
