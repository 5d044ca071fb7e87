// StreamsGroupDescribe.
import { ErrorCode } from '../../protocol/errors.ts'
import { streamsGroupDescribe } from '../../protocol/messages/streams-group-describe.ts'
import { handler } from './handler.ts'

export const onStreamsGroupDescribe = handler(streamsGroupDescribe, request => ({
  groups: request.groupIds.map(groupId => ({ groupId, errorCode: ErrorCode.UNSUPPORTED_VERSION }))
}))
