// Replaces the log of a follower that cannot continue, because its leader may have removed tombstones or markers that it has
// not received (replication/gap-rule.ts). The replica first leaves the in-sync set and the eligible leader replicas. Its
// old files are kept until the new copy is in sync, because the leader's disk may fail before that.
import type { Uuid } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Topic } from '../../replication/metadata/partition.ts'
import type { Catalog } from '../../storage/catalog/catalog.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Sickness } from './damaged-logs.ts'
import type { Partition } from './partition/partition.ts'

export interface OutdatedLogsOptions {
  readonly nodeId: number
  readonly catalog: Catalogs
  readonly metadata: MetadataCache
  readonly logger: Logger
}

interface OldLog {
  readonly topicId: Uuid
  readonly index: number
  readonly member: Catalog
  readonly directory: string
}

export class OutdatedLogs {
  readonly #options: OutdatedLogsOptions
  readonly #waiting = new Set<Partition>()
  readonly #oldLogs = new Map<string, OldLog>()

  constructor(options: OutdatedLogsOptions) {
    this.#options = options
  }

  add(partition: Partition): void {
    this.#waiting.add(partition)
  }

  /** For the heartbeat. A refused replica stops counting as complete, however few others remain. */
  report(): Sickness['unreadableReplicas'] {
    for (const partition of this.#waiting) {
      if (partition.following?.status !== 'outdated') this.#waiting.delete(partition)
    }
    return Array.from(this.#waiting, ({ topicId, topicPartition }) => ({
      topicId,
      partitions: [topicPartition.partition],
      leaderEpochs: [-1],
      isRefused: true
    }))
  }

  /** Unlike a damaged log, this one needs no new leader epoch. It has diverged, or it ends below the leader's high watermark
   *  or before the leader's epoch, so none of its fetches can bring it into the in-sync set. */
  isReplaceable({ following, topicPartition }: Partition, topic: Topic): boolean {
    if (following?.status !== 'outdated') return false
    const { nodeId } = this.#options
    const { leaderEpoch, isr, elr } = topic.partitions[topicPartition.partition]!
    return leaderEpoch === following.leaderEpoch && !isr.includes(nodeId) && !elr.includes(nodeId)
  }

  async quarantine({ log, topicId, topicPartition, leaderId }: Partition): Promise<void> {
    const { catalog, logger } = this.#options
    logger.warn({ ...topicPartition, leader: leaderId, endOffset: log.logEndOffset }, 'outdated-log-fetched-again')
    const member = catalog.memberOf(log)
    const index = topicPartition.partition
    const key = `${topicId}:${index}`
    // Copies that are interrupted again and again must not fill the disk.
    if (this.#oldLogs.has(key)) return await member.remove(topicPartition)
    await member.remove(topicPartition, 'stray', directory => {
      this.#oldLogs.set(key, { topicId, index, member, directory })
    })
  }

  /** Deletes the old logs that were replaced in full, or whose space the new copy needs. */
  deleteOldLogs(): void {
    const { nodeId, metadata } = this.#options
    for (const [key, { topicId, index, member, directory }] of this.#oldLogs) {
      const registered = metadata.image.topicsById.get(topicId)?.partitions[index]
      const isCopying = registered?.replicas.includes(nodeId) && !registered.isr.includes(nodeId)
      if (isCopying && !member.diskSpace.wasLow) continue
      this.#oldLogs.delete(key)
      member.parts.deletions.schedule(directory, 0)
    }
  }
}
