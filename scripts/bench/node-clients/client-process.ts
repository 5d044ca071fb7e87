// Starts the process of a client, and lets it run rounds.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { atWorst, ended } from '../subjects/launch.ts'

const HANG_MS = 120_000

export class ClientProcess<Order extends { readonly seconds: number }, Round> {
  readonly name: string
  /** Why the process runs no further rounds. The other clients of the row continue. */
  failure: string | undefined
  readonly #child: ChildProcess
  readonly #exited = new AbortController()

  /** `program` gets `task` as its argument, and responds to each order. */
  constructor(name: string, program: string, task: object) {
    this.name = name
    this.#child = fork(program, [JSON.stringify(task)], {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      // Stock kafkajs causes a warning about negative timeouts in each process.
      execArgv: ['--no-warnings'],
      serialization: 'advanced'
    })
    const cancel = atWorst(() => this.#child.kill('SIGKILL'))
    this.#child.once('exit', (code, signal) => {
      cancel()
      this.failure ??= `its process ended with ${signal ?? `status ${code}`}`
      this.#exited.abort()
    })
  }

  /** Undefined after a failure. */
  async run(order: Order): Promise<Round | undefined> {
    if (this.failure !== undefined) return undefined
    const giveUp = () => {
      this.failure = 'a round did not end'
      this.#child.kill('SIGKILL')
    }
    const timer = setTimeout(giveUp, 2 * order.seconds * 1000 + HANG_MS)
    try {
      this.#child.send(order)
      const [round] = await once(this.#child, 'message', { signal: this.#exited.signal })
      return round
    } catch (error) {
      this.failure ??= String(error)
      return undefined
    } finally {
      clearTimeout(timer)
    }
  }

  end(): Promise<void> {
    return ended(this.#child, 'SIGKILL')
  }
}
