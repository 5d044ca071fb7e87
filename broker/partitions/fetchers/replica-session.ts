// The follower's side of a fetch session (KIP-227). Remembers what the leader knows, so that a request contains only
// new, changed and removed partitions. After a failure it is unknown whether the leader has received the request. The
// next request then contains all partitions, and ends the old session by its id (FetchSessionHandler.java).
// A continued session (broker/fetch/README.md) has several requests in flight, so requests are numbered.
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { FetchPosition } from '../../../replication/follower.ts'

const LARGEST_EPOCH = 2 ** 31 - 1

export interface SessionMember {
  readonly topicId: Uuid
  readonly index: number
  /** The fetch parameters that the leader's session has for this partition, or null if the partition is not in the
   *  session. Only the session writes this field. */
  sent: FetchPosition | null
  /** The maximum number of bytes to fetch. The session reads this value whenever it adds the partition to a request. */
  maxBytes: number
  /** The follower's high watermark, or INT64_MAX if it is not reported (KIP-1166). The session reads this value
   *  whenever it adds the partition to a request. */
  highWatermark: number
  /** What the leader of a continued session may send ahead of the syncs. With 0, it sends one response. */
  windowBytes: number
  /** The number of the request that has told the leader `sent`. Responses to earlier ones are for another position. */
  namedIn: number
  /** The synced end that the leader was told last. */
  reportedOffset: Offset
}

type PartitionRequest = NonNullable<NonNullable<RequestDraft<typeof fetch>['topics']>[number]['partitions']>[number]

interface TopicRequest {
  readonly topicId: Uuid
  readonly partitions: PartitionRequest[]
}

interface ForgottenTopic {
  readonly topicId: Uuid
  readonly partitions: number[]
}

export class ReplicaSession {
  #id = 0
  #epoch = 0
  #asksToContinue = false
  #isContinued = false
  #lastRequest = 0
  /** The last request that was answered, or whose response is of no use. */
  #lastSettled = 0
  readonly #members = new Set<SessionMember>()
  /** Partitions to be included in the next request. */
  #named = new Set<SessionMember>()
  readonly #gone = new Map<string, { topicId: Uuid; index: number }>()

  /** The number of partitions in the session. */
  get size(): number {
    return this.#members.size
  }

  /** True if the next request contains all partitions. */
  get isFull(): boolean {
    return this.#epoch === 0
  }

  get asksToContinue(): boolean {
    return this.#asksToContinue
  }

  /** True if the leader has agreed. Apache Kafka does not. */
  get isContinued(): boolean {
    return this.#isContinued
  }

  get inFlight(): number {
    return this.#lastRequest - this.#lastSettled
  }

