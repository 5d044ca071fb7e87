// When the rounds of one part of the back-up are due, and when its sweeps are.

import { MoldauError } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import { Rounds } from '../../../runtime/rounds.ts'
import type { BackupParts } from '../parts.ts'

/** Changes that come together share a round. */
const SOON_MS = 500
/** Bounds the requests of a cluster whose metadata changes all the time. */
const EXTRA_ROUND_EVERY_MS = 5000
/** A failed round is repeated after this time, unless the interval is shorter. */
const AGAIN_MS = 30_000

export class BackupSchedule {
  /** When the last round without a failure began; -1 if there was none. */
  succeededMs: TimestampMs = -1
  readonly #clock: BackupParts['clock']
  readonly #rounds: Rounds
  /** Null while no rounds are wanted. */
  #intervalMs: number | null = null
  #lastError: Error | null = null
  #hurriedMs = Number.NEGATIVE_INFINITY

  constructor({ clock, logger }: Pick<BackupParts, 'clock' | 'logger'>, part: string, work: () => Promise<void>) {
    this.#clock = clock
    this.#rounds = new Rounds({
      clock,
      work: async () => {
        const beganMs = clock.nowMs()
        this.#within(this.#intervalMs ?? 0)
        await work()
        this.succeededMs = beganMs
      },
      ignores: error => error !== null && this.#intervalMs === null,
      onFirstFailure: error => logger.warn({ part, reason: error.message }, 'backup-failed'),
      onBug: err => logger.error({ part, err }, 'backup-failed'),
      onResumed: () => logger.info({ part }, 'backup-resumed'),
      onEnd: error => {
        this.#lastError = error
        if (error !== null) this.#within(AGAIN_MS)
      }
    })
  }

  get failure(): string | null {
    return this.#rounds.failure
  }

  /** Null stops the rounds. */
  every(intervalMs: number | null): void {
    if (intervalMs === this.#intervalMs) return
    this.#intervalMs = intervalMs
    this.#rounds.cancel()
    if (intervalMs !== null) this.#within(Math.min(intervalMs, SOON_MS))
  }

  /** Resolves when a round that began after the call has ended, and rejects with its failure. */
  async now(): Promise<void> {
    if (this.#rounds.isRunning) await this.#rounds.run()
    if (this.#intervalMs === null) throw new MoldauError('ERR_CLOSED', 'the backup has stopped')
    await this.#rounds.run()
    if (this.#lastError !== null) throw this.#lastError
  }

  hurry(): void {
    const nowMs = this.#clock.monotonicMs()
    if (this.#hurriedMs > nowMs) return
    const delayMs = Math.max(SOON_MS, this.#hurriedMs + EXTRA_ROUND_EVERY_MS - nowMs)
    if (this.#within(delayMs)) this.#hurriedMs = nowMs + delayMs
  }

  /** Returns false if no rounds are wanted, or one is due earlier. */
  #within(delayMs: number): boolean {
    return this.#intervalMs !== null && this.#rounds.within(delayMs)
  }
}

/** Tells when the store is to be listed for what failures have left behind. A broker that is restarted more often than
 *  the interval sweeps too. */
export class SweepTimes {
  readonly #o: Pick<BackupParts, 'clock' | 'config'>
  #lastMs: number
  #limitMs = 600_000

  constructor(o: Pick<BackupParts, 'clock' | 'config'>) {
    this.#o = o
    this.#lastMs = o.clock.monotonicMs()
  }

  get isDue(): boolean {
    const { clock, config } = this.#o
    return clock.monotonicMs() - this.#lastMs >= Math.min(this.#limitMs, config.get('moldau.remote.sweep.interval.ms'))
  }

  done(): void {
    this.#lastMs = this.#o.clock.monotonicMs()
    this.#limitMs = Number.POSITIVE_INFINITY
  }
}
