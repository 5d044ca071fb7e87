// StreamsGroupTopologyDescriptionUpdate (KIP-1331). Kafka passes the description to a plug-in. This broker has no
// plug-ins, so it never asks for a description, and responds like Kafka without a plug-in.
import { ErrorCode } from '../../../protocol/errors.ts'
import { streamsGroupTopologyDescriptionUpdate } from '../../../protocol/messages/streams-group-topology-description-update.ts'
import { handler } from '../base/handler.ts'

export const onTopologyDescriptionUpdate = handler(streamsGroupTopologyDescriptionUpdate, () => ({
  errorCode: ErrorCode.UNSUPPORTED_VERSION,
  errorMessage: 'this broker does not store descriptions of topologies'
}))