  /** A session is continued from its first request on, or not at all. */
  askToContinue(asks: boolean): void {
    if (asks !== this.#asksToContinue) this.lost()
    this.#asksToContinue = asks
  }

  /** Called for each request. Returns its number. */
  requested(): number {
    if (this.#isContinued) this.#countEpoch()
    return ++this.#lastRequest
  }

  awaits(request: number): boolean {
    return request > this.#lastSettled
  }

  /** Whether the leader will send what follows `position` without being asked. */
  continuesAt({ sent }: SessionMember, position: FetchPosition | null): boolean {
    return this.#isContinued && sent !== null && position !== null && isSame(sent, position)
  }

  /** Called when the records of a response are appended. If the log does not end where the leader goes on, the
   *  partition leaves the session. */
  received(member: SessionMember, nextOffset: Offset, end: FetchPosition | null): void {
    const isInStep = end?.fetchOffset === nextOffset && end.logStartOffset === member.sent?.logStartOffset
    if (isInStep && member.windowBytes > 0) member.sent = end
    else this.set(member, null)
  }

  /** Sets what all further requests fetch for one partition. Null removes the partition from the session. */
  set(member: SessionMember, position: FetchPosition | null): void {
    const { sent } = member
    member.sent = position
    if (position === null) {
      if (sent === null) return
      this.#members.delete(member)
      this.#named.delete(member)
      this.#gone.set(keyOf(member), { topicId: member.topicId, index: member.index })
      return
    }
    if (sent === null) {
      this.#members.add(member)
      this.#gone.delete(keyOf(member))
    }
    if (sent !== null && isSame(sent, position)) return
    this.#named.add(member)
    member.namedIn = this.#lastRequest + 1
    member.reportedOffset = position.fetchOffset
  }

  /** Removes all partitions from the session until they are set again. */
  restart(): void {
    this.lost()
    for (const member of this.#members) member.sent = null
    this.#members.clear()
    this.#named.clear()
    this.#gone.clear()
  }

  get id(): number {
    return this.#id
  }

  get epoch(): number {
    return this.#epoch
  }

  /** The new and changed partitions, for the next request. */
  takeTopics(): TopicRequest[] {
    const topics: TopicRequest[] = []
    // Two partitions of one topic are neighbours in any order.
    for (const member of this.isFull || this.#named.size < 3 ? this.#named : byTopic(this.#named)) {
      const last = topics.at(-1)
      if (last?.topicId === member.topicId) last.partitions.push(partitionRequest(member))
      else topics.push({ topicId: member.topicId, partitions: [partitionRequest(member)] })
    }
    // `clear` is a call into the runtime of V8, and takes several times as long.
    this.#named = new Set()
    return topics
  }

  /** The removed partitions, for the next request. */
  takeForgotten(): ForgottenTopic[] {
    const topics: ForgottenTopic[] = []
    if (this.#gone.size === 0) return topics
    for (const { topicId, index } of byTopic(this.#gone.values())) {
      const last = topics.at(-1)
      if (last?.topicId === topicId) last.partitions.push(index)
      else topics.push({ topicId, partitions: [index] })
    }
    this.#gone.clear()
    return topics
  }

  /** Called when the leader has responded. If `sessionId` is 0, the leader keeps no session. */
  answered(sessionId: number, isContinued = false): void {
    this.#id = sessionId
    this.#lastSettled++
    if (sessionId === 0) this.lost()
    else if (!this.#isContinued) {
      this.#isContinued = isContinued
      this.#countEpoch()
    }
  }

  #countEpoch(): void {
    this.#epoch = this.#epoch === LARGEST_EPOCH ? 1 : this.#epoch + 1
  }

  refused(errorCode: number): void {
    if (errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND) this.#id = 0
    this.lost()
  }

  /** Called when it is unknown what the leader's session has. The responses in flight will be ignored. */
  lost(): void {
    this.#epoch = 0
    this.#isContinued = false
    this.#lastSettled = this.#lastRequest
  }
}

function partitionRequest({ index, sent, maxBytes, highWatermark, windowBytes }: SessionMember): PartitionRequest {
  const { leaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset } = sent as FetchPosition
  return {
    partition: index,
    currentLeaderEpoch: leaderEpoch,
    fetchOffset,
    lastFetchedEpoch,
    logStartOffset,
    partitionMaxBytes: maxBytes,
    highWatermark,
    windowBytes
  }
}

/** Puts the partitions of each topic next to each other. A full fetch is not sorted like this, because the leader serves
 *  it in the order of the request. A topic can then appear several times. */
function byTopic<T extends { readonly topicId: Uuid }>(members: Iterable<T>): T[] {
  const topics = groupedBy(members, each => each.topicId)
  const sorted: T[] = []
  for (const ofTopic of topics.values()) for (const each of ofTopic) sorted.push(each)
  return sorted
}

function keyOf({ topicId, index }: { readonly topicId: Uuid; readonly index: number }): string {
  return `${topicId}:${index}`
}

function isSame(a: FetchPosition, b: FetchPosition): boolean {
  return (
    a.fetchOffset === b.fetchOffset &&
    a.leaderEpoch === b.leaderEpoch &&
    a.lastFetchedEpoch === b.lastFetchedEpoch &&
    a.logStartOffset === b.logStartOffset
  )
}
