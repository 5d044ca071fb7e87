// The APIs of streams groups.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { streamsGroupTopologyDescriptionUpdate } from '../../../protocol/messages/streams-group-topology-description-update.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import type { Refusal } from '../../groups/assigned/context.ts'
import { JOIN_EPOCH } from '../../groups/assigned/group.ts'
import { describeStreams } from '../../groups/streams/describe.ts'
import { StreamsGroup } from '../../groups/streams/group.ts'
import { streamsHeartbeat, streamsRefusal } from '../../groups/streams/heartbeat.ts'
import {
  type InternalTopic,
  invalidTopology,
  namesText,
  type Topology,
  topicsIn
} from '../../groups/streams/topology.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { isInternalTopic } from '../../partitions/partitions.ts'
import { autoCreationLog } from '../audit/auto-creation.ts'
import { on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { describeEach, describeGuard, disabledRefusal, heartbeatGuard } from './assigned.ts'
import { clientOf } from './classic.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'groups' | 'metadata' | 'config' | 'authorizer' | 'channel' | 'quotas' | 'audit'>

const CREATE_TIMEOUT_MS = 30_000

/** StreamsGroupHeartbeat, versions 0-1 (KIP-1071). The broker creates the internal topics of the application, with
 *  the permissions and the quota of the member. */
export const onStreamsGroupHeartbeat = handler({
  api: streamsGroupHeartbeat,
  permissions: {
    group: on('GROUP', 'READ'),
    topic: on('TOPIC', 'DESCRIBE')
  },
  guard: heartbeatGuard<typeof streamsGroupHeartbeat>(({ topology }) => (topology ? topicsIn(topology) : [])),
  handle: (request, context, services: Needs) => {
    const refusal = disabledRefusal('streams', services) ?? namesRefusal(request.topology) ?? streamsRefusal(request)
    if (refusal) return refusal
    return services.groups.ask(StreamsGroup, request.groupId, request.memberEpoch === JOIN_EPOCH, (group, ofGroup) =>
      streamsHeartbeat(group, ofGroup, request, clientOf(context), topics => create(topics, context, services))
    )
  }
})

function namesRefusal(topology: Topology | null): Refusal | null {
  for (const name of topology ? topicsIn(topology) : []) {
    const refusal = isInternalTopic(name) ? 'it is an internal topic of the broker' : topicNameRefusal(name)
    if (refusal !== null) return invalidTopology(`the topology cannot use the topic ${name}: ${refusal}`)
  }
  return null
}

async function create(
  missing: readonly InternalTopic[],
  caller: RequestContext,
  { authorizer, quotas, channel, audit }: Needs
): Promise<string | null> {
  const names = missing.map(({ name }) => name)
  if (!authorizer.wouldAllow(caller, 'CREATE', 'CLUSTER', CLUSTER_NAME)) {
    const denied = names.filter(name => !authorizer.allows(caller, 'CREATE', 'TOPIC', name, streamsGroupHeartbeat.name))
    if (denied.length > 0) return `${caller.principal} may not create ${namesText(denied)}`
  }
  const mutations = quotas.mutationsOf(caller, 'strict')
  const admitted = missing.filter(({ partitions }) => mutations.admits(partitions))
  mutations.finish()
  if (admitted.length === 0) return 'the quota for creating partitions is used up'
  const topics = admitted.map(({ name, partitions, replicationFactor, topicConfigs }) => ({
    name,
    numPartitions: partitions,
    replicationFactor: replicationFactor || -1,
    configs: topicConfigs.map(({ key, value }) => ({ name: key, value }))
  }))
  const log = autoCreationLog(streamsGroupHeartbeat, caller, { audit })
  try {
    const response = await channel.createTopics({ topics, timeoutMs: CREATE_TIMEOUT_MS })
    for (const { name, errorCode } of response.topics) log(name, errorCode)
    const failed = response.topics.find(
      ({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS
    )
    return failed ? `${failed.name} could not be created: ${failed.errorMessage}` : null
  } catch (error) {
    if (!isFailure(error)) throw error
    for (const { name } of topics) log(name, errorCodeOf(error))
    return `the topics could not be created: ${error.message}`
  }
}

const Description = { NOT_ASKED: 0, NOT_STORED: 1 } as const

/** StreamsGroupDescribe, versions 0-1 (KIP-1071). Only a plug-in can store descriptions of topologies (KIP-1331), so
 *  this broker has no descriptions. */
export const onStreamsGroupDescribe = handler({
  api: streamsGroupDescribe,
  permissions: {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE')
  },
  guard: describeGuard<typeof streamsGroupDescribe>(({ topology }) =>
    topology ? [...topicsIn(topology as Topology)] : []
  ),
  handle: (request, context, services) => {
    const topologyDescriptionStatus = request.includeTopologyDescription
      ? Description.NOT_STORED
      : Description.NOT_ASKED
    const describe: typeof describeStreams = (group, ofGroup) => ({
      ...describeStreams(group, ofGroup),
      topologyDescriptionStatus
    })
    return describeEach({ type: 'streams', of: StreamsGroup, describe }, request, context, services)
  }
})

/** StreamsGroupTopologyDescriptionUpdate (KIP-1331). Kafka passes the description to a plug-in. This broker has no
 *  plug-ins, so it never asks for a description, and responds like Kafka without a plug-in. */
export const onTopologyDescriptionUpdate = handler({
  api: streamsGroupTopologyDescriptionUpdate,
  permissions: { group: on('GROUP', 'READ') },
  guard: (request, check) => check.passOrRefuse(request, 'group', request.groupId),
  handle: () => ({
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    errorMessage: 'this broker does not store descriptions of topologies'
  })
})
