// AddRaftVoter, versions 0-1, RemoveRaftVoter and UpdateRaftVoter, version 0: change the voters of the metadata quorum
// (KIP-853). With version 1 of AddRaftVoter, the response may be sent before the change is committed.
import { addRaftVoter } from '../../../protocol/messages/add-raft-voter.ts'
import { removeRaftVoter } from '../../../protocol/messages/remove-raft-voter.ts'
import { updateRaftVoter } from '../../../protocol/messages/update-raft-voter.ts'
import { forwarded, handler } from '../base/handler.ts'

export const onAddRaftVoter = forwarded(
  addRaftVoter,
  (request, _context, { controller }) => controller.metadataLog.voterRequests.onAdd(request),
  null
)

export const onRemoveRaftVoter = forwarded(
  removeRaftVoter,
  (request, _context, { controller }) => controller.metadataLog.voterRequests.onRemove(request),
  null
)

export const onUpdateRaftVoter = handler(updateRaftVoter, (request, _context, { controller }) =>
  controller.metadataLog.voterRequests.onUpdate(request)
)
