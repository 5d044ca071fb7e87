// AllocateProducerIds, version 0: gives a broker the next block of producer ids (KIP-730).
import { allocateProducerIds } from '../../../protocol/messages/allocate-producer-ids.ts'
import { handler } from '../base/handler.ts'

export const onAllocateProducerIds = handler(allocateProducerIds, async (request, _context, { controller }) => {
  const { brokerId, brokerEpoch } = request
  const { errorCode, producerIdStart, producerIdLen } = await controller.allocateProducerIds(brokerId, brokerEpoch)
  return { errorCode, producerIdStart, producerIdLen }
})
