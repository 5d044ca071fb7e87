// ShareGroupHeartbeat and ShareGroupDescribe, version 1 (KIP-932).
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { JOIN_EPOCH } from '../../groups/assigned/group.ts'
import { describeShareGroup } from '../../groups/share/describe.ts'
import { ShareGroup } from '../../groups/share/group.ts'
import { shareFault, shareHeartbeat } from '../../groups/share/heartbeat.ts'
import { handler } from '../base/handler.ts'
import { describeEach, disabledFault } from '../groups/assigned-groups.ts'
import { clientOf } from '../groups/join-group.ts'

export const onShareGroupHeartbeat = handler(shareGroupHeartbeat, (request, context, services) => {
  const fault = disabledFault('share', services) ?? shareFault(request)
  if (fault) return fault
  return services.groups.ask(ShareGroup, request.groupId, request.memberEpoch === JOIN_EPOCH, (group, ofGroup) =>
    shareHeartbeat(group, ofGroup, request, clientOf(context))
  )
})

export const onShareGroupDescribe = handler(shareGroupDescribe, (request, context, services) =>
  describeEach({ type: 'share', of: ShareGroup, describe: describeShareGroup }, request, context, services)
)
