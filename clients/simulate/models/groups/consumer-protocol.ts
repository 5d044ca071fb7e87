// The requests of a member of a consumer group (KIP-848). It subscribes by names or by a regular expression.
import { consumerGroupHeartbeat } from '../../../../protocol/messages/consumer-group-heartbeat.ts'
import { byTopic } from '../../checkers/groups/partition-keys.ts'
import type { Dice } from '../../world/random.ts'
import type { CoordinatorLink } from '../coordinator-link.ts'
import { FIXED_FEED, GROWING_FEED, LATE_FEED } from './feeds.ts'
import { type Assignment, HeartbeatProtocol, type HeartbeatResult, REBALANCE_MS } from './group-protocol.ts'

interface Subscription {
  readonly topics: readonly string[]
  /** If this regular expression is not empty, the member subscribes with it instead of the topic names. */
  readonly regex: string
}

const SUBSCRIPTIONS: readonly Subscription[] = [
  { topics: [GROWING_FEED, FIXED_FEED], regex: '' },
  { topics: [GROWING_FEED, FIXED_FEED], regex: 'feed-(growing|fixed|lat)' },
  { topics: [GROWING_FEED, LATE_FEED], regex: '' },
  { topics: [GROWING_FEED, FIXED_FEED, LATE_FEED], regex: 'feed-.*' }
]

export class ConsumerProtocol extends HeartbeatProtocol {
  protected readonly api = consumerGroupHeartbeat
  readonly #dice: Dice
  readonly #assignor: string | null
  #subscription: Subscription

  constructor(link: CoordinatorLink, instanceId: string | null, dice: Dice) {
    super(link, instanceId)
    this.#dice = dice
    this.#assignor = dice.pick([null, null, 'uniform', 'range'])
    this.#subscription = dice.pick(SUBSCRIPTIONS)
  }

  get topics(): readonly string[] {
    return this.#subscription.topics
  }

  resubscribe(): void {
    this.#subscription = this.#dice.pick(SUBSCRIPTIONS)
  }

  protected async send(owned: Assignment): Promise<HeartbeatResult | null> {
    const { link, memberId, instanceId } = this
    const { topics, regex } = this.#subscription
    const topicPartitions = byTopic(owned.active).map(({ topic, partitions }) => {
      return { topicId: link.courier.topicIdOf(topic), partitions }
    })
    const response = await link.ask(this.api, 1, {
      groupId: link.groupId,
      memberId,
      memberEpoch: this.epoch,
      instanceId,
      ...this.ifChanged({ rebalanceTimeoutMs: REBALANCE_MS, serverAssignor: this.#assignor }),
      ...this.ifChanged({ subscribedTopicNames: regex === '' ? [...topics] : [] }),
      ...this.ifChanged({ subscribedTopicRegex: regex }),
      ...this.ifChanged({ topicPartitions })
    })
    return response && { ...response, assignment: await this.assignmentOf(response.assignment?.topicPartitions) }
  }
}
