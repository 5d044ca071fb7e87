// Examines all partitions that are or were tiered after every event, and the whole store at the end of a run.
import type { Partition } from '../../../../broker/partitions/partition/partition.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { partitionFolder, TOPICS_FOLDER } from '../../../../storage/remote/keys.ts'
import type { MemoryStore } from '../../../../storage/store/memory-store.ts'
import type { SimNode } from '../../world/node.ts'
import { RetainedSnapshots } from '../snapshots/retained-snapshots.ts'
import { TieredPartition } from './tiered-partition.ts'

/** Retention by time and a healthy store are given this long to catch up. */
const SLACK_MS = 10_000

export class Tiers {
  readonly snapshots: RetainedSnapshots
  readonly #bucket: MemoryStore
  readonly #nodes: readonly SimNode[]
  /** By the folder in the store. */
  readonly #all = new Map<string, TieredPartition>()
  readonly #of = new WeakMap<Partition, { readonly tiered: TieredPartition; seen: number[] }>()

  constructor(bucket: MemoryStore, nodes: readonly SimNode[]) {
    this.#bucket = bucket
    this.snapshots = new RetainedSnapshots(bucket.objects)
    this.#nodes = nodes
  }

  get segmentCount(): number {
    return [...this.#all.values()].reduce((sum, each) => sum + each.segmentCount, 0)
  }

  partition(topic: string, topicId: Uuid, partition: number): TieredPartition {
    const folder = partitionFolder({ topicId, partition })
    const tiered = this.#all.get(folder) ?? new TieredPartition(`${topic}-${partition}`, this.#bucket.objects, folder)
    this.#all.set(folder, tiered)
    return tiered
  }

  /** Called before DeleteRecords is sent for a partition that has records. */
  trimming(topic: string, partition: number, offset: number): void {
    for (const each of this.#all.values()) {
      if (each.name === `${topic}-${partition}`) each.deletedBelow = Math.max(each.deletedBelow, offset)
    }
  }

  /** Called after an event on that node. */
  look(node: SimNode): void {
    const { services, id, disk } = node
    if (services === null) return
    const latestMs = node.rightTimeMs + this.#nodes.reduce((most, each) => Math.max(most, each.mostAheadMs), 0)
    for (const partition of services.partitions.all()) {
      const tiered = this.#ifChanged(partition)
      tiered?.seeReplica(partition, id, (path, buffer, at) => disk.readAt(path, buffer, at), latestMs)
    }
  }

  #ifChanged(partition: Partition): TieredPartition | null {
    const { log, topicId, topicPartition } = partition
    let known = this.#of.get(partition)
    if (known === undefined) {
      if (!log.config.tiering && !topicPartition.topic.startsWith(ARCHIVE_PREFIX)) return null
      known = { tiered: this.partition(topicPartition.topic, topicId, topicPartition.partition), seen: [] }
      this.#of.set(partition, known)
    }
    const role = partition.isLeader ? partition.leaderEpoch : -1
    const { logStartOffset, localStartOffset, logEndOffset, writtenEndOffset } = log
    const now = [
      role,
      partition.remote.sequence,
      partition.highWatermark,
      logStartOffset,
      localStartOffset,
      logEndOffset,
      writtenEndOffset
    ]
    const { seen } = known
    known.seen = now
    return now.some((each, index) => each !== seen[index]) && !known.tiered.isDeleted ? known.tiered : null
  }

  /** Null if a healthy cluster has nothing left to upload or delete. Otherwise describes one such thing. */
  lack(): string | null {
    const named = new Set<string>()
    for (const { services } of this.#nodes) {
      for (const partition of services?.partitions.all() ?? []) {
        const tiered = partition.isLeader ? this.#of.get(partition)?.tiered : undefined
        if (tiered === undefined || tiered.isDeleted) continue
        tiered.stored.checkWhole(tiered.remote)
        for (const key of tiered.stored.keysOf(tiered.remote)) named.add(key)
        const lack = lackIn(partition, tiered, (services?.clock.nowMs() ?? 0) - SLACK_MS)
        if (lack !== null) return `${tiered.name} ${lack}`
      }
    }
    const garbage = this.#bucket.keys(TOPICS_FOLDER).find(key => !named.has(key))
    if (garbage !== undefined) return `no remote log names ${garbage}`
    const pack = this.snapshots.sparePack
    if (pack !== undefined) return `no snapshot needs ${pack}`
    return this.#bucket.lateWrites > 0 ? 'a write is still under way' : null
  }
}

/** The topics whose tiering is turned on and off. */
export const ARCHIVE_PREFIX = 'archive-'

function lackIn(
  { log, lastStableOffset }: Partition,
  { stored, remote }: TieredPartition,
  nowMs: number
): string | null {
  const { tiering, retentionMs, retentionBytes } = log.config
  const segments = stored.segmentsOf(remote)
  const [oldest] = segments
  if (oldest !== undefined) {
    const laterBytes = segments.reduce((sum, each) => sum + each.sizeInBytes, -oldest.sizeInBytes)
    const isOld = retentionMs >= 0 && nowMs - oldest.maxTimestamp > retentionMs
    const isExcess = retentionBytes >= 0 && laterBytes >= retentionBytes
    const isExpired = !tiering || oldest.endOffset <= log.logStartOffset || isOld || isExcess
    if (isExpired) return `keeps the segment ${oldest.baseOffset}-${oldest.endOffset}`
  }
  const closedEnd = [...log.state.segments].findLast(each => each.baseOffset <= lastStableOffset)?.baseOffset ?? 0
  const isUploaded = !tiering?.copies || closedEnd <= Math.max(remote.endOffset, log.logStartOffset)
  return isUploaded ? null : `is uploaded up to ${remote.endOffset}, not ${closedEnd}`
}
