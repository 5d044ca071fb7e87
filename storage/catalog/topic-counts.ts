// Combines events about many partitions of a topic into one logged event that counts the partitions, because a topic
// may have thousands of them. The event is logged one second after the last partition was reported.
import type { StorageClock } from '../files/storage-clock.ts'

const QUIET_MS = 1000

interface Count {
  partitions: number
  /** Extra fields of the logged event, taken from the first partition that was reported. */
  readonly data: object
}

export class TopicCounts {
  readonly #clock: StorageClock
  readonly #tell: (data: object) => void
  readonly #counts = new Map<string, Count>()
  #timer: { cancel(): void } | null = null

  constructor(clock: StorageClock, tell: (data: object) => void) {
    this.#clock = clock
    this.#tell = tell
  }

  add(topic: string, data: object = {}): void {
    const count = this.#counts.get(topic)
    if (count === undefined) this.#counts.set(topic, { partitions: 1, data })
    else count.partitions++
    this.#timer?.cancel()
    this.#timer = this.#clock.after(QUIET_MS, () => this.flush())
  }

  /** Passes the pending events to the logger. */
  flush(): void {
    this.#timer?.cancel()
    this.#timer = null
    const counts = [...this.#counts]
    this.#counts.clear()
    for (const [topic, { partitions, data }] of counts) this.#tell({ topic, partitions, ...data })
  }
}
