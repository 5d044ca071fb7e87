// What the consumers and producers of one `Kafka` object know of each other. kafkajs's `sendOffsets()`
// names only a group, so the member whose offsets it sends is found here (KIP-447).

import type { TopicPartition } from '../../protocol/types.ts'
import { keyOf } from '../cluster/by-topic.ts'
import type { Requests } from '../cluster/requests.ts'

export interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly groupGenerationId: number
}

/** The cluster of a producer. */
interface Sender {
  withOwnConnections<T>(use: (requests: Requests) => Promise<T>): Promise<T>
}

export interface Claim {
  /** With KIP-848, its epoch changes while the member keeps the partition. */
  readonly member: MemberIdentity
  /** True if the member has given the partition up. With KIP-848, its epoch need not show that. */
  readonly isReleased: boolean
  /** Sends the offsets. Repeats a request that has failed only because the epoch has changed meanwhile. */
  withCurrentEpoch(request: () => Promise<void>, sender: Sender): Promise<void>
  /** True if a handler of that generation is running for the partition. */
  readonly isHandling: boolean
  /** The leader epoch of the record before an offset, or -1. */
  epochBefore(offset: number): number
  /** Called when a transaction has committed an offset that was sent with this claim. */
  noteCommitted?(place: TopicPartition, offset: string): void
}

interface Release {
  readonly claim: Claim
  /** The value of `releases` after the last release that has left handled records uncommitted, or 0. */
  readonly uncommittedAt: number
}

/** By topic and partition. */
export type Offsets = Record<string, Record<number, string>>

interface Group {
  readonly offsets: Offsets
  /** By partition. They outlast the consumers, because offsets without a member would be accepted whoever has it. */
  readonly released: Map<string, Release>
}

/** A server can use a new group for each request. Beyond this number, the groups without a consumer are forgotten, the
 *  oldest first. A time limit would instead end the fencing of a slow job. */
export const REMEMBERED_GROUPS = 1000

export class Siblings {
  /** The running consumers. Each has a claim to the partitions that it owns or still handles. */
  readonly consumers = new Set<{ readonly groupId: string; claimOf(place: TopicPartition): Claim | undefined }>()
  /** The connected transactional producers. */
  readonly producers = new Set<{ replacePredecessor(): Promise<void> }>()
  /** The producer ids that disconnected producers have left. */
  readonly idleProducerIds: { readonly producerId: bigint; readonly producerEpoch: number }[] = []
  /** Counts the partitions that consumers have given up. */
  releases = 0
  /** In the order of their last releases. */
  readonly #groups = new Map<string, Group>()

  offsetsOf(groupId: string): Offsets {
    return this.#groupOf(groupId).offsets
  }

  #groupOf(groupId: string): Group {
    if (!this.#groups.has(groupId)) {
      const running = new Set(Array.from(this.consumers, each => each.groupId))
      const stopped = [...this.#groups.keys()].filter(each => !running.has(each))
      for (const each of stopped.slice(0, -REMEMBERED_GROUPS)) this.#groups.delete(each)
      // A topic can be named like a property of Object.prototype.
      this.#groups.set(groupId, { offsets: Object.create(null), released: new Map() })
    }
    return this.#groups.get(groupId)!
  }

  noteRelease(place: TopicPartition, claim: Claim, hasUncommitted: boolean): void {
    const { groupId } = claim.member
    const group = this.#groupOf(groupId)
    const { released } = group
    this.#groups.delete(groupId)
    this.#groups.set(groupId, group)
    const earlier = released.get(keyOf(place))?.uncommittedAt ?? 0
    this.releases++
    released.set(keyOf(place), { claim, uncommittedAt: hasUncommitted ? this.releases : earlier })
  }

  /** `begunAt` is the value of `releases` when the transaction was asked for. Undefined if no consumer has had the partition. */
  claimOf(groupId: string, place: TopicPartition, begunAt = this.releases): Claim | undefined {
    const release = this.#groups.get(groupId)?.released.get(keyOf(place))
    // The transaction may have the results of records that the member gets again, now that it has the partition back.
    if (release !== undefined && release.uncommittedAt > begunAt) return release.claim
    const claims = oldestFirst(this.consumersOf(groupId).flatMap(each => each.claimOf(place) ?? []))
    // If handlers of two generations are running, either may be the caller. The older one is assumed, which is fenced.
    return claims.find(each => each.isHandling) ?? claims.at(-1) ?? release?.claim
  }

  consumersOf(groupId: string) {
    return [...this.consumers].filter(each => each.groupId === groupId)
  }
}

export const oldestFirst = (claims: Claim[]): Claim[] =>
  claims.toSorted((one, other) => one.member.groupGenerationId - other.member.groupGenerationId)
