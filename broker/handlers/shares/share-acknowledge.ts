// ShareAcknowledge, versions 1-2 (KIP-932). Responds when the acknowledgements are stored. Version 2 adds the renewal of
// locks (KIP-1222).
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { DONE } from '../../../replication/controller/decision.ts'
import type { TopicRefusal } from '../../fetch/read.ts'
import { handler } from '../base/handler.ts'
import { acknowledgeAll, locator, memberOf, type Needs, responseOf } from './share-requests.ts'

export const onShareAcknowledge = handler(
  shareAcknowledge,
  async (request, context, services: Needs, topicRefusal?: TopicRefusal) => {
    const member = memberOf(request, services)
    if ('errorCode' in member) return member
    const session = services.shares.sessions.resume(member, request.shareSessionEpoch)
    if ('errorCode' in session) return session
    const results = await Promise.all(
      acknowledgeAll(request, session, locator(member, services, topicRefusal), services)
    )
    // Clients expect a result for each partition of the request.
    for (const { topicId, partitions } of request.topics) {
      for (const { partitionIndex, acknowledgementBatches } of partitions) {
        if (acknowledgementBatches.length === 0) results.push({ topicId, partitionIndex, ...DONE })
      }
    }
    return responseOf(results, member, context, services)
  }
)
