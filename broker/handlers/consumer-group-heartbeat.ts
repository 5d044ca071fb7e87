// ConsumerGroupHeartbeat.
import { ErrorCode } from '../../protocol/errors.ts'
import { consumerGroupHeartbeat } from '../../protocol/messages/consumer-group-heartbeat.ts'
import { handler } from './handler.ts'

export const onConsumerGroupHeartbeat = handler(consumerGroupHeartbeat, () => ({
  errorCode: ErrorCode.UNSUPPORTED_VERSION
}))
