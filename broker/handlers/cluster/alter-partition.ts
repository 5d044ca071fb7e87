// AlterPartition, versions 2-3: a leader asks the controller to change the in-sync replicas (KIP-497).
import { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import { handler } from '../base/handler.ts'

export const onAlterPartition = handler(alterPartition, (request, _context, { controller }) =>
  controller.alterPartition(request)
)
