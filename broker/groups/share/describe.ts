// ShareGroupDescribe for one group.
import type { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import type { ResponseDraft } from '../../../protocol/schema.ts'
import type { Context } from '../assigned/context.ts'
import { withNames } from '../assigned/subscriptions.ts'
import type { ShareGroupState } from './state.ts'

type Described = NonNullable<ResponseDraft<typeof shareGroupDescribe>['groups']>[number]

export function describeShareGroup(group: ShareGroupState, { topics }: Context): Described {
  return {
    assignorName: 'simple',
    members: Array.from(group.currents.all, ([memberId, { memberEpoch, assignedPartitions }]) => ({
      ...group.members.get(memberId),
      memberId,
      memberEpoch,
      assignment: { topicPartitions: withNames(assignedPartitions, topics) }
    }))
  }
}
