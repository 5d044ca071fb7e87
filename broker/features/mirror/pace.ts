// When a question to the source is due whose answer grows with the source. Traffic out of a hosted service is billed.
import type { MirrorParts } from './parts.ts'

/** With the default interval, about 600 bytes a second of metadata or offsets. */
const PARTITIONS_PER_INTERVAL = 30
const PAUSE_MS_MAX = 60_000

export class Pace {
  readonly #o: Pick<MirrorParts, 'clock' | 'config'>
  #dueMs = 0
  #hurries = 0

  constructor(o: Pick<MirrorParts, 'clock' | 'config'>) {
    this.#o = o
  }

  get isDue(): boolean {
    return this.#o.clock.monotonicMs() >= this.#dueMs
  }

  hurry(): void {
    this.#dueMs = 0
    this.#hurries++
  }

  /** To be called before the question. The result is to be called with the size of its answer. */
  begin(): (partitions: number) => void {
    const { clock, config } = this.#o
    const hurries = this.#hurries
    return partitions => {
      const pauseMs = Math.floor(partitions / PARTITIONS_PER_INTERVAL) * config.get('moldau.mirror.refresh.interval.ms')
      if (hurries === this.#hurries) this.#dueMs = clock.monotonicMs() + Math.min(PAUSE_MS_MAX, pauseMs)
    }
  }
}
