// What the uploads of all partitions of a broker share.
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { Limiter } from '../../../storage/files/limiter.ts'
import type { ListLimits } from '../../../storage/remote/remote-log-changes.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ReplicaStore } from '../../partitions/partition/partition.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import { ByteLimit } from '../../quotas/replication.ts'
import type { Clock, Random } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { RemoteCounts } from '../counts.ts'
import type { StoreAccess, StoreState } from '../ports.ts'

export interface UploadParts {
  readonly nodeId: BrokerId
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly clock: Clock
  /** The clock of the timestamps of records. */
  readonly dataClock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly access: StoreAccess
  readonly state: StoreState
  readonly counts: RemoteCounts
  readonly copyLimit: CopyLimit
  readonly replicas: Pick<ReplicaStore, 'checkEpochs'>
  /** For tests and the simulator, which have few segments. */
  readonly listLimits?: ListLimits | undefined
}

/** Limits what one broker uploads: the rate (KIP-956), the partitions that are worked on, and the objects in memory. */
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
