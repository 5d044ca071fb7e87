// Holds back the decisions to commit while the back-up notes the ends of all partitions (../features/backup/snapshots/). Writes and aborts
// go on. The first commit that has waited for the limit ends the hold.
import type { Clock, Timer } from '../runtime/clock.ts'

export class CommitHold {
  readonly #clock: Pick<Clock, 'after'>
  readonly #limitMs: number
  readonly #waiting: (() => void)[] = []
  #timer: Timer | null = null
  #isHolding = true

  constructor(clock: Pick<Clock, 'after'>, limitMs: number) {
    this.#clock = clock
    this.#limitMs = limitMs
  }

  /** While this is true, no commit has been decided since the hold began. */
  get isHolding(): boolean {
    return this.#isHolding
  }

  whenReleased(): Promise<void> {
    this.#timer ??= this.#clock.after(this.#limitMs, () => this.release())
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  release(): void {
    this.#isHolding = false
    this.#timer?.cancel()
    for (const resume of this.#waiting.splice(0)) resume()
  }
}
