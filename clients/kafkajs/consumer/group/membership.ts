// Joins and leaves a classic consumer group, with the assigners of kafkajs. Stock members can be in the same group.
import type { GroupMemberAssignment, Logger, TopicPartitions } from 'kafkajs'
import { through } from '../../cluster/connections.ts'
import type { Coordinator } from '../../cluster/coordinator.ts'
import { type Exchange, type Failure, type JoinResponse, kafkajs } from '../../internals.ts'
import { ignore } from '../../waiting.ts'
import type { Settings } from '../settings.ts'
import type { Subscription } from './subscription.ts'

export interface Joined extends JoinResponse {
  readonly assignment: TopicPartitions[]
  /** The partition counts that the assignment is based on. */
  readonly sizes: ReadonlyMap<string, number>
}

const REJOIN_ERRORS = ['REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID']

/** True if the error, or its cause, says that the member's generation is over. */
export function requiresRejoin(error: unknown): boolean {
  const failure = error as Failure | undefined
  return [failure, failure?.cause as Failure | undefined].some(each => REJOIN_ERRORS.includes(each?.type ?? ''))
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
    const request = { groupId: this.#settings.groupId, memberId: this.#memberId }
    if (request.memberId !== '') await this.#coordinator.ask(broker => broker.leaveGroup(request)).catch(ignore)
  }

  async #join(): Promise<JoinResponse> {
    const { groupId, sessionTimeout, rebalanceTimeout, assigners } = this.#settings
    const groupProtocols = assigners.map(each => each.protocol({ topics: [...this.#subscription.topics.keys()] }))
    // A retry keeps the id that the first attempt was given. Otherwise the group waits for a member that does not exist.
    const keepId = (error: Failure): never => {
      this.#memberId = error.memberId ?? this.#memberId
      throw error
    }
    const keepingId = (exchange: Exchange): Exchange => ({
      ...exchange,
      response: { ...exchange.response, parse: decoded => exchange.response.parse(decoded).catch(keepId) }
    })
    const request = { groupId, sessionTimeout, rebalanceTimeout, groupProtocols }
    const response = await this.#coordinator.ask(broker =>
      through(broker, keepingId).joinGroup({ ...request, memberId: this.#memberId })
    )
    this.#memberId = response.memberId
    return response
  }

  async #sync(response: JoinResponse): Promise<Joined> {
    const { cluster, groupId } = this.#settings
    const { generationId, memberId, leaderId } = response
    await cluster.refresh().catch(ignore)
    const sizes = this.#subscription.sizes()
    const groupAssignment = memberId === leaderId ? await this.#assign(response) : []
    const request = { groupId, generationId, memberId, groupAssignment }
    const { memberAssignment } = await this.#coordinator.ask(broker => broker.syncGroup(request))
    const assigned = kafkajs.AssignerProtocol.MemberAssignment.decode(memberAssignment)?.assignment ?? {}
    const topics = this.#subscribedOf(Object.keys(assigned), response)
    return { ...response, sizes, assignment: topics.map(topic => ({ topic, partitions: assigned[topic]! })) }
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
