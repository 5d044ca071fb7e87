// Limits what one broker uploads: the rate (KIP-956), the partitions that are worked on, and the objects in memory.
import { Limiter } from '../../storage/files/limiter.ts'
import type { BrokerConfig } from '../config/config.ts'
import { ByteLimit } from '../quotas/replication.ts'
import type { Clock } from '../runtime/clock.ts'

export class CopyLimit {
  readonly #config: BrokerConfig
  readonly #rate: ByteLimit
  readonly #limiters = new Map<string, { readonly width: number; readonly limiter: Limiter }>()

  constructor(config: BrokerConfig, clock: Clock) {
    this.#config = config
    this.#rate = new ByteLimit(clock, config.get('remote.log.manager.copy.quota.window.size.seconds') * 1000)
  }

  /** For `UploadOptions.limiter`. */
  get objects(): Limiter {
    return this.#limiter('objects', this.#config.get('remote.log.manager.copier.thread.pool.size'))
  }

  get uploads(): Limiter {
    return this.#limiter('uploads', this.#config.get('remote.log.manager.copier.thread.pool.size'))
  }

  get deletions(): Limiter {
    return this.#limiter('deletions', this.#config.get('remote.log.manager.expiration.thread.pool.size'))
  }

  /** Resolves when the rate allows these bytes. `check` is called between the waits, and ends them by throwing. */
  pace(bytes: number, check: () => void): Promise<void> {
    return this.#rate.pace(bytes, () => {
      check()
      return this.#config.get('remote.log.manager.copy.max.bytes.per.second')
    })
  }

  /** After a change of the setting, the tasks of the old limiter run to their end. */
  #limiter(name: string, width: number): Limiter {
    if (this.#limiters.get(name)?.width !== width) this.#limiters.set(name, { width, limiter: new Limiter(width) })
    return this.#limiters.get(name)!.limiter
  }
}
