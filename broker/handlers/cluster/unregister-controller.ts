// UnregisterController, version 0: removes a controller that will not return (KIP-1312). If the controller is still
// running, it registers again.
import { unregisterController } from '../../../protocol/messages/unregister-controller.ts'
import { decideUnregisterController } from '../../../replication/controller/activation.ts'
import { forwarded } from '../base/handler.ts'

export const onUnregisterController = forwarded(
  unregisterController,
  ({ controllerId }, _context, { controller, nodeId }) =>
    controller.decide(image => decideUnregisterController(image, controllerId, nodeId)),
  null
)
