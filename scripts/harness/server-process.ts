// The process of a node of moldau or Apache Kafka, or of another server. Its output is appended to a file.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, statSync } from 'node:fs'
import { pause } from '../../clients/cluster/pause.ts'
import { end, type LaunchOptions, launch } from '../kafka/process.ts'

const POLL_MS = 20

export interface NodeProgram {
  readonly kind: 'moldau' | 'kafka'
  /** moldau's program file, or the program that starts Apache Kafka. */
  readonly program: string
  /** Options for Node.js. Only used for moldau. */
  readonly flags?: readonly string[]
}

/** The command that runs a node with a file of settings. */
export function nodeCommand({ kind, program, flags = [] }: NodeProgram, file: string): string[] {
  return kind === 'kafka' ? [program, 'kafka.Kafka', file] : [process.execPath, ...flags, program, 'start', file]
}

export class ServerProcess {
  readonly child: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #file: string
  readonly #earlierBytes: number

  /** Starts the process without waiting for it. */
  constructor([program, ...words]: readonly string[], options: LaunchOptions & { output: string }) {
    this.#file = options.output
    this.#earlierBytes = statSync(this.#file, { throwIfNoEntry: false })?.size ?? 0
    this.child = launch(program!, words, options)
    this.#ended = once(this.child, 'exit')
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null
  }

  /** Without what earlier processes have written to the file. */
  get output(): string {
    return readFileSync(this.#file).toString('utf8', this.#earlierBytes)
  }

  /** Throws the last output if the process has ended. */
  checkRunning(): void {
    if (this.isRunning) return
    const status = this.child.signalCode ?? this.child.exitCode
    throw new Error(`the process of ${this.#file} has ended with ${status}:\n${this.output.slice(-3000)}`)
  }

  /** Throws if the process has ended, so that a wait for it ends too. */
  hasPrinted(pattern: RegExp): boolean {
    this.checkRunning()
    return pattern.test(this.output)
  }

  /** Waits for a match in the output. */
  async prints(pattern: RegExp): Promise<RegExpExecArray> {
    while (!this.hasPrinted(pattern)) await pause(POLL_MS)
    return pattern.exec(this.output)!
  }

  /** Sends the signal at once, and resolves with the exit code. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    end(this.child, signal)
    await this.#ended
    return this.child.exitCode
  }
}
