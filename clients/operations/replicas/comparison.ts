// Compares the replicas of one partition, and decides which of them differ. Replicas that agree form a group. The largest
// group is the reference, whether or not the leader is in it.
import { compareRange } from '../../../broker/features/mirror/verify/records.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import type { ReplicaSide } from './replica-side.ts'

export type Replica = Pick<ReplicaSide, 'broker' | 'hasGaps' | 'offsets' | 'bounds' | 'batches'>

export interface TopicRules {
  readonly compacts: boolean
  /** Whether retention allows a replica to delete all records before this offset. */
  readonly hasExpired: (offset: Offset) => Promise<boolean>
}

export interface DifferingReplica {
  readonly broker: BrokerId
  /** The replicas that it differs from, which agree with each other. */
  readonly reference: readonly BrokerId[]
  /** False if the reference is not the only group of its size, and may be the wrong side. */
  readonly hasMajority: boolean
  /** "Here" in these texts is `broker`. */
  readonly details: readonly string[]
}

export class ReplicaComparison {
  records = 0
  /** True if the topic is not compacted, and its replicas differ only as an earlier compaction would explain. */
  looksCompacted = false
  readonly #rules: TopicRules

  constructor(rules: TopicRules) {
    this.#rules = rules
  }

  /** The leader comes first. */
  async run(replicas: readonly Replica[]): Promise<DifferingReplica[]> {
    const [reference = [], ...others] = (await this.#groupsOf(replicas)).sort((a, b) => b.length - a.length)
    const hasMajority = others.every(group => group.length < reference.length)
    const differing: DifferingReplica[] = []
    for (const replica of others.flat()) {
      // Only what a second comparison finds too is reported, because both logs change while they are read.
      const details = await this.#differences(replica, reference[0]!)
      if (details.length === 0) continue
      const brokers = reference.map(member => member.broker).sort((a, b) => a - b)
      differing.push({ broker: replica.broker, reference: brokers, hasMajority, details })
    }
    return differing
  }

  async #groupsOf(replicas: readonly Replica[]): Promise<Replica[][]> {
    const groups: Replica[][] = []
    for (const replica of replicas) {
      const group = await this.#groupFor(replica, groups)
      if (group) group.push(replica)
      else groups.push([replica])
    }
    return groups
  }

  async #groupFor(replica: Replica, groups: readonly Replica[][]): Promise<Replica[] | null> {
    for (const group of groups) {
      if ((await this.#differences(replica, group[0]!)).length === 0) return group
    }
    return null
  }

  async #differences(here: Replica, there: Replica): Promise<string[]> {
    const other = await there.offsets()
    const own = await here.offsets(other.highWatermark)
    const from = Math.max(own.localStartOffset, other.localStartOffset)
    const details = await this.#recordDifferences(
      here,
      there,
      from,
      Math.min(own.lastStableOffset, other.lastStableOffset)
    )
    // Of two replicas, the one with the higher high watermark must have seen the end of at least the same transactions.
    const later = await there.offsets(own.highWatermark)
    if (own.lastStableOffset >= other.logStartOffset && own.lastStableOffset < other.lastStableOffset) {
      details.push(`the transaction at offset ${own.lastStableOffset} is open only here`)
    }
    if (later.lastStableOffset >= own.logStartOffset && later.lastStableOffset < own.lastStableOffset) {
      details.push(`the transaction at offset ${later.lastStableOffset} has ended only here`)
    }
    // Followers take their log start offset from the leader, so only a higher one lasts.
    if (own.logStartOffset > later.logStartOffset && !(await this.#rules.hasExpired(own.logStartOffset))) {
      details.push(`the offsets ${later.logStartOffset} to ${own.logStartOffset - 1} are deleted only here`)
    }
    return details
  }

  async #recordDifferences(here: Replica, there: Replica, from: Offset, upto: Offset): Promise<string[]> {
    const { compacts } = this.#rules
    const found = await compareRange({ here, there, compacts }, from, upto)
    if (!found.isComplete) throw new MoldauError('ERR_LIMIT', found.differences.join())
    this.records = Math.max(this.records, found.records)
    if (compacts || found.differences.length === 0 || !(here.hasGaps || there.hasGaps)) return found.differences
    // The cleanup.policy may have been another one.
    const byKey = await compareRange({ here, there, compacts: true, keepsKeyless: true }, from, upto)
    this.looksCompacted ||= byKey.differences.length === 0
    return byKey.isComplete ? byKey.differences : found.differences
  }
}
