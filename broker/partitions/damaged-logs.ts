// Handles logs of this broker that cannot be opened or read. Heartbeats report a damaged log to the controller until
// another replica has taken over. If other replicas have all records, the damaged files are kept under another name,
// and the log is fetched again from its leader.

import { backoffMs } from '../../protocol/backoff.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import type { LeaderEpoch, Uuid } from '../../protocol/types.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { NO_LEADER, type Topic } from '../../replication/metadata/partition.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import { parseDirectoryName, partitionName } from '../../storage/catalog/directory/partition-names.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Partition } from './partition/partition.ts'

/** A disk that takes writes but fails all reads would otherwise fill up with logs that were quarantined. */
const FIRST_PAUSE_MS = 1000
const PAUSE_MS_MAX = 3_600_000
/** A replacement within this time after the pause doubles the next pause. A large log takes long to fetch and to fail. */
const REPEATED_MS = 3_600_000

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
  readonly clock: Clock
  readonly logger: Logger
  readonly openPartition: (topicId: Uuid, index: number) => Partition | undefined
}

export class DamagedLogs {
  readonly #o: DamagedLogsOptions
  /** The recent replacements, by directory name. No new leader epoch is requested before `untilMs`. */
  readonly #pauses = new Map<string, { readonly count: number; readonly untilMs: number }>()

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

  unreadableIn(image: MetadataImage): [Topic, number][] {
    return partitionsNamed(
      image,
      this.#o.catalog.online.flatMap(each => [...each.parts.unreadable.names])
    )
  }

  /** True if this broker may start with an empty log. The metadata must have a later leader epoch than the damaged log. In
   *  its own epoch, the last fetch of that log may still bring the replica back into the in-sync set, and the empty log
   *  could then win an election. */
  isReplaceable(topic: Topic, index: number): boolean {
    return (
      this.#isDispensable(topic, index) &&
      topic.partitions[index]!.leaderEpoch > this.#leaderEpochOf(topic.topicId, index)
    )
  }

  /** True if the log is to fetch nothing until it is replaced. It would join the in-sync set, only to be removed again. */
  awaitsReplacement(topic: Topic, index: number, minIsr: number): boolean {
    return this.#isDispensable(topic, index) && topic.partitions[index]!.isr.length >= minIsr
  }

  /** True if the log is damaged and other replicas have all records: another broker leads, and this broker is neither
   *  in the in-sync set nor eligible to lead. */
  #isDispensable(topic: Topic, index: number): boolean {
    const { nodeId, catalog } = this.#o
    const registered = topic.partitions[index]
    const isUnreadable = catalog.online.some(({ parts }) => {
      const { names } = parts.unreadable
      return names.size > 0 && names.has(partitionName({ topic: topic.name, partition: index }))
    })
    if (registered === undefined || !(isUnreadable || this.isRefused(topic.name, index))) return false
    const { leader, isr, elr } = registered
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
    const nowMs = this.#o.clock.monotonicMs()
    // The only replica stays the leader, so that clients learn of the storage error.
    const replicas = partitionsNamed(image, names).filter(
      ([topic, index]) => !isRefused || topic.partitions[index]?.replicas.length !== 1
    )
    return [...groupedBy(replicas, ([topic]) => topic)].map(([{ name, topicId }, ofTopic]) => {
      const partitions = ofTopic.map(([, index]) => index)
      const leaderEpochs = partitions.map(partition => {
        const pause = this.#pauses.get(partitionName({ topic: name, partition }))
        return pause !== undefined && nowMs < pause.untilMs ? -1 : this.#leaderEpochOf(topicId, partition)
      })
      return { topicId, partitions, leaderEpochs, isRefused }
    })
  }

  #beginPause(name: string): void {
    const nowMs = this.#o.clock.monotonicMs()
    for (const [each, { untilMs }] of this.#pauses) if (nowMs > untilMs + REPEATED_MS) this.#pauses.delete(each)
    const last = this.#pauses.get(name)
    // A change of the leader has caused this replacement.
    if (last !== undefined && nowMs < last.untilMs) return
    const count = (last?.count ?? 0) + 1
    this.#pauses.set(name, { count, untilMs: nowMs + backoffMs(count, FIRST_PAUSE_MS, PAUSE_MS_MAX) })
  }

  /** Renames the damaged log's files instead of deleting them (storage/README.md, rule 4). */
  async quarantine(topic: Topic, index: number): Promise<void> {
    const { catalog, logger } = this.#o
    const leader = topic.partitions[index]?.leader
    logger.warn({ topic: topic.name, partition: index, leader }, 'damaged-log-fetched-again')
    this.#beginPause(partitionName({ topic: topic.name, partition: index }))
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
