// Handles logs of this broker that cannot be opened or read. Heartbeats report a damaged log to the controller until
// another replica has taken over. If other replicas have all records, the damaged files are kept under another name,
// and the log is fetched again from its leader.
import type { LeaderEpoch, Uuid } from '../../protocol/types.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { NO_LEADER, type Topic } from '../../replication/metadata/partition.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import { parseDirectoryName, partitionName } from '../../storage/catalog/directory/partition-names.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Partition } from './partition/partition.ts'

/** Problems that a live broker reports to the controller, so that other replicas take over. */
export interface Sickness {
  /** Log directories with too little free space. */
  readonly fullLogDirs: readonly Uuid[]
  /** Replicas whose log cannot be read, or could not be opened (`isRefused`). */
  readonly unreadableReplicas: readonly {
    readonly topicId: Uuid
    readonly partitions: number[]
    readonly leaderEpochs: LeaderEpoch[]
    readonly isRefused: boolean
  }[]
}

export interface DamagedLogsOptions {
  readonly nodeId: number
  readonly catalog: Catalogs
  readonly logger: Logger
  readonly openPartition: (topicId: Uuid, index: number) => Partition | undefined
}

export class DamagedLogs {
  readonly #o: DamagedLogsOptions

  constructor(o: DamagedLogsOptions) {
    this.#o = o
  }

  /** True if the log exists but is damaged. Storage could not open it and has not changed it. */
  isRefused(topic: string, partition: number): boolean {
    return this.#o.catalog.online.some(
      each => each.refusals().size > 0 && each.refusals().has(partitionName({ topic, partition }))
    )
  }

  /** True if another partition has the log's directory, on a file system that ignores case. */
  isBlocked(topic: string, partition: number): boolean {
    return this.#o.catalog.members.some(
      ({ spellings: { blocked } }) => blocked.size > 0 && blocked.has(partitionName({ topic, partition }))
    )
  }

  /** Returns the partitions that were blocked, and can be opened now. */
  takeUnblocked(image: MetadataImage): [Topic, number][] {
    return partitionsNamed(
      image,
      this.#o.catalog.online.flatMap(each => each.spellings.takeUnblocked())
    )
  }

  /** True if the log is damaged and other replicas have all records: another broker leads, and this broker is neither
   *  in the in-sync set nor eligible to lead. This broker may then start with an empty log.
   *
   *  The metadata must have a later leader epoch than the damaged log. In its own epoch, the last fetch of that log may
   *  still bring the replica back into the in-sync set, and the empty log could then win an election. */
  isReplaceable(topic: Topic, index: number): boolean {
    const { nodeId, catalog } = this.#o
    const registered = topic.partitions[index]
    const isUnreadable = catalog.online.some(({ parts }) => {
      const { names } = parts.unreadable
      return names.size > 0 && names.has(partitionName({ topic: topic.name, partition: index }))
    })
    if (registered === undefined || !(isUnreadable || this.isRefused(topic.name, index))) return false
    const { leader, leaderEpoch, isr, elr } = registered
    if (leaderEpoch <= this.#leaderEpochOf(topic.topicId, index)) return false
    return leader !== NO_LEADER && leader !== nodeId && !isr.includes(nodeId) && !elr.includes(nodeId)
  }

  #leaderEpochOf(topicId: Uuid, index: number): LeaderEpoch {
    return this.#o.openPartition(topicId, index)?.leaderEpoch ?? -1
  }

  sicknessIn(image: MetadataImage): Sickness {
    const { catalog } = this.#o
    const unreadable = catalog.online.flatMap(each => [...each.parts.unreadable.names, ...each.spellings.blocked])
    return {
      fullLogDirs: catalog.online.filter(each => each.diskSpace.wasLow).map(each => each.directoryId),
      unreadableReplicas: [
        ...this.#reportOf(image, [...catalog.refusals().keys()], true),
        ...this.#reportOf(image, unreadable, false)
      ]
    }
  }

  #reportOf(image: MetadataImage, names: readonly string[], isRefused: boolean): Sickness['unreadableReplicas'] {
    const byTopic = new Map<Uuid, number[]>()
    for (const [{ topicId, partitions }, index] of partitionsNamed(image, names)) {
      // The only replica stays the leader, so that clients learn of the storage error.
      if (isRefused && partitions[index]?.replicas.length === 1) continue
      byTopic.set(topicId, [...(byTopic.get(topicId) ?? []), index])
    }
    return [...byTopic].map(([topicId, partitions]) => {
      const leaderEpochs = partitions.map(index => this.#leaderEpochOf(topicId, index))
      return { topicId, partitions, leaderEpochs, isRefused }
    })
  }

  /** Renames the damaged log's files instead of deleting them (storage/README.md, rule 4). */
  async setAside(topic: Topic, index: number): Promise<void> {
    const { catalog, logger } = this.#o
    const leader = topic.partitions[index]?.leader
    logger.warn({ topic: topic.name, partition: index, leader }, 'damaged-log-fetched-again')
    await catalog.remove({ topic: topic.name, partition: index }, 'stray')
  }
}

/** `names` are those of directories. Unknown topics are left out. */
function partitionsNamed({ topicsByName }: MetadataImage, names: readonly string[]): [Topic, number][] {
  return names.flatMap((name): [Topic, number][] => {
    const found = parseDirectoryName(name)
    const topic = found && topicsByName.get(found.topic)
    return found && topic ? [[topic, found.partition]] : []
  })
}
