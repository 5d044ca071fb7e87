// Keeps a worker in its share group, and finds the leaders of the partitions that the coordinator assigns to the
// worker. Heartbeats and metadata requests repeat independently, so that the worker finds a new leader even while the
// coordinator is unavailable.
import type { Address } from '../../broker/net/network.ts'
import type { Clock, Timer } from '../../broker/runtime/clock.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { shareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { meaningOf } from '../cluster/errors.ts'
import { type ClusterMetadata, type Remote, ResponseError } from '../operations/requests/remote.ts'
import { RETRY_MS } from './held-locks.ts'
import type { SharePartition } from './lock.ts'

export interface Routes {
  /** The partitions to fetch from that have a leader. */
  readonly partitions: readonly (SharePartition & { readonly leader: Address })[]
  readonly brokers: readonly Address[]
  /** The brokers that lead any partition of the topics. */
  readonly leaders: readonly Address[]
}

export interface MembershipOptions {
  readonly remote: Remote
  readonly clock: Clock
  readonly groupId: string
  readonly memberId: string
  readonly topics: readonly string[]
  readonly onRoutes: (routes: Routes) => void
  /** Called when a request fails. The request is retried later. */
  readonly onFailure: (error: Error) => void
  /** The worker fetches from a new topic of a known name only when this has resolved. */
  readonly onRecreated: (topic: string) => Promise<void>
}

type Heartbeat = ResponseOf<typeof shareGroupHeartbeat>

const JOINING_EPOCH = 0
const LEAVING_EPOCH = -1
const FIRST_INTERVAL_MS = 20
const INTERVAL_GROWTH = 1.5
/** Up to this number of partitions, a worker fetches from all of them. Apache Kafka may assign a partition to a single
 *  member, so that its jobs wait while that member is busy, but leaders serve any member. */
const ALL_PARTITIONS_MAX = 64

export class Membership {
  readonly #o: MembershipOptions
  #epoch = JOINING_EPOCH
  #assignment: NonNullable<Heartbeat['assignment']>['topicPartitions'] = []
  #intervalMs = FIRST_INTERVAL_MS
  #heartbeatTimer: Timer | null = null
  #routesTimer: Timer | null = null
  #isFindingRoutes = false
  #hasLeft = false
  /** Topic name -> the id in the latest metadata. */
  readonly #topicIds = new Map<string, string>()

  constructor(options: MembershipOptions) {
    this.#o = options
  }

  /** Rejects if the coordinator refuses the first heartbeat. */
  async join(): Promise<void> {
    await this.#heartbeat()
    this.#scheduleHeartbeat(this.#intervalMs)
  }

  async leave(): Promise<void> {
    this.#hasLeft = true
    this.#heartbeatTimer?.cancel()
    this.#routesTimer?.cancel()
    // A failure is ignored, because the coordinator then removes the member after its session timeout.
    await this.#send(LEAVING_EPOCH).catch(() => {})
  }

  /** Looks up the partition leaders again after a pause. */
  refreshRoutes(): void {
    if (this.#hasLeft) return
    this.#routesTimer ??= this.#o.clock.after(RETRY_MS, () => {
      this.#routesTimer = null
      void this.#findRoutes()
    })
  }

  #send(memberEpoch: number): Promise<Heartbeat> {
    const { remote, groupId, memberId, topics } = this.#o
    // Every heartbeat names the topics, which makes the coordinator resend the assignment. So a lost response does no
    // harm.
    const request = { groupId, memberId, memberEpoch, subscribedTopicNames: topics }
    return remote.toCoordinator(groupId, shareGroupHeartbeat, request, response => response.errorCode)
  }

  #scheduleHeartbeat(afterMs: number): void {
    if (this.#hasLeft) return
    this.#heartbeatTimer = this.#o.clock.after(afterMs, () => {
      this.join().catch(error => {
        this.#o.onFailure(error)
        this.#scheduleHeartbeat(RETRY_MS)
      })
    })
  }

  async #heartbeat(): Promise<void> {
    const { errorCode, errorMessage, memberEpoch, assignment, heartbeatIntervalMs } = await this.#send(this.#epoch)
    const { GROUP_ID_NOT_FOUND } = ErrorCode
    const isRemoved = meaningOf(errorCode) === 'rejoin' || errorCode === GROUP_ID_NOT_FOUND
    if (isRemoved && this.#epoch !== JOINING_EPOCH) {
      this.#epoch = JOINING_EPOCH
      this.#intervalMs = FIRST_INTERVAL_MS
      return
    }
    if (errorCode !== ErrorCode.NONE) {
      const otherType = 'the name belongs to a group that is not a share group; choose another name for the queue'
      const message = errorCode === GROUP_ID_NOT_FOUND ? otherType : errorMessage
      throw new ResponseError(errorCode, `group ${this.#o.groupId}`, message, 'READ')
    }
    this.#epoch = memberEpoch
    this.#assignment = assignment?.topicPartitions ?? this.#assignment
    // The heartbeat interval starts short and grows to the coordinator's value. The assignment is often ready soon
    // after the join, and a new member would otherwise wait a full interval for the assignment.
    this.#intervalMs = Math.min(heartbeatIntervalMs, this.#intervalMs * INTERVAL_GROWTH)
    void this.#findRoutes()
  }

  async #findRoutes(): Promise<void> {
    if (this.#isFindingRoutes || this.#hasLeft) return
    this.#isFindingRoutes = true
    try {
      const metadata = await this.#o.remote.metadata(this.#o.topics)
      await this.#prepareRecreated(metadata)
      if (!this.#hasLeft) this.#o.onRoutes(this.#routesIn(metadata))
    } catch (error) {
      this.#o.onFailure(error as Error)
    }
    this.#isFindingRoutes = false
  }

  #routesIn({ brokers, topics }: ClusterMetadata): Routes {
    const total = topics.reduce((sum, each) => sum + each.partitions.length, 0)
    // Before the first assignment, the partitions may have no share state yet.
    const usesAll = this.#assignment.length > 0 && total <= ALL_PARTITIONS_MAX
    const partitions = topics.flatMap(({ name, topicId, errorCode, partitions: known }) => {
      const topic = name ?? ''
      if (errorCode !== ErrorCode.NONE) this.#o.onFailure(new ResponseError(errorCode, `topic ${topic}`, null, 'READ'))
      const leaderIds = new Map(known.map(each => [each.partitionIndex, each.leaderId]))
      const assigned = this.#assignment.find(each => each.topicId === topicId)?.partitions ?? []
      return (usesAll ? [...leaderIds.keys()] : assigned).flatMap(partition => {
        const leader = brokers.find(each => each.nodeId === leaderIds.get(partition))
        if (leader !== undefined) return [{ topic, topicId, partition, leader }]
        this.#o.onFailure(new ResponseError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${topic}, partition ${partition}`))
        return []
      })
    })
    const leading = new Set(topics.flatMap(topic => topic.partitions.map(each => each.leaderId)))
    return { partitions, brokers, leaders: brokers.filter(each => leading.has(each.nodeId)) }
  }

  async #prepareRecreated({ topics }: ClusterMetadata): Promise<void> {
    for (const { name, topicId, errorCode } of topics) {
      if (errorCode !== ErrorCode.NONE || name === null) continue
      if ((this.#topicIds.get(name) ?? topicId) !== topicId) await this.#o.onRecreated(name)
      this.#topicIds.set(name, topicId)
    }
  }
}
