// AlterPartitionReassignments, versions 0-1: begins, changes or cancels reassignments (KIP-455). The response means
// that the metadata contains the reassignments, not that the reassignments are complete. Version 1 can forbid a change
// of the replication factor (KIP-860).
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { decideAlterPartitionReassignments } from '../../../replication/controller/reassignments.ts'
import { forwarded } from '../base/handler.ts'

export const onAlterPartitionReassignments = forwarded(
  alterPartitionReassignments,
  (request, _context, { controller }) =>
    controller.decideAndShow((image, rules) => decideAlterPartitionReassignments(image, request, rules)),
  null
)
