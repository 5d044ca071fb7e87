// Guards of StreamsGroupHeartbeat and StreamsGroupDescribe.

import type { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import type { Guard } from './check.ts'

export const guardStreamsGroupHeartbeat: Guard<typeof streamsGroupHeartbeat, 'group' | 'topic'> = (request, check) =>
  check.pass(request)

export const guardStreamsGroupDescribe: Guard<typeof streamsGroupDescribe, 'group' | 'topic'> = (request, check) =>
  check.pass(request)
