// StreamsGroupHeartbeat.
import { ErrorCode } from '../../protocol/errors.ts'
import { streamsGroupHeartbeat } from '../../protocol/messages/streams-group-heartbeat.ts'
import { handler } from './handler.ts'

export const onStreamsGroupHeartbeat = handler(streamsGroupHeartbeat, () => ({
  errorCode: ErrorCode.UNSUPPORTED_VERSION
}))
