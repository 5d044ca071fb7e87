// Joins and leaves a classic consumer group, with the assigners of kafkajs. Stock members can be in the same group.
import type { GroupMember, GroupMemberAssignment, Logger, TopicPartitions } from 'kafkajs'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { ignore } from '../../../cluster/waiting.ts'
import type { Failure } from '../../errors.ts'
import { means } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import type { Settings } from '../settings.ts'
import type { Subscription } from './subscription.ts'

interface JoinResponse {
  readonly generationId: number
  readonly leaderId: string
  readonly memberId: string
  readonly groupProtocol: string
  readonly members: GroupMember[]
}

export interface Joined extends JoinResponse {
  readonly assignment: TopicPartitions[]
  /** The partition counts that the assignment is based on. */
  readonly sizes: ReadonlyMap<string, number>
}

/** How much later than `rebalanceTimeout` the response to a join may arrive. */
const JOIN_MARGIN_MS = 5000

/** True if the error, or its cause, says that the member's generation is over. */
export function requiresRejoin(error: unknown): boolean {
  const failure = error as Failure | undefined
  return [failure, failure?.cause as Failure | undefined].some(each => means(each, 'rejoin'))
}

export class Membership {
  readonly #settings: Settings
  readonly #coordinator: Coordinator
  readonly #subscription: Subscription
  readonly #logger: Logger
  #memberId = ''

  constructor(settings: Settings, coordinator: Coordinator, subscription: Subscription) {
    this.#settings = settings
    this.#coordinator = coordinator
    this.#subscription = subscription
    this.#logger = settings.logger.namespace('ConsumerGroup')
  }

  /** Undefined if another rebalance has begun in the meantime. */
  async join(): Promise<Joined | undefined> {
    try {
      await this.#subscription.search()
      return await this.#sync(await this.#join())
    } catch (error) {
      if (!requiresRejoin(error)) throw error
      if ((error as Failure).type === 'UNKNOWN_MEMBER_ID') this.#memberId = ''
      return undefined
    }
  }

  /** If this fails, the coordinator removes the member after its session timeout. */
  async leave(): Promise<void> {
    const memberId = this.#memberId
    if (memberId === '') return
    const request = { groupId: this.#settings.groupId, memberId, members: [{ memberId }] }
    await this.#coordinator
      .ask(async connection =>
        this.#coordinator.check((await connection.send(leaveGroup, request, { upTo: 4 })).errorCode)
      )
      .catch(ignore)
  }

  async #join(): Promise<JoinResponse> {
    const {
      cluster,
      groupId,
      sessionTimeout: sessionTimeoutMs,
      rebalanceTimeout: rebalanceTimeoutMs,
      assigners
    } = this.#settings
    const protocols = assigners.map(each => each.protocol({ topics: [...this.#subscription.topics.keys()] }))
    const request = { groupId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType: 'consumer', protocols }
    const timeoutMs = Math.max(
      cluster.transport.requestTimeoutMs,
      (rebalanceTimeoutMs || sessionTimeoutMs) + JOIN_MARGIN_MS
    )
    const { generationId, leader, memberId, protocolName, members } = await this.#coordinator.ask(async connection => {
      const send = () => connection.send(joinGroup, { ...request, memberId: this.#memberId }, { upTo: 6, timeoutMs })
      let response = await send()
      if (response.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
        // A retry keeps this id. Otherwise the group waits for a member that does not exist.
        this.#memberId = response.memberId
        response = await send()
      }
      this.#coordinator.check(response.errorCode)
      return response
    })
    this.#memberId = memberId
    return {
      generationId,
      leaderId: leader,
      memberId,
      groupProtocol: protocolName!,
      members: members.map(({ metadata, ...ids }) => ({ ...ids, memberMetadata: metadata }))
    }
  }

  async #sync(response: JoinResponse): Promise<Joined> {
    const { cluster, groupId } = this.#settings
    const { generationId, memberId, leaderId } = response
    await cluster.refresh().catch(ignore)
    const sizes = this.#subscription.sizes()
    const groupAssignment = memberId === leaderId ? await this.#assign(response) : []
    const assignments = groupAssignment.map(each => ({ memberId: each.memberId, assignment: each.memberAssignment }))
    const memberAssignment = await this.#coordinator.ask(async connection => {
      const synced = await connection.send(syncGroup, { groupId, generationId, memberId, assignments }, { upTo: 4 })
      this.#coordinator.check(synced.errorCode)
      return synced.assignment
    })
    const assigned = kafkajs.AssignerProtocol.MemberAssignment.decode(memberAssignment)?.assignment ?? {}
    const topics = this.#subscribedOf(Object.keys(assigned), response)
    // kafkajs reports the partitions in the order of their texts.
    return { ...response, sizes, assignment: topics.map(topic => ({ topic, partitions: assigned[topic]!.sort() })) }
  }

  #assign({ groupProtocol, members }: JoinResponse): Promise<GroupMemberAssignment[]> {
    const assigner = this.#settings.assigners.find(each => each.name === groupProtocol)
    if (assigner === undefined)
      throw new kafkajs.KafkaJSNonRetriableError(
        `The group uses the assigner ${groupProtocol}, which this member lacks`
      )
    return assigner.assign({ members, topics: [...this.#subscription.topics.keys()] })
  }

  /** The default assigner distributes the topics of the group's leader, whatever the others have subscribed to. */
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
