// Guards of ConsumerGroupHeartbeat and ConsumerGroupDescribe.

import type { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import type { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import type { Guard } from './check.ts'

export const guardConsumerGroupHeartbeat: Guard<typeof consumerGroupHeartbeat, 'group' | 'topic'> = (request, check) =>
  check.pass(request)

export const guardConsumerGroupDescribe: Guard<typeof consumerGroupDescribe, 'group' | 'topic'> = (request, check) =>
  check.pass(request)
