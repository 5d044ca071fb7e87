// How busy the event loop has been in the last seconds, and how much CPU time the process has had meanwhile.
import type { Utilization } from '../../protocol/health.ts'
import type { Clock, Usage } from '../runtime/clock.ts'

/** As long as the ten pings by which a link is judged. */
const WINDOW_MS = 5000
const RISE_MS = 1000

export class RecentUtilization {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'usage'>
  readonly #samples: (Usage & { readonly atMs: number })[] = []

  constructor(clock: Pick<Clock, 'monotonicMs' | 'usage'>) {
    this.#clock = clock
  }

  /** Called several times a second. */
  sample(): void {
    const usage = this.#clock.usage?.()
    if (usage === undefined) return
    const atMs = this.#clock.monotonicMs()
    this.#samples.push({ ...usage, atMs })
    while (atMs - (this.#samples[1]?.atMs ?? atMs) >= WINDOW_MS) this.#samples.shift()
  }

  get average(): Utilization {
    return this.#over(WINDOW_MS)
  }

  /** Rises within a second, because a new leader gets its clients all at once, and falls with the average. */
  get current(): Utilization {
    const { average } = this
    const latest = this.#over(RISE_MS)
    return latest.busyMsPerSecond > average.busyMsPerSecond ? latest : average
  }

  /** The time before the first sample counts as idle, so that a start does not look like saturation. */
  #over(ms: number): Utilization {
    const last = this.#samples.at(-1)
    if (last === undefined) return { busyMsPerSecond: 0, cpuMsPerSecond: 0 }
    const first = this.#samples.findLast(each => last.atMs - each.atMs >= ms) ?? this.#samples[0]!
    const seconds = Math.max(ms, last.atMs - first.atMs) / 1000
    return {
      busyMsPerSecond: Math.round((last.busyMs - first.busyMs) / seconds),
      cpuMsPerSecond: Math.round((last.cpuMs - first.cpuMs) / seconds)
    }
  }
}
