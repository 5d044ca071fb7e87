// Both ends of the heartbeats with which topics get more replicas when machines join: what a broker reports, and the
// active controller's use of it. replication/controller/partitions/added-replicas.ts decides.
import { isFailure } from '../../protocol/failure.ts'
import { type DirectorySpace, MOVES_MAX, roomForCopies } from '../../protocol/move-schedule.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { Decision, Rules } from '../../replication/controller/decision.ts'
import {
  type Copy,
  decideAddedReplicas,
  type GrowthHeartbeat,
  type GrowthReport,
  hasReplicasToFetch,
  isUnfinishedCopy,
  type ShortPartition,
  shortPartitionsOf
} from '../../replication/controller/partitions/added-replicas.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import {
  hasReplicationGoals,
  movedPartitionsOf,
  topicsWithEntries
} from '../../replication/metadata/replication-goals.ts'
import type { Catalog } from '../../storage/catalog/catalog.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { BrokerConfig } from '../config/config.ts'
import { isCordonedDirectory } from '../config/directories.ts'
import type { Partitions } from '../partitions/partitions.ts'
import type { Logger } from '../runtime/logger.ts'

interface ReportParts {
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataCache, 'image' | 'endOffset'>
  readonly catalog: Pick<Catalogs, 'online'>
  readonly partitions: Pick<Partitions, 'get'>
}

/** Returns a function for each heartbeat. Its result is null while no topic can get another replica. */
export function growthReporter({ config, metadata, catalog, partitions }: ReportParts): () => GrowthReport | null {
  let short: readonly ShortPartition[] = []
  let isCatchingUp = false
  let listedAt = -1
  return () => {
    const { image, endOffset } = metadata
    if (image.brokers.size < 2 || !hasReplicationGoals(image)) return null
    if (listedAt !== endOffset) {
      short = shortPartitionsOf(image, config.nodeId)
      isCatchingUp = hasReplicasToFetch(image, config.nodeId)
    }
    listedAt = endOffset
    // The smallest come first, so a partition for which no broker has room holds up no other.
    const shortPartitions = short
      .map(each => ({ ...each, bytes: partitions.get(each.topicId, each.partitionId)?.log.sizeInBytes ?? 0 }))
      .sort((a, b) => Number(b.isGrowing) - Number(a.isGrowing) || a.bytes - b.bytes)
      .slice(0, short.filter(each => each.isGrowing).length + MOVES_MAX)
    const usable = catalog.online.filter(each => !isCordonedDirectory(config, each.directory))
    return { spareBytes: isCatchingUp ? 0 : roomForCopies(usable.map(spaceOf)), shortPartitions }
  }
}

function spaceOf(directory: Catalog): DirectorySpace {
  // The free space is infinite until it has been measured, which the first look at it starts.
  const { spareBytes } = directory.diskSpace
  let storedBytes = 0
  for (const log of directory.all()) storedBytes += log.sizeInBytes
  return { spareBytes: Number.isFinite(spareBytes) ? spareBytes : 0, storedBytes }
}

interface GrowthParts {
  readonly decide: <T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>) => Promise<T>
  readonly logger: Logger
}

/** Exists while this node is the active controller. */
export class ReplicaGrowth {
  readonly #o: GrowthParts
  readonly #reports = new Map<BrokerId, GrowthHeartbeat>()
  #copies: readonly Copy[] = []
  #decidedAt = -1
  #hasFailed = false

  constructor(o: GrowthParts) {
    this.#o = o
  }

  /** `image` is the newest one, and `endOffset` the end of the metadata log. */
  reported(brokerId: BrokerId, report: GrowthHeartbeat, image: MetadataImage, endOffset: number): void {
    const { decide, logger } = this.#o
    this.#reports.set(brokerId, report)
    this.#copies = this.#copies.filter(each => each.brokerId !== brokerId || isUnfinishedCopy(image, each))
    // The decision looks at every goal, so it is made only if it can have a new result.
    if (report.shortPartitions.length === 0 && this.#decidedAt === endOffset) return
    if (topicsWithEntries(image).next().done && movedPartitionsOf(image).length === 0) return
    this.#decidedAt = endOffset
    decide((newest, rules) => this.#decide(newest, rules)).then(
      copies => {
        if (copies.length === 0) return
        this.#hasFailed = false
        logger.info({ partitions: [...new Set(copies.map(each => each.name))] }, 'replicas-adding')
      },
      error => {
        if (!this.#hasFailed && !isFailure(error, 'ERR_NOT_CONTROLLER'))
          logger.warn({ err: error }, 'replicas-not-added')
        this.#hasFailed = true
      }
    )
  }

  #decide(image: MetadataImage, rules: Rules): Decision<Copy[]> {
    const decision = decideAddedReplicas(image, { reports: this.#reports, copies: this.#copies }, rules)
    this.#copies = this.#copies.concat(decision.response)
    return decision
  }
}
