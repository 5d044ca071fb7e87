// EndQuorumEpoch, versions 0-1: the leader of the metadata quorum resigns and names preferred successors (KIP-595).
import { endQuorumEpoch } from '../../../protocol/messages/end-quorum-epoch.ts'
import { handler } from '../base/handler.ts'

export const onEndQuorumEpoch = handler(endQuorumEpoch, (request, _context, { controller }) =>
  controller.metadataLog.answers.onEnd(request)
)
