// The records of a share group (KIP-932).
import { AssignedGroup } from '../assigned/group.ts'
import { Subscriptions } from '../assigned/subscriptions.ts'

export class ShareGroup extends AssignedGroup {
  readonly type = 'share'
  readonly subscriptions = new Subscriptions(() => {
    this.topicsVersion = -1
  })
  readonly head = this.table('ShareGroupMetadata')
  readonly partitions = this.table('ShareGroupStatePartitionMetadata')
  readonly members = this.table('ShareGroupMemberMetadata', this.subscriptions.watch)
  readonly targetHead = this.table('ShareGroupTargetAssignmentMetadata')
  readonly targets = this.table('ShareGroupTargetAssignmentMember')
  readonly currents = this.table('ShareGroupCurrentMemberAssignment', this.watchProgress)

  subscribedTopics(): ReadonlySet<string> {
    return new Set([...this.subscriptions.all].flatMap(({ names }) => [...names]))
  }
}
