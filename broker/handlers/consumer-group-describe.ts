// ConsumerGroupDescribe.
import { ErrorCode } from '../../protocol/errors.ts'
import { consumerGroupDescribe } from '../../protocol/messages/consumer-group-describe.ts'
import { handler } from './handler.ts'

export const onConsumerGroupDescribe = handler(consumerGroupDescribe, request => ({
  groups: request.groupIds.map(groupId => ({ groupId, errorCode: ErrorCode.UNSUPPORTED_VERSION }))
}))
