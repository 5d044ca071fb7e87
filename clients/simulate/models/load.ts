// Decides when the model clients work and when they pause. The seed determines these times. All clients pause at the
// same time, so some faults happen while the cluster is busy and others while it is idle. In long runs, pauses are
// longer and clients send less, so that more hours can be simulated.
import type { Random } from '../../../broker/runtime/clock.ts'

interface Phase {
  readonly fromMs: number
  readonly toMs: number
  /** The pause between two batches of a producer is multiplied by this number. */
  readonly pauseFactor: number
}

export class Load {
  readonly #phases: Phase[] = []

  constructor(random: Random, untilMs: number, rest = 1) {
    let at = 500
    while (at < untilMs) {
      const toMs = at + 8_000 + random.below(30_000)
      const pauseFactor = rest === 1 || random.below(4) === 0 ? 1 : 2 * rest
      this.#phases.push({ fromMs: at, toMs, pauseFactor })
      at = toMs + (5_000 + random.below(45_000)) * rest
    }
  }

  isBusy(nowMs: number): boolean {
    return this.#phases.some(({ fromMs, toMs }) => nowMs >= fromMs && nowMs < toMs)
  }

  /** The number by which producers currently multiply their pauses between two batches. */
  pauseFactor(): number {
    return this.#phases[0]?.pauseFactor ?? 1
  }

  /** The time until the next busy phase. Returns 0 during a busy phase, and Infinity after the last busy phase. */
  restMs(nowMs: number): number {
    while ((this.#phases[0]?.toMs ?? Number.POSITIVE_INFINITY) <= nowMs) this.#phases.shift()
    const next = this.#phases[0]
    return next === undefined ? Number.POSITIVE_INFINITY : Math.max(0, next.fromMs - nowMs)
  }
}
