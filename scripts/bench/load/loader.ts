// Starts the load process (bench/load.ts), sends it one order at a time, and reports its failures.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { atWorst } from '../subjects/launch.ts'
import { CannotRun, type Measured, type Scene } from '../workload.ts'
import type { Answer, LifeOrder, Order } from './load.ts'

export class Loader {
  readonly #child: ChildProcess
  #answer: ((answer: Answer) => void) | null = null

  constructor(progress: (text: string) => void) {
    this.#child = fork(join(import.meta.dirname, 'load.ts'), {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      // The default IPC format is JSON, which cannot represent the NaN values in the results.
      serialization: 'advanced'
    })
    // The signal is SIGTERM and not SIGKILL, so that the load process can end the brokers that it has started.
    const done = atWorst(() => this.#child.kill('SIGTERM'))
    this.#child.on('message', message => {
      const answer = message as Answer
      if (answer.answer === 'progress') progress(answer.text)
      else this.#answer?.(answer)
    })
    this.#child.once('exit', code => {
      done()
      this.#answer?.({ answer: 'failed', why: `the load ended with code ${code}` })
    })
  }

  async setUp(row: string, scene: Scene): Promise<void> {
    await this.#call({ order: 'set-up', row, scene })
  }

  measure(seconds: number): Promise<Measured> {
    return this.#measured({ order: 'measure', seconds })
  }

  live(row: string, life: LifeOrder): Promise<Measured> {
    return this.#measured({ order: 'live', row, life })
  }

  async #measured(order: Order): Promise<Measured> {
    const answer = await this.#call(order)
    if (answer.answer !== 'measured') throw new Error(`the load answered ${answer.answer}`)
    return answer.measured
  }

  async close(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const gone = once(this.#child, 'exit')
    await this.#call({ order: 'close' })
    await gone
  }

  /** Ends the load process without waiting for it. */
  kill(): void {
    this.#child.kill('SIGTERM')
  }

  async #call(order: Order): Promise<Answer> {
    const answer = await new Promise<Answer>(resolve => {
      this.#answer = resolve
      this.#child.send(order)
    })
    this.#answer = null
    if (answer.answer === 'cannot') throw new CannotRun(answer.why)
    if (answer.answer === 'failed') throw new Error(answer.why)
    return answer
  }
}
