// The follower's side of a fetch session (KIP-227). Remembers what the leader knows, so that a request contains only
// new, changed and removed partitions. After a failure it is unknown whether the leader has received the request. The
// next request then contains all partitions, and ends the old session by its id (FetchSessionHandler.java).
import { ErrorCode } from '../../../protocol/errors.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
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
}

export class ReplicaSession {
  #id = 0
  #epoch = 0
  readonly #members = new Set<SessionMember>()
  /** Partitions to be included in the next request. */
  readonly #named = new Set<SessionMember>()
  readonly #gone = new Map<string, { topicId: Uuid; index: number }>()

  /** The number of partitions in the session. */
  get size(): number {
    return this.#members.size
  }

  /** True if the next request contains all partitions. */
  get isFull(): boolean {
    return this.#epoch === 0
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
    this.#members.add(member)
    this.#gone.delete(keyOf(member))
    if (sent === null || !isSame(sent, position)) this.#named.add(member)
  }

  /** Removes all partitions from the session until they are set again. */
  restart(): void {
    this.#epoch = 0
    for (const member of this.#members) member.sent = null
    this.#members.clear()
    this.#named.clear()
    this.#gone.clear()
  }

  /** The session fields of the next request. */
  request(): Pick<RequestDraft<typeof fetch>, 'sessionId' | 'sessionEpoch' | 'topics' | 'forgottenTopicsData'> {
    const groups = this.isFull ? inOrder(this.#named) : byTopic(this.#named)
    const topics = groups.map(([topicId, members]) => ({
      topicId,
      partitions: members.map(({ index, sent, maxBytes: partitionMaxBytes, highWatermark }) => {
        const { leaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset } = sent as FetchPosition
        const position = { fetchOffset, lastFetchedEpoch, logStartOffset, partitionMaxBytes, highWatermark }
        return { partition: index, currentLeaderEpoch: leaderEpoch, ...position }
      })
    }))
    const forgottenTopicsData = byTopic(this.#gone.values()).map(([topicId, gone]) => ({
      topicId,
      partitions: gone.map(each => each.index)
    }))
    this.#named.clear()
    this.#gone.clear()
    return { sessionId: this.#id, sessionEpoch: this.#epoch, topics, forgottenTopicsData }
  }

  /** Called when the leader has responded. If `sessionId` is 0, the leader keeps no session. */
  answered(sessionId: number): void {
    this.#id = sessionId
    if (sessionId === 0) this.#epoch = 0
    else this.#epoch = this.#epoch === LARGEST_EPOCH ? 1 : this.#epoch + 1
  }

  refused(errorCode: number): void {
    if (errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND) this.#id = 0
    this.#epoch = 0
  }

  /** Called when it is unknown whether the leader has received the request. */
  lost(): void {
    this.#epoch = 0
  }
}

/** Groups partitions by topic without reordering them, because the leader serves a full fetch in request order. A topic
 *  can therefore appear in several groups. */
function inOrder(members: Iterable<SessionMember>): [Uuid, SessionMember[]][] {
  const groups: [Uuid, SessionMember[]][] = []
  for (const each of members) {
    const last = groups.at(-1)
    if (last?.[0] === each.topicId) last[1].push(each)
    else groups.push([each.topicId, [each]])
  }
  return groups
}

function byTopic<T extends { readonly topicId: Uuid }>(members: Iterable<T>): [Uuid, T[]][] {
  const topics = new Map<Uuid, T[]>()
  for (const each of members) {
    const others = topics.get(each.topicId)
    if (others) others.push(each)
    else topics.set(each.topicId, [each])
  }
  return [...topics]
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
