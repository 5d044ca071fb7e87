// A share group (KIP-932): its state, and what happens when the group or one of its topics is deleted.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type Context, type Job, Refusal } from '../assigned/context.ts'
import { deleteStates } from './partition-states.ts'
import { ShareGroupState } from './state.ts'

export class ShareGroup extends ShareGroupState {
  override topicsMayBeGone({ topics }: Context): void {
    this.unlistGone(topics)
  }

  override beforeDeletion(job: Job): Promise<number> {
    return this.inTurn(async () => {
      const failures = await deleteStates(this, job, this.listedTopicIds)
      const [failure] = failures instanceof Refusal ? [failures] : failures.values()
      return failure?.errorCode ?? ErrorCode.NONE
    })
  }
}
