// AssignReplicasToDirs, version 0: a broker reports the log directories of its replicas (KIP-858).
import { assignReplicasToDirs } from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import { decideAssignReplicasToDirs } from '../../../replication/controller/replica-directories.ts'
import { handler } from '../base/handler.ts'

export const onAssignReplicasToDirs = handler(assignReplicasToDirs, (request, _context, { controller }) =>
  controller.decide((image, rules) => decideAssignReplicasToDirs(image, request, rules))
)
