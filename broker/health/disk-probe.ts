// Measures one log directory by writing and syncing a small file of its own. The syncs of logs would not do: their times
// depend on the traffic, and an idle broker has none.
import path from 'node:path'
import { isFailure } from '../../protocol/failure.ts'
import type { Timing } from '../../protocol/health.ts'
import type { Files } from '../../storage/files/files.ts'
import type { Clock } from '../runtime/clock.ts'
import { Timings } from './timings.ts'

export const PROBE_FILE = 'moldau-disk-probe'
const CONTENT = Buffer.from('moldau writes and syncs this file to measure the disk. It may be deleted.\n')

export interface DiskProbeOptions {
  /** Without the reserve file, which a probe must not use up. */
  readonly files: Files
  readonly directory: string
  readonly clock: Clock
  /** Monotonic time without the pauses of this process. */
  readonly awakeMs: () => number
  /** Called with the whole duration of each probe. */
  readonly onProbed: (ms: number) => void
}

export class DiskProbe {
  readonly #o: DiskProbeOptions
  readonly #timings = new Timings()
  #pendingSinceMs: number | null = null

  constructor(o: DiskProbeOptions) {
    this.#o = o
  }

  get timing(): Timing {
    return this.#timings.timing(this.waitMs)
  }

  get waitMs(): number {
    return this.#pendingSinceMs === null ? 0 : this.#o.awakeMs() - this.#pendingSinceMs
  }

  /** Does nothing while a probe is pending. A failed probe proves nothing: the logs report their own failures. */
  async run(): Promise<void> {
    if (this.#pendingSinceMs !== null) return
    this.#pendingSinceMs = this.#o.awakeMs()
    try {
      await this.#probe()
    } catch (error) {
      if (!isFailure(error)) throw error
    } finally {
      this.#pendingSinceMs = null
    }
  }

  async #probe(): Promise<void> {
    const { files, directory, clock, onProbed } = this.#o
    const fromMs = clock.monotonicMs()
    const fd = files.open(path.join(directory, PROBE_FILE), 'create')
    try {
      files.writev(fd, [CONTENT], 0)
      const writtenMs = clock.monotonicMs()
      // A busy event loop learns late that the sync has ended. A timer is late by about as much, which is left out.
      let loopMs: number | null = null
      const timer = clock.after(0, () => {
        loopMs = clock.monotonicMs() - writtenMs
      })
      await files.fdatasync(fd, true).finally(() => timer.cancel())
      const endMs = clock.monotonicMs()
      const syncMs = endMs - writtenMs
      this.#timings.add(writtenMs - fromMs + Math.max(0, syncMs - 2 * (loopMs ?? syncMs)))
      onProbed(endMs - fromMs)
    } finally {
      files.close(fd, true)
    }
  }
}
