// Guards of StreamsGroupHeartbeat and StreamsGroupDescribe.

import type { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { type Topology, topicsIn } from '../../groups/streams/topology.ts'
import { describeGuard, heartbeatGuard } from './assigned-groups-rights.ts'

export const guardStreamsGroupHeartbeat = heartbeatGuard<typeof streamsGroupHeartbeat>(({ topology }) =>
  topology ? topicsIn(topology) : []
)

export const guardStreamsGroupDescribe = describeGuard<typeof streamsGroupDescribe>(({ topology }) =>
  topology ? [...topicsIn(topology as Topology)] : []
)
