// Deletes directories that were renamed to `-delete`. Each is deleted after file.delete.delay.ms, so that readers can
// finish. One timer serves all directories, and they are deleted one after another.
import type { Files } from '../files/files.ts'
import type { StorageClock } from '../files/storage-clock.ts'

interface Doomed {
  readonly path: string
  readonly dueMs: number
}

export class Deletions {
  readonly #files: Files
  readonly #clock: StorageClock
  readonly #onDone: (path: string, error: unknown) => void
  /** Sorted by due time. */
  readonly #doomed: Doomed[] = []
  #timer: { cancel(): void } | null = null
  #working: Promise<void> | null = null
  #isStopped = false

  constructor(files: Files, clock: StorageClock, onDone: (path: string, error: unknown) => void) {
    this.#files = files
    this.#clock = clock
    this.#onDone = onDone
  }

  get count(): number {
    return this.#doomed.length
  }

  /** True while a directory is being deleted, or is due. */
  get isBusy(): boolean {
    return this.#working !== null || (this.#doomed[0]?.dueMs ?? Infinity) <= this.#clock.monotonicMs()
  }

  schedule(path: string, delayMs: number): void {
    const dueMs = this.#clock.monotonicMs() + delayMs
    let at = this.#doomed.length
    while (at > 0 && this.#doomed[at - 1]!.dueMs > dueMs) at--
    this.#doomed.splice(at, 0, { path, dueMs })
    if (at === 0) this.#arm()
  }

  /** Stops deleting. The next start deletes the remaining directories. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#working
  }

  #arm(): void {
    this.#timer?.cancel()
    this.#timer = null
    const first = this.#doomed[0]
    if (first === undefined || this.#isStopped || this.#working) return
    this.#timer = this.#clock.after(Math.max(0, first.dueMs - this.#clock.monotonicMs()), () => {
      this.#working = this.#deleteDue().finally(() => {
        this.#working = null
        this.#arm()
      })
    })
  }

  async #deleteDue(): Promise<void> {
    for (;;) {
      const first = this.#doomed[0]
      if (first === undefined || this.#isStopped || first.dueMs > this.#clock.monotonicMs()) return
      this.#doomed.shift()
      const error = await this.#files.removeDirectory(first.path).then(
        () => null,
        error => error
      )
      this.#onDone(first.path, error)
    }
  }
}
