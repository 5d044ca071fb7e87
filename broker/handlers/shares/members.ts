// ShareGroupHeartbeat and ShareGroupDescribe, version 1 (KIP-932).
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { JOIN_EPOCH } from '../../groups/assigned/group.ts'
import { describeShareGroup } from '../../groups/share/describe.ts'
import { ShareGroup } from '../../groups/share/group.ts'
import { shareHeartbeat, shareRefusal } from '../../groups/share/heartbeat.ts'
import { on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import { describeEach, describeGuard, disabledRefusal, heartbeatGuard } from '../groups/assigned.ts'
import { clientOf } from '../groups/classic.ts'

export const onShareGroupHeartbeat = handler({
  api: shareGroupHeartbeat,
  permissions: { group: on('GROUP', 'READ'), topic: on('TOPIC', 'DESCRIBE') },
  guard: heartbeatGuard<typeof shareGroupHeartbeat>(request => request.subscribedTopicNames ?? []),
  handle: (request, context, services) => {
    const refusal = disabledRefusal('share', services) ?? shareRefusal(request)
    if (refusal) return refusal
    return services.groups.ask(ShareGroup, request.groupId, request.memberEpoch === JOIN_EPOCH, (group, ofGroup) =>
      shareHeartbeat(group, ofGroup, request, clientOf(context))
    )
  }
})

export const onShareGroupDescribe = handler({
  api: shareGroupDescribe,
  permissions: { group: on('GROUP', 'DESCRIBE'), topic: on('TOPIC', 'DESCRIBE') },
  guard: describeGuard<typeof shareGroupDescribe>(({ members = [] }) =>
    members.flatMap(({ assignment }) => assignment?.topicPartitions ?? []).map(each => each.topicName)
  ),
  handle: (request, context, services) =>
    describeEach({ type: 'share', of: ShareGroup, describe: describeShareGroup }, request, context, services)
})
