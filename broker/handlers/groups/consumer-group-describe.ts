// ConsumerGroupDescribe, versions 0-1 (KIP-848).
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { describeConsumers } from '../../groups/consumer/describe.ts'
import { ConsumerGroup } from '../../groups/consumer/group.ts'
import { handler } from '../base/handler.ts'
import { describeEach } from './assigned-groups.ts'

export const onConsumerGroupDescribe = handler(consumerGroupDescribe, (request, context, services) =>
  describeEach({ type: 'consumer', of: ConsumerGroup, describe: describeConsumers }, request, context, services)
)
