// UnregisterBroker, version 0: removes a broker that will not return. If the broker is still running, it registers
// again.
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { forwarded } from '../base/handler.ts'

export const onUnregisterBroker = forwarded(
  unregisterBroker,
  ({ brokerId }, _context, { controller }) => controller.unregisterBroker(brokerId),
  null
)
