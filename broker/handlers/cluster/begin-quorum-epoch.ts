// BeginQuorumEpoch, versions 0-1: a new leader of the metadata quorum announces itself (KIP-595).
import { beginQuorumEpoch } from '../../../protocol/messages/begin-quorum-epoch.ts'
import { handler } from '../base/handler.ts'

export const onBeginQuorumEpoch = handler(beginQuorumEpoch, (request, _context, { controller }) =>
  controller.metadataLog.answers.onBegin(request)
)
