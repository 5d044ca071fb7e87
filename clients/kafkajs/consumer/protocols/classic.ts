// Joins and leaves a classic consumer group, in which every rebalance stops all members. Other clients can be members too.
import type { Assigner, GroupMember, GroupMemberAssignment, Logger } from 'kafkajs'
import { decodeAssignment } from '../../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import { closedError } from '../../../cluster/brokers.ts'
import type { Connection } from '../../../cluster/connection.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { ignore, SILENCE_MS } from '../../../cluster/waiting.ts'
import { type Failure, kafkajsErrorOf } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import type { RetryPolicy } from '../../retry-policy.ts'
import { describeMembers, failuresIn, type Membership, requiresRejoin, type Session } from '../group/membership.ts'
import type { Subscription } from '../group/subscription.ts'
import type { Identity } from '../identity.ts'
import type { Settings } from '../settings.ts'
import { defaultAssigners, type Previous } from './assigners.ts'

interface JoinResponse {
  readonly generationId: number
  readonly leaderId: string
  readonly memberId: string
  readonly groupProtocol: string
  readonly members: GroupMember[]
  /** A static leader that restarts keeps the group's assignment (KIP-814). */
  readonly skipAssignment: boolean
}

/** How much later than `rebalanceTimeout` the response to a join may arrive. */
const JOIN_MARGIN_MS = 5000
const NOTHING: Previous = { generationId: -1 }
/** The first version of JoinGroup with `groupInstanceId`. */
const STATIC_FROM = 5

/** By topic. The decoder of kafkajs returns an object, which loses a topic named `__proto__`. */
function assignedIn(bytes: Buffer): Map<string, number[]> {
  const topics = bytes.length === 0 ? [] : decodeAssignment(bytes).assignment.assignedPartitions
  return new Map(topics.map(each => [each.topic, each.partitions]))
}

export class ClassicMembership implements Membership {
  failure: Failure | undefined
  readonly #settings: Settings
  readonly #coordinator: Coordinator
  readonly #subscription: Subscription
  readonly #logger: Logger
  readonly #assigners: Assigner[]
  readonly #identity: Identity
  /** The connection of a request that waits for the other members. It can carry no other request meanwhile. */
  #joining: Connection | undefined
  /** The request for metadata that was sent just before the latest join. */
  #metadata: { sentMs: number; loaded: Promise<unknown> | undefined } | undefined
  #hasLeft = false
  #previous = NOTHING

