// The partitions in `consumer.status()`.
import { LATEST, READ_COMMITTED } from '../../../protocol/constants.ts'
import { ignore } from '../../cluster/waiting.ts'
import { listOffsets } from '../fetch/list-offsets.ts'
import type { PartitionStatus } from '../options.ts'
import type { AssignedPartition } from './group/assigned-partition.ts'
import type { Settings } from './settings.ts'

const END_POLL_MS = 5000

export class Lags {
  readonly #settings: Settings
  readonly #ends = new WeakMap<AssignedPartition, number>()
  #dueMs = performance.now() + END_POLL_MS

  constructor(settings: Settings) {
    this.#settings = settings
  }

  statusOf(assigned: AssignedPartition): PartitionStatus {
    const { topic, partition, position, buffer, isPaused } = assigned
    const isStable = this.#settings.isolationLevel === READ_COMMITTED && buffer.lastStableOffset >= 0
    const end = Math.max(isStable ? buffer.lastStableOffset : buffer.highWatermark, this.#ends.get(assigned) ?? -1)
    return {
      topic,
      partition,
      paused: isPaused,
      position: position < 0 ? null : String(position),
      lag: position < 0 || end < 0 ? null : Math.max(0, end - position),
      lastProgressAt: assigned.progressAt
    }
  }

  /** A partition that is paused or whose handler is stuck is not fetched, and its lag would stop growing. */
  async poll(partitions: readonly AssignedPartition[]): Promise<void> {
    if (performance.now() < this.#dueMs) return
    const { cluster, isolationLevel } = this.#settings
    const stalledAt = Date.now() - END_POLL_MS
    const stalled = partitions.filter(
      ({ position, buffer, progressAt }) =>
        position >= 0 && (buffer.isSuspended || buffer.bytes > 0) && (progressAt ?? 0) < stalledAt
    )
    this.#dueMs = Number.POSITIVE_INFINITY
    const ends = await listOffsets(cluster, stalled, LATEST, isolationLevel).catch(ignore)
    for (const each of partitions) this.#ends.set(each, ends?.get(each.key) ?? -1)
    this.#dueMs = performance.now() + END_POLL_MS
  }
}
