// A member of a consumer group. It joins, renews its session, commits offsets and leaves. It uses the classic protocol,
// which every Kafka client since 0.9 and Apache Kafka 4 support. It offers the strategies `range` and `roundrobin`, so
// that Java consumers with their defaults, librdkafka and kafkajs can be in the same group. kafkajs is not used here,
// because it loses the order of headers.

import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription
} from '../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { type Offset, type TopicPartition, type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import { byName, flattenNamed, keyOf } from '../../cluster/by-topic.ts'
import { meaningOf } from '../../cluster/errors.ts'
import { ignore } from '../../cluster/waiting.ts'
import { groupInfo } from './groups.ts'
import { type MemberAssignment, RawMember } from './raw-member.ts'
import { type Remote, ResponseError, throwIfError } from './remote.ts'

export interface TopicPartitionOffset extends TopicPartition {
  readonly offset: Offset
}

/** RoundRobinAssigner is the name of `roundrobin` in kafkajs. All strategies have the same format. They differ only in
 *  how the leader of the group assigns the partitions. */
const STRATEGIES = ['range', 'roundrobin', 'RoundRobinAssigner']
const SESSION_TIMEOUT_MS = 30_000
/** The rebalance timeout. It gives this member time to print its last records before it rejoins. */
const REBALANCE_TIMEOUT_MS = 60_000
const HEARTBEAT_MS = 1000
const HEARTBEATS_PER_METADATA = 4
/** Fewer failed joins in a row are routine while members come and go. */
const JOINS_NOTED = 10
/** Later versions of OffsetFetch contain several groups. */
const FETCH_ONE_GROUP = 7

export class GroupMember {
  readonly groupId: string
  /** From the start of the generation. A commit by name could give an offset of a deleted topic to its successor. */
  topicIds: ReadonlyMap<string, Uuid> = new Map()
  readonly #topics: readonly string[]
  /** A separate client for the group requests, so that a heartbeat never waits behind a fetch. */
  readonly #remote: Remote
  readonly #member: RawMember
  #round = new AbortController()
  #timer: NodeJS.Timeout | null = null
  /** The positions that are not committed yet. */
  readonly #positions = new Map<string, TopicPartitionOffset>()
  #commits = Promise.resolve(true)
  #failure: unknown = null
  /** The partition counts by topic with which this member has assigned the generation. Empty unless it is the leader. */
  #assignedCounts = new Map<string, number>()