  constructor(
    settings: Settings,
    coordinator: Coordinator,
    subscription: Subscription,
    identity: Identity,
    retryPolicy: RetryPolicy
  ) {
    const defaults = defaultAssigners(settings.cluster, retryPolicy, () => this.#previous)
    const isFree = ({ name }: Assigner): boolean => !settings.assigners.some(each => each?.name === name)
    this.#assigners = settings.assigners.flatMap(each => each ?? defaults.filter(isFree))
    this.#settings = settings
    this.#identity = identity
    this.#coordinator = coordinator
    this.#subscription = subscription
    this.#logger = settings.logger.namespace('ConsumerGroup')
  }

  async join(): Promise<Session | undefined> {
    this.failure = undefined
    try {
      await this.#subscription.search()
      const isReturning = this.#settings.groupInstanceId !== null && this.#identity.memberId === ''
      const session = await this.#sync(await this.#join())
      return isReturning && (await this.#isOutdated(session.member.memberId)) ? undefined : session
    } catch (error) {
      if (!requiresRejoin(error)) throw error
      if ((error as Failure).type === 'UNKNOWN_MEMBER_ID') {
        this.#identity.memberId = ''
        this.#previous = NOTHING
      }
      return undefined
    }
  }

  /** A static member gets its partitions back without a rebalance, even if a deploy has changed its topics. */
  async #isOutdated(memberId: string): Promise<boolean> {
    const members = await describeMembers(this.#coordinator, this.#settings.groupId)
    const assigned = members.map(each => ({
      isOwn: each.memberId === memberId,
      topics: assignedIn(each.memberAssignment)
    }))
    const countOf = (topic: string) => assigned.reduce((sum, each) => sum + (each.topics.get(topic)?.length ?? 0), 0)
    const own = [...(assigned.find(each => each.isOwn)?.topics.keys() ?? [])]
    if (own.some(each => !this.#subscription.topics.has(each))) return true
    return [...this.#subscription.shapes()].some(([topic, { size }]) => countOf(topic) < size)
  }

  async leave(keepsPartitions: boolean): Promise<void> {
    const { memberId } = this.#identity
    this.#hasLeft = true
    this.#joining?.abandon()
    if (memberId === '' || keepsPartitions) return
    const request = { groupId: this.#settings.groupId, memberId, members: [{ memberId }] }
    // The id stays for the next join, because a coordinator that fails before the next generation forgets the leave.
    await this.#coordinator
      .ask(async connection => {
        this.#coordinator.check((await connection.send(leaveGroup, request, { upTo: 4 })).errorCode)
      })
      .catch(ignore)
  }

  #askInRebalance<T>(request: (connection: Connection) => Promise<T>): Promise<T> {
    return this.#coordinator.ask(async connection => {
      if (this.#hasLeft) throw closedError()
      this.#joining = connection
      try {
        return await request(connection)
      } catch (error) {
        this.failure ??= kafkajsErrorOf(error)
        throw error
      } finally {
        this.#joining = undefined
      }
    })
  }

  async #join(): Promise<JoinResponse> {
    const {
      cluster,
      groupId,
      sessionTimeout: sessionTimeoutMs,
      rebalanceTimeout: rebalanceTimeoutMs,
      groupInstanceId
    } = this.#settings
    const protocols = this.#assigners
      .map(each => each.protocol({ topics: [...this.#subscription.topics.keys()] }))
      .map(({ name, metadata }) => ({ name, metadata: bytesOf(metadata) }))
    const request = {
      groupId,
      groupInstanceId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType: 'consumer',
      protocols
    }
    const timeoutMs = Math.max(
      cluster.transport.requestTimeoutMs,
      (rebalanceTimeoutMs || sessionTimeoutMs) + JOIN_MARGIN_MS
    )
    const versions = groupInstanceId === null ? { upTo: 6 } : { from: STATIC_FROM }
    const { generationId, leader, memberId, protocolName, members, skipAssignment } = await this.#askInRebalance(
      async connection => {
        const send = () => {
          const { memberId } = this.#identity
          // Without an id, the response is usually a request to join again.
          const loaded =
            memberId === '' ? undefined : cluster.load([...cluster.targetTopics], false, connection).catch(ignore)
          this.#metadata = { sentMs: performance.now(), loaded }
          return connection.send(joinGroup, { ...request, memberId }, { ...versions, timeoutMs })
        }
        let response = await send()
        if (response.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
          // A retry keeps this id. Otherwise the group waits for a member that does not exist.
          this.#identity.memberId = response.memberId
          response = await send()
        }
        this.#coordinator.check(response.errorCode)
        return response
      }
    )
    this.#identity.memberId = memberId
    return {
      generationId,
      leaderId: leader,
      skipAssignment,
      memberId,
      groupProtocol: protocolName!,
      members: members.map(({ metadata, ...ids }) => ({ ...ids, memberMetadata: metadata }))
    }
  }

  async #sync(response: JoinResponse): Promise<Session> {
    const { cluster, groupId, groupInstanceId } = this.#settings
    const { generationId, memberId, leaderId, groupProtocol, skipAssignment } = response
    const identity = { groupId, generationId, memberId, groupInstanceId }
    const { sentMs, loaded } = this.#metadata!
    // The topics may have changed while the join has waited for other members.
    if (performance.now() > sentMs + SILENCE_MS || !(await loaded)) await cluster.refresh().catch(ignore)
    if (this.#hasLeft) throw closedError()
    const shapes = this.#subscription.shapes()
    const groupAssignment = memberId === leaderId && !skipAssignment ? await this.#assign(response) : []
    const assignments = groupAssignment.map(each => ({
      memberId: each.memberId,
      assignment: bytesOf(each.memberAssignment)
    }))
    const memberAssignment = await this.#askInRebalance(async connection => {
      const synced = await connection.send(syncGroup, { ...identity, assignments }, { upTo: 4 })
      this.#coordinator.check(synced.errorCode)
      return synced.assignment
    })
    const assigned = assignedIn(memberAssignment)
    const topics = this.#subscribedOf([...assigned.keys()], response)
    // A topic that this member does not know yet changes the shapes when it appears, and so causes another join.
    const assignment = topics.map(topic => ({
      topic,
      topicId: shapes.get(topic)?.topicId,
      partitions: assigned.get(topic)!
    }))
    this.#previous = { generationId }
    return {
      member: { groupId, memberId, groupGenerationId: generationId },
      leaderId,
      groupProtocol,
      assignment,
      shapes,
      keepsOffsets: true,
      timing: this.#settings,
      heartbeat: async (connection, { partitions, maxWaitMs }) => {
        const timeoutMs = maxWaitMs + cluster.transport.requestTimeoutMs
        const { errorCode, metadataVersion } = await connection.send(
          heartbeat,
          { ...identity, maxWaitMs, handlerFailures: failuresIn(partitions) },
          { timeoutMs }
        )
        this.#coordinator.check(errorCode)
        return metadataVersion
      }
    }
  }

  #assign({ groupProtocol, members }: JoinResponse): Promise<GroupMemberAssignment[]> {
    const assigner = this.#assigners.find(each => each.name === groupProtocol)
    if (assigner === undefined)
      throw new kafkajs.KafkaJSNonRetriableError(
        `The group uses the assigner ${groupProtocol}, which this member lacks`
      )
    return assigner.assign({ members, topics: [...this.#subscription.topics.keys()] })
  }

  /** A leader with stock kafkajs distributes its own topics, whatever the others have subscribed to. */
  #subscribedOf(assignedTopics: string[], { generationId, memberId }: JoinResponse): string[] {
    const { groupId, emitter } = this.#settings
    const { topics } = this.#subscription
    this.#subscription.follow(assignedTopics)
    const topicsNotSubscribed = assignedTopics.filter(each => !topics.has(each))
    if (topicsNotSubscribed.length > 0) {
      const topicsSubscribed = [...topics.keys()]
      const payload = { groupId, generationId, memberId, assignedTopics, topicsSubscribed, topicsNotSubscribed }
      emitter.emit('consumer.received_unsubscribed_topics', payload)
      this.#logger.warn('Consumer group received unsubscribed topics', payload)
    }
    return assignedTopics.filter(each => topics.has(each))
  }
}

/** kafkajs also takes text from an assigner. */
function bytesOf(value: Buffer | undefined): Buffer {
  return Buffer.from(value ?? '')
}
