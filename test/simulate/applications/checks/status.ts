// Compares what the members of a group say in `status()` with the brokers, and with each other.
import type { PartitionStatus } from '../../../../clients/kafkajs/options.ts'
import { type Consuming, TOPICS } from '../plan/plan.ts'
import type { Site } from '../site.ts'
import type { GroupHistory, Member } from './group.ts'
import { keyOf } from './ledger.ts'
import { seconds } from './promises.ts'

/** The manual's 5 s, and the longest wait of a fetch that a plan sets. */
const STALE_MS = 14_000
const BALANCED_MS = 10_000

export class StatusCheck {
  readonly #site: Site
  readonly #group: GroupHistory
  readonly #part: Consuming
  /** By member and partition: its recent end offsets, for as long as the member has had it without a fault. */
  #ends = new Map<string, { atMs: number; offset: number; isKnown: boolean }[]>()

  constructor(site: Site, group: GroupHistory, part: Consuming) {
    this.#site = site
    this.#group = group
    this.#part = part
  }

  tick(): void {
    const site = this.#site
    const before = this.#ends
    this.#ends = new Map()
    if (!site.isCalmSince(site.nowMs)) return
    for (const member of this.#group.members) {
      const { state, partitions } = member.status()
      for (const each of member.isAbsent || member.transfer.isExcused || state !== 'running' ? [] : partitions) {
        const key = `${member.name} ${keyOf(each)}`
        const ends = before.get(key) ?? []
        // A member keeps the partition of a deleted topic until its handler has returned.
        if (each.position === null || !site.ledger.isSameSince(each.topic, member.workingSinceMs)) continue
        ends.push({ atMs: site.nowMs, offset: site.leaderOf(each)?.lastStableOffset ?? 0, isKnown: each.lag !== null })
        const earlier = ends[0]!.atMs <= site.nowMs - STALE_MS ? ends.shift() : undefined
        // After a rebalance between two ticks, the lag is unknown for a moment.
        if (earlier && (each.lag !== null || !ends.some(end => end.isKnown)))
          this.#checkLag(member, each, earlier.offset)
        this.#ends.set(key, ends)
      }
    }
    if (this.#group.settledMs > BALANCED_MS) this.#checkPairs()
  }

  #checkLag({ name }: Member, status: PartitionStatus, earlierEnd: number): void {
    const position = Number(status.position)
    const most = Math.max(0, (this.#site.leaderOf(status)?.highWatermark ?? Number.POSITIVE_INFINITY) - position)
    if (status.lag !== null && status.lag >= earlierEnd - position && status.lag <= most) return
    const truth = `it is ${most}, and the end was ${earlierEnd} ${seconds(STALE_MS)} ago`
    this.#site.fail('status-true', `${name} reports a lag of ${status.lag} at ${keyOf(status)}@${position}; ${truth}`)
  }

  #checkPairs(): void {
    const site = this.#site
    const { members, topics, groupId } = this.#group
    const sizes = new Set(topics.map(topic => site.sizeOf(topic)).filter(size => size > 0))
    const isClassic = (this.#part.options?.groupProtocol ?? 'classic') === 'classic'
    if (!isClassic || !topics.includes(TOPICS[1]) || sizes.size > 1 || site.sizeOf(TOPICS[0]) % members.size !== 0)
      return
    if (site.coordinatorOf(groupId)?.sizeOf(groupId) !== members.size) return
    // A partition that has just been added has no owner yet.
    const owned = [...members].flatMap(each => each.status().partitions)
    if (topics.some(topic => owned.filter(each => each.topic === topic).length < site.sizeOf(topic))) return
    for (const member of members) {
      const { partitions } = member.status()
      const [first, second] = TOPICS.map(topic =>
        partitions.filter(each => each.topic === topic).map(each => each.partition)
      )
      if (first!.sort().join() !== second!.sort().join())
        site.fail('topics-paired', `${member.name} has ${partitions.map(keyOf).join(', ')}`)
    }
  }
}
