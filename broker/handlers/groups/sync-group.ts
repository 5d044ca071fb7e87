// SyncGroup, versions 0-5. The response is sent when the leader's assignment is stored.
import { ErrorCode } from '../../../protocol/errors.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { handler } from '../base/handler.ts'

/** The first version in which members must send their protocol (KIP-559). */
const PROTOCOL_REQUIRED_SINCE = 5

export const onSyncGroup = handler(syncGroup, (request, { apiVersion }, { groups }) => {
  const isSilent = request.protocolType === null || request.protocolName === null
  if (apiVersion >= PROTOCOL_REQUIRED_SINCE && isSilent) return { errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL }
  return groups.syncGroup(request)
})
