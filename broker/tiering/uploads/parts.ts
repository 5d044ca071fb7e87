// What the uploads of all partitions of a broker share.
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { Lane } from '../../../storage/files/lane.ts'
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
  readonly #lanes = new Map<string, { readonly width: number; readonly lane: Lane }>()

  constructor(config: BrokerConfig, clock: Clock) {
    this.#config = config
    this.#rate = new ByteLimit(clock, config.get('remote.log.manager.copy.quota.window.size.seconds') * 1000)
  }

  /** For `UploadOptions.lane`. */
  get objects(): Lane {
    return this.#lane('objects', this.#config.get('remote.log.manager.copier.thread.pool.size'))
  }

  get uploads(): Lane {
    return this.#lane('uploads', this.#config.get('remote.log.manager.copier.thread.pool.size'))
  }

  get deletions(): Lane {
    return this.#lane('deletions', this.#config.get('remote.log.manager.expiration.thread.pool.size'))
  }

  /** Resolves when the rate allows these bytes. `check` is called between the waits, and ends them by throwing. */
  pace(bytes: number, check: () => void): Promise<void> {
    return this.#rate.pace(bytes, () => {
      check()
      return this.#config.get('remote.log.manager.copy.max.bytes.per.second')
    })
  }

  /** After a change of the setting, the tasks of the old lane run to their end. */
  #lane(name: string, width: number): Lane {
    if (this.#lanes.get(name)?.width !== width) this.#lanes.set(name, { width, lane: new Lane(width) })
    return this.#lanes.get(name)!.lane
  }
}
