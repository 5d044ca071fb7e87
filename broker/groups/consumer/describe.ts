// ConsumerGroupDescribe for one group.
import type { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import type { ResponseDraft } from '../../../protocol/schema.ts'
import type { Context } from '../assigned/context.ts'
import { withNames } from '../assigned/subscriptions.ts'
import type { ConsumerState } from './state.ts'

type Described = NonNullable<ResponseDraft<typeof consumerGroupDescribe>['groups']>[number]

/** The protocol that a member uses (KIP-1099). */
const MemberType = { CLASSIC: 0, CONSUMER: 1 } as const

export function describeConsumers(group: ConsumerState, context: Context): Described {
  const { topics } = context
  return {
    assignorName: group.assignorName(context),
    members: Array.from(group.members.all, ([memberId, member]) => ({
      ...member,
      memberId,
      memberEpoch: group.currents.get(memberId)?.memberEpoch,
      assignment: { topicPartitions: withNames(group.heldBy(memberId), topics) },
      targetAssignment: { topicPartitions: withNames(group.targets.get(memberId)?.topicPartitions ?? [], topics) },
      memberType: member.classicMemberMetadata ? MemberType.CLASSIC : MemberType.CONSUMER
    }))
  }
}
