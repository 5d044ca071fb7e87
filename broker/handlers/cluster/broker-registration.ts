// BrokerRegistration, versions 0-4: registers a broker and returns its broker epoch (KIP-631). The broker is fenced at
// first.
import { brokerRegistration } from '../../../protocol/messages/broker-registration.ts'
import { handler } from '../base/handler.ts'

export const onBrokerRegistration = handler(brokerRegistration, async (request, context, { controller }) => {
  const { errorCode, brokerEpoch } = await controller.registerBroker(request, context)
  return { errorCode, brokerEpoch }
})
