// BrokerHeartbeat, versions 0-2: keeps a broker's session alive. In this request, a broker can also ask to be unfenced
// or to stop (KIP-631). When the connection of a broker ends, the controller checks whether the broker is still
// running.
import { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import { handler } from '../base/handler.ts'

export const onBrokerHeartbeat = handler(brokerHeartbeat, async (request, context, { controller }) => {
  const { errorCode, isCaughtUp, isFenced, shouldShutDown } = await controller.heartbeat(request, context)
  return { errorCode, isCaughtUp, isFenced, shouldShutDown }
})
