// What the consumers and transactional producers of one `Kafka` object know of each other. kafkajs's `sendOffsets()`
// names only a group, so the member whose offsets it sends is found here (KIP-447).

import { keyOf, type Place } from './by-topic.ts'

export interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly groupGenerationId: number
}

export interface Claim {
  /** With KIP-848, its epoch changes while the member keeps the partition. */
  readonly member: MemberIdentity
  /** True if the member has given the partition up. With KIP-848, its epoch need not show that. */
  readonly isReleased: boolean
  /** Sends the offsets. Repeats a request that has failed only because the epoch has changed meanwhile. */
  withCurrentEpoch(request: () => Promise<void>): Promise<void>
  /** True if a handler of that generation is running for the partition. */
  readonly isHandling: boolean
  /** The leader epoch of the record before an offset, or -1. */
  epochBefore(offset: number): number
  /** Called when a transaction has committed an offset that was sent with this claim. */
  noteCommitted?(place: Place, offset: string): void
}

interface Release {
  readonly claim: Claim
  /** The value of `releases` after the last release that has left handled records uncommitted, or 0. */
  readonly uncommittedAt: number
}

export class Siblings {
  /** By group, topic and partition. */
  readonly offsets = new Map<string, Record<string, Record<number, string>>>()
  /** The running consumers. Each has a claim to the partitions that it owns or still handles. */
  readonly consumers = new Set<{ readonly groupId: string; claimOf(place: Place): Claim | undefined }>()
  /** The connected transactional producers. */
  readonly producers = new Set<{ replacePredecessor(): Promise<void> }>()
  /** Counts the partitions that consumers have given up. */
  releases = 0
  /** Outlasts the consumers, because offsets without a member would be accepted whoever has the partition. */
  readonly #released = new Map<string, Release>()

  noteRelease(place: Place, claim: Claim, hasUncommitted: boolean): void {
    const key = `${keyOf(place)} ${claim.member.groupId}`
    const earlier = this.#released.get(key)?.uncommittedAt ?? 0
    this.releases++
    this.#released.set(key, { claim, uncommittedAt: hasUncommitted ? this.releases : earlier })
  }

  /** `begunAt` is the value of `releases` when the transaction was asked for. Undefined if no consumer has had the partition. */
  claimOf(groupId: string, place: Place, begunAt = this.releases): Claim | undefined {
    const release = this.#released.get(`${keyOf(place)} ${groupId}`)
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
