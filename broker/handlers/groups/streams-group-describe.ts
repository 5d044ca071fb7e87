// StreamsGroupDescribe, versions 0-1 (KIP-1071). Only a plug-in can store descriptions of topologies (KIP-1331), so
// this broker has no descriptions.
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import { describeStreams } from '../../groups/streams/describe.ts'
import { StreamsGroup } from '../../groups/streams/group.ts'
import { handler } from '../base/handler.ts'
import { describeEach } from './assigned-groups.ts'

const Description = { NOT_ASKED: 0, NOT_STORED: 1 } as const

export const onStreamsGroupDescribe = handler(streamsGroupDescribe, (request, context, services) => {
  const topologyDescriptionStatus = request.includeTopologyDescription ? Description.NOT_STORED : Description.NOT_ASKED
  const describe: typeof describeStreams = (group, ofGroup) => ({
    ...describeStreams(group, ofGroup),
    topologyDescriptionStatus
  })
  return describeEach({ type: 'streams', of: StreamsGroup, describe }, request, context, services)
})
