// Measures the longest time in which a partition acknowledged no record, as its producers see it. Pauses of this
// process itself are subtracted, because the brokers did not cause them.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import type { Notes } from '../../../scripts/soak/load.ts'

const NANOSECONDS_PER_MS = 1e6

export class Silences {
  readonly #lastAckMs: number[]
  readonly #longestMs: number[]
  readonly #delay = monitorEventLoopDelay({ resolution: 20 })

  constructor(notes: Pick<Notes, 'onAck'>, partitions: number) {
    this.#lastAckMs = new Array<number>(partitions).fill(0)
    this.#longestMs = new Array<number>(partitions).fill(0)
    this.#delay.enable()
    notes.onAck = partition => this.#acked(partition)
  }

  /** Starts a new measurement. */
  begin(): void {
    this.#lastAckMs.fill(performance.now())
    this.#longestMs.fill(0)
    this.#delay.reset()
  }

  /**
   * The longest time without an acknowledgement since `begin`, in any partition. That period may not have ended yet.
   */
  get longestMs(): number {
    for (let partition = 0; partition < this.#lastAckMs.length; partition++) this.#note(partition)
    return Math.max(0, Math.max(...this.#longestMs) - this.#delay.max / NANOSECONDS_PER_MS)
  }

  /** True if every partition has acknowledged a record after this value of `performance.now()`. */
  haveEndedSince(sinceMs: number): boolean {
    return this.#lastAckMs.every(ms => ms > sinceMs)
  }

  #acked(partition: number): void {
    this.#note(partition)
    this.#lastAckMs[partition] = performance.now()
  }

  #note(partition: number): void {
    const silentMs = performance.now() - this.#lastAckMs[partition]!
    this.#longestMs[partition] = Math.max(this.#longestMs[partition]!, silentMs)
  }
}
