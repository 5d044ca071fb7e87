// Repairs a producer that has mixed up its seed with another broker. If the connection to its seed, broker 1, closes
// during a refresh of the metadata, kafkajs gives the id 1 to its object for broker 2. It then sends broker 2 the records
// for broker 1. If 2 is its gateway, there are none, and a response without an error would resolve the send.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { metadata } from '../../../../protocol/messages/metadata.ts'
import type { produce } from '../../../../protocol/messages/produce.ts'
import type { ResponseDraft } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'

/** For a request without topics. kafkajs looks for errors only in the entries of partitions. */
export const REFUSAL_OF_EMPTY_REQUEST: ResponseDraft<typeof produce> = {
  responses: [{ name: '', partitionResponses: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, baseOffset: -1 }] }]
}

/** kafkajs replaces its object for a broker whose rack has changed. So the broker is listed with another rack first. */
export function withReplacedBroker(
  response: ResponseDraft<typeof metadata>,
  nodeId: BrokerId
): ResponseDraft<typeof metadata> {
  const brokers = (response.brokers ?? []).flatMap(each =>
    each.nodeId === nodeId ? [{ ...each, rack: `${each.rack ?? ''}-replaced` }, each] : [each]
  )
  return { ...response, brokers }
}
