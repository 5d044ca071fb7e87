// Limits what one broker uploads: the rate (KIP-956), the partitions that are worked on, and the objects and listings in memory.
import { Limiter } from '../../../storage/files/limiter.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { ByteLimit } from '../../quotas/replication.ts'
import type { Clock } from '../../runtime/clock.ts'

const COPIERS = 'remote.log.manager.copier.thread.pool.size'
const SWEEPS_AT_ONCE = 4
const COMPARISONS_AT_ONCE = 16
/** The time of a smaller request says little about the link. */
const MEASURED_BYTES_MIN = 256 * 1024
const MEASUREMENT_VALID_MS = 10 * 60_000

export class CopyLimit {
  /** For `UploadOptions.limiter`. */
  readonly objects = new Limiter(() => this.#objectsAtOnce)
  readonly uploads = new Limiter(() => this.#config.get(COPIERS))
  readonly deletions = new Limiter(() => this.#config.get('remote.log.manager.expiration.thread.pool.size'))
  /** Apart from the deletions, because an upload waits for the expiry before it. */
  readonly sweeps = new Limiter(SWEEPS_AT_ONCE)
  /** For restores and verifications. Each comparison of a folder holds a few megabytes, however many commands run. */
  readonly comparisons = new Limiter(COMPARISONS_AT_ONCE)
  /** Grows while any upload reads records, or waits for the rate. */
  activity = 0
  readonly #config: BrokerConfig
  readonly #clock: Clock
  readonly #rate: ByteLimit
  /** How many objects the link to the store can send at once within the time limit of a request. */
  #linkCapacity = Number.POSITIVE_INFINITY
  #measuredMs = 0

  constructor(config: BrokerConfig, clock: Clock) {
    this.#config = config
    this.#clock = clock
    this.#rate = new ByteLimit(clock, config.get('remote.log.manager.copy.quota.window.size.seconds') * 1000)
  }

  get #objectsAtOnce(): number {
    if (this.#clock.monotonicMs() - this.#measuredMs > MEASUREMENT_VALID_MS)
      this.#linkCapacity = Number.POSITIVE_INFINITY
    return Math.min(this.#config.get(COPIERS), this.#linkCapacity)
  }

  /** Requests that share a slow link would all reach their time limit together, and none would ever arrive. */
  watchPut(done: Promise<void>, bytes: number): void {
    if (bytes < MEASURED_BYTES_MIN) return
    const beganMs = this.#clock.monotonicMs()
    const adjust = (hasArrived: boolean): void => {
      this.#measuredMs = this.#clock.monotonicMs()
      const partOfLimit = (this.#measuredMs - beganMs) / this.#config.get('moldau.remote.store.request.timeout.ms')
      if (partOfLimit > 1 / 2) this.#linkCapacity = Math.ceil(this.#objectsAtOnce / 2)
      else if (hasArrived && partOfLimit < 1 / 4) this.#linkCapacity++
    }
    done.then(
      () => adjust(true),
      () => adjust(false)
    )
  }

  /** Resolves when the rate allows these bytes. `check` is called between the waits, and ends them by throwing. */
  pace(bytes: number, check: () => void): Promise<void> {
    return this.#rate.pace(bytes, () => {
      check()
      this.activity++
      return this.#config.get('remote.log.manager.copy.max.bytes.per.second')
    })
  }
}
