// What the consumers and transactional producers of one `Kafka` object know of each other. kafkajs's `sendOffsets()`
// names only a group, so the member whose offsets it sends is found here (KIP-447).

import type { Place } from './by-topic.ts'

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
  /** Repeats a request that has failed only because the epoch has changed meanwhile. */
  withCurrentEpoch(request: () => Promise<void>): Promise<void>
  /** True if a handler of that generation is running for the partition. */
  readonly isHandling: boolean
  /** The leader epoch of the record before an offset, or -1. */
  epochBefore(offset: number): number
}

export class Siblings {
  /** By group, topic and partition. */
  readonly offsets = new Map<string, Record<string, Record<number, string>>>()
  /** The running consumers. A claim names the generation in which one has last read a partition. */
  readonly consumers = new Set<{ claimOf(place: Place): Claim | undefined }>()
  /** The connected transactional producers. */
  readonly producers = new Set<{ replacePredecessor(): Promise<void> }>()

  /** If handlers of two generations are running, either may be the caller. The older one is assumed, which is fenced. */
  claimOf(groupId: string, place: Place): Claim | undefined {
    const claims = [...this.consumers].flatMap(each => each.claimOf(place) ?? [])
    const sorted = oldestFirst(claims.filter(each => each.member.groupId === groupId))
    return sorted.find(each => each.isHandling) ?? sorted.findLast(each => !each.isReleased) ?? sorted.at(-1)
  }
}

export const oldestFirst = (claims: Claim[]): Claim[] =>
  claims.toSorted((one, other) => one.member.groupGenerationId - other.member.groupGenerationId)
