// The default assigners of a classic group, under the names that kafkajs, librdkafka and Kafka's Java client offer.
import type { Assigner, GroupMember } from 'kafkajs'
import {
  decodeSubscription,
  encodeAssignment,
  encodeSubscription
} from '../../../../protocol/cluster/consumer-protocol.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import type { Cluster } from '../../cluster.ts'
import type { RetryPolicy } from '../../retry-policy.ts'
import { assignRanges, assignRoundRobin, type Subscriber } from './assignment.ts'

const STRATEGIES = { RoundRobinAssigner: assignRoundRobin, roundrobin: assignRoundRobin, range: assignRanges }

export interface Previous {
  readonly generationId: number
}

type Member = GroupMember & { readonly groupInstanceId?: string | null }

export function defaultAssigners(cluster: Cluster, retryPolicy: RetryPolicy, previous: () => Previous): Assigner[] {
  return Object.entries(STRATEGIES).map(([name, strategy]) => ({
    name,
    version: 0,
    protocol: ({ topics }) => ({ name, metadata: encodeSubscription(0, { topics, userData: userDataOf(previous()) }) }),
    async assign({ members, topics: own }) {
      const idOf = (member: Member): string => member.groupInstanceId ?? member.memberId
      const sorted = members.toSorted((one, other) => (idOf(one) < idOf(other) ? -1 : 1))
      const subscribers = sorted.map(each => subscriberOf(each, own))
      const topics = [...new Set([...own, ...subscribers.flatMap(each => [...each.topics])])]
      const others = topics.filter(each => !own.includes(each))
      if (others.length > 0) await retryPolicy.repeat(() => cluster.load(others))
      const owners = strategy(subscribers, new Map(topics.map(each => [each, cluster.partitionCount(each)])))
      return sorted.map(({ memberId }, index) => {
        const assignedPartitions = Array.from(owners, ([topic, list]) => ({
          topic,
          partitions: list.flatMap((owner, partition) => (owner === subscribers[index] ? partition : []))
        })).filter(each => each.partitions.length > 0)
        return { memberId, memberAssignment: encodeAssignment(0, { assignedPartitions, userData: Buffer.alloc(0) }) }
      })
    }
  }))
}

/** The generation makes each join differ from the last, so that a follower which has found new partitions starts a
 *  rebalance. A leader of an older release decodes these bytes as a subscription. */
function userDataOf({ generationId }: Previous): Buffer {
  return encodeSubscription(2, { generationId })
}

/** A custom assigner of the same name may have any format. As in kafkajs, its member gets the leader's topics. */
function subscriberOf({ memberMetadata }: Member, leaderTopics: string[]): Subscriber {
  return { topics: new Set(subscriptionIn(memberMetadata)?.topics ?? leaderTopics) }
}

function subscriptionIn(bytes: Buffer | undefined) {
  try {
    return bytes?.length ? decodeSubscription(bytes).subscription : null
  } catch (error) {
    return ignoreFailure(error)
  }
}