  private constructor(remote: Remote, groupId: string, topics: readonly string[]) {
    this.#remote = remote
    this.groupId = groupId
    this.#topics = topics
    this.#member = new RawMember({
      groupId,
      strategies: STRATEGIES,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS
    })
  }

  static async open(remote: Remote, groupId: string, topics: readonly string[]): Promise<GroupMember> {
    return new GroupMember(await remote.another(), groupId, topics)
  }

  /** Until then, the member outlasts any outage. `leave` keeps its time limit. */
  retryUntil(signal: AbortSignal): void {
    this.#remote.retriesUntil = signal
  }

  /** Joins the next generation and resolves with the partitions of this member. `ended` is aborted when the group
   *  rebalances, or when the session is lost. The caller must then stop reading and join again. */
  async join(): Promise<{ readonly partitions: readonly TopicPartition[]; readonly ended: AbortSignal }> {
    this.#stopBeating()
    for (let failures = 0; ; failures++) {
      if (this.#failure !== null) throw this.#failure
      if (failures === JOINS_NOTED) this.#remote.noteWait(`group ${this.groupId} does not complete its rebalance`)
      if (!(await this.#requestJoin())) continue
      const request = this.#member.syncRequest(await this.#assign(this.#member.members))
      const synced = await this.#send(syncGroup, request, response => response.errorCode, REBALANCE_TIMEOUT_MS)
      if (this.#mustJoinAgain(synced.errorCode)) continue
      const { topics } = await this.#remote.persist(() => this.#remote.metadata([...this.#topics]))
      this.topicIds = new Map(topics.map(each => [each.name ?? '', each.topicId]))
      this.#positions.clear()
      this.#round = new AbortController()
      this.#timer = setTimeout(() => void this.#beat(1), HEARTBEAT_MS)
      const { assignedPartitions } =
        synced.assignment.length === 0 ? NOTHING : decodeAssignment(synced.assignment).assignment
      const partitions = assignedPartitions.flatMap(each =>
        each.partitions.map(partition => ({ topic: each.topic, partition }))
      )
      return { partitions, ended: this.#round.signal }
    }
  }

  /** Returns the committed offset of each partition, or -1 if the group has none. */
  async committed(partitions: readonly TopicPartition[]): Promise<readonly TopicPartitionOffset[]> {
    if (partitions.length === 0) return []
    const topics = byName(partitions, each => each.partition).map(({ name, partitions }) => ({
      name,
      partitionIndexes: partitions
    }))
    const request = { groupId: this.groupId, topics, requireStable: false }
    const { errorCode, topics: found } = await this.#remote.toCoordinator(
      this.groupId,
      offsetFetch,
      request,
      response => response.errorCode,
      { upTo: FETCH_ONE_GROUP }
    )
    throwIfError(errorCode, `group ${this.groupId}`, null, 'READ')
    const offsets = new Map(flattenNamed(found).map(each => [keyOf(each), each.committedOffset]))
    return partitions.map(each => ({ ...each, offset: offsets.get(keyOf(each)) ?? -1 }))
  }

  /** Sets the next offset to read in a partition. This offset is committed within a second, or earlier by `commit`. */
  position(at: TopicPartitionOffset): void {
    this.#positions.set(keyOf(at), at)
  }

  /** Commits all positions. Also waits for a commit that the heartbeat timer has started, because otherwise the member
   *  could leave before the coordinator has received that commit. If the group has rebalanced in the meantime, the
   *  commit is dropped and the result is false, because another member may have the partitions. */
  commit(): Promise<boolean> {
    this.#commits = this.#commits.then(() => this.#commitPositions())
    return this.#commits
  }

  async #commitPositions(): Promise<boolean> {
    const positions = [...this.#positions.values()]
    if (positions.length === 0) return true
    this.#positions.clear()
    const topics = byName(positions, ({ partition, offset }) => {
      return { partitionIndex: partition, committedOffset: offset, committedMetadata: '' }
    }).map(each => ({ ...each, topicId: this.topicIds.get(each.name) ?? ZERO_UUID }))
    const request = { ...this.#member.identity, generationIdOrMemberEpoch: this.#member.generationId, topics }
    const codeOf = (response: ResponseOf<typeof offsetCommit>): number => {
      return response.topics.flatMap(each => each.partitions).find(each => each.errorCode !== 0)?.errorCode ?? 0
    }
    const isReplaced = (code: number): boolean => code === ErrorCode.UNKNOWN_TOPIC_ID
    const response = await this.#remote.toCoordinator(this.groupId, offsetCommit, request, each =>
      isReplaced(codeOf(each)) ? ErrorCode.NONE : codeOf(each)
    )
    const code = codeOf(response)
    if (isReplaced(code)) {
      this.#round.abort()
      return false
    }
    if (!isRebalance(code) && code !== ErrorCode.NONE)
      throw new ResponseError(code, `group ${this.groupId}`, null, 'READ')
    return code === ErrorCode.NONE
  }

  /** Leaves the group at once, so that the other members do not have to wait until the session of this member ends. */
  async leave(): Promise<void> {
    this.#stopBeating()
    const request = this.#member.leaveRequest()
    // LeaveGroup needs a new connection. A JoinGroup request may still be waiting on the old connection, and a broker
    // responds to the requests of a connection in order.
    const remote = await this.#remote.another({ addresses: this.#remote.addresses })
    this.#remote.close()
    try {
      if (request.memberId === '') return
      await remote.toCoordinator(this.groupId, leaveGroup, request, response => response.errorCode)
    } finally {
      remote.close()
    }
  }

  /** Returns false if the member has to send JoinGroup again. */
  async #requestJoin(): Promise<boolean> {
    const request = this.#member.joinRequest(encodeSubscription(1, { topics: [...this.#topics], ownedPartitions: [] }))
    const joined = await this.#send(joinGroup, request, response => response.errorCode, REBALANCE_TIMEOUT_MS)
    this.#member.onJoinResponse(joined)
    if (joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED) return false
    if (joined.errorCode === ErrorCode.INCONSISTENT_GROUP_PROTOCOL) {
      const { type } = await groupInfo(this.#remote, this.groupId)
      const why =
        type === 'share' || type === 'streams'
          ? `it is a ${type} group`
          : 'its members use an assignment strategy other than range or roundrobin'
      throw new ResponseError(joined.errorCode, `group ${this.groupId}`, `${why}; choose another group`)
    }
    return !this.#mustJoinAgain(joined.errorCode)
  }

  /** Divides the partitions of each topic among the members that subscribe to it. Each member gets a range of
   *  consecutive partitions. */
  async #assign(members: RawMember['members']): Promise<MemberAssignment[]> {
    this.#assignedCounts = new Map()
    if (members.length === 0) return []
    const subscribed = members
      .map(({ memberId, metadata }) => ({ memberId, topics: decodeSubscription(metadata).subscription.topics }))
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
    const names = [...new Set(subscribed.flatMap(each => each.topics))]
    const { topics: known } = await this.#remote.persist(() => this.#remote.metadata(names))
    const assigned = new Map(members.map(each => [each.memberId, [] as { topic: string; partitions: number[] }[]]))
    for (const { name, partitions } of known) {
      this.#assignedCounts.set(name ?? '', partitions.length)
      const numbers = partitions.map(each => each.partitionIndex).sort((a, b) => a - b)
      const subscribers = subscribed.filter(each => each.topics.includes(name ?? ''))
      for (const [index, { memberId }] of subscribers.entries()) {
        const from = Math.ceil((numbers.length * index) / subscribers.length)
        const to = Math.ceil((numbers.length * (index + 1)) / subscribers.length)
        const share = numbers.slice(from, to)
        if (share.length > 0) assigned.get(memberId)?.push({ topic: name ?? '', partitions: share })
      }
    }
    return [...assigned].map(([memberId, assignedPartitions]) => {
      return { memberId, assignment: encodeAssignment(1, { assignedPartitions }) }
    })
  }

  /** The coordinator of a classic group does not watch the topics. A join by the leader starts the rebalance. */
  async #endRoundIfGrown(): Promise<void> {
    const round = this.#round
    const counts = this.#assignedCounts
    if (counts.size === 0) return
    const { topics } = await this.#remote.metadata([...counts.keys()])
    if (topics.some(each => each.partitions.length > counts.get(each.name ?? '')!)) round.abort()
  }

  async #beat(count: number): Promise<void> {
    const timer = this.#timer
    // Not awaited, so that a slow broker delays no heartbeat.
    if (count % HEARTBEATS_PER_METADATA === 0) this.#endRoundIfGrown().catch(ignore)
    try {
      await this.commit()
      const { errorCode } = await this.#send(heartbeat, this.#member.identity, response => response.errorCode)
      // The member has left or joined again meanwhile.
      if (this.#timer !== timer) return
      if (!this.#mustJoinAgain(errorCode)) {
        this.#timer = setTimeout(() => void this.#beat(count + 1), HEARTBEAT_MS)
        return
      }
    } catch (error) {
      this.#failure = error
    }
    this.#stopBeating()
    this.#round.abort()
  }

  #stopBeating(): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
  }

  /** Returns true if this member has to join the group again. Throws for errors that joining cannot fix. */
  #mustJoinAgain(code: number): boolean {
    if (code === ErrorCode.NONE) return false
    if (!isRebalance(code)) throw new ResponseError(code, `group ${this.groupId}`, null, 'READ')
    if (code === ErrorCode.UNKNOWN_MEMBER_ID) this.#member.memberId = ''
    return true
  }

  async #send<A extends Api>(
    api: A,
    request: RequestDraft<A>,
    codeOf: (response: ResponseOf<A>) => number,
    waitMs = 0
  ): Promise<ResponseOf<A>> {
    const options = waitMs === 0 ? {} : { timeoutMs: waitMs + SESSION_TIMEOUT_MS }
    return await this.#remote.toCoordinator(this.groupId, api, request, codeOf, options)
  }
}

const NOTHING = { assignedPartitions: [] as { topic: string; partitions: number[] }[] }

const isRebalance = (code: number): boolean => meaningOf(code) === 'rejoin'
