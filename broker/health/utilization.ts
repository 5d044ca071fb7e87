// How busy the event loop has been in the last seconds, and how much CPU time the process has had meanwhile.
import type { Utilization } from '../../protocol/health.ts'
import type { Clock, Usage } from '../runtime/clock.ts'

/** As long as the ten pings by which a link is judged. */
const WINDOW_MS = 5000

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

  /** The time before the first sample counts as idle, so that a start does not look like saturation. */
  get value(): Utilization {
    const growthOf = (key: keyof Usage | 'atMs'): number =>
      (this.#samples.at(-1)?.[key] ?? 0) - (this.#samples[0]?.[key] ?? 0)
    const seconds = Math.max(WINDOW_MS, growthOf('atMs')) / 1000
    return {
      busyMsPerSecond: Math.round(growthOf('busyMs') / seconds),
      cpuMsPerSecond: Math.round(growthOf('cpuMs') / seconds)
    }
  }
}
