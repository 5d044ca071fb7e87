// The partitions in `consumer.status()`.
import { LATEST, READ_COMMITTED } from '../../../protocol/constants.ts'
import { ignore } from '../../cluster/waiting.ts'
import { listOffsets } from '../list-offsets.ts'
import type { PartitionStatus } from '../options.ts'
import type { AssignedPartition } from './group/assigned-partition.ts'
import type { Settings } from './settings.ts'

const END_POLL_MS = 5000
/** A fetch session omits a partition without news, so after a rebalance only a poll finds the end of an idle one. */
const UNKNOWN_POLL_MS = 1000

export class Lags {
  readonly #settings: Settings
  readonly #ends = new WeakMap<AssignedPartition, number>()
  #polledMs = performance.now()

  constructor(settings: Settings) {
    this.#settings = settings
  }

  statusOf(assigned: AssignedPartition): PartitionStatus {
    const { topic, partition, position, buffer, isPaused, failure } = assigned
    const isStable = this.#settings.isolationLevel === READ_COMMITTED && buffer.lastStableOffset >= 0
    const end = Math.max(isStable ? buffer.lastStableOffset : buffer.highWatermark, this.#ends.get(assigned) ?? -1)
    return {
      topic,
      partition,
      paused: isPaused,
      position: position < 0 ? null : String(position),
      lag: position < 0 || end < 0 ? null : Math.max(0, end - position),
      lastProgressAt: assigned.progressAt,
      failure: failure === undefined ? null : { ...failure, offset: String(failure.offset) }
    }
  }

  /** The sum of the lags that are known. */
  sumOf(partitions: readonly AssignedPartition[]): number {
    return partitions.reduce((sum, each) => sum + (this.statusOf(each).lag ?? 0), 0)
  }

  /** A fetch reports the end, but a partition is not fetched while it is paused, during its callback, or while a backlog
   *  fills the buffer. Only a member that has caught up everywhere needs no poll. */
  async poll(partitions: readonly AssignedPartition[], isCallbackRunning: boolean): Promise<void> {
    const ageMs = performance.now() - this.#polledMs
    if (ageMs < UNKNOWN_POLL_MS) return
    const { cluster, isolationLevel } = this.#settings
    const located = partitions.filter(each => each.position >= 0)
    const isDue = (each: AssignedPartition): boolean => {
      const { lag } = this.statusOf(each)
      return lag === null || (ageMs >= END_POLL_MS && (lag > 0 || each.buffer.isSuspended || isCallbackRunning))
    }
    if (!located.some(isDue)) return
    this.#polledMs = Number.POSITIVE_INFINITY
    const ends = await listOffsets(cluster, located, LATEST, isolationLevel).catch(ignore)
    for (const each of located) this.#ends.set(each, ends?.get(each.key) ?? this.#ends.get(each) ?? -1)
    this.#polledMs = performance.now()
  }
}
