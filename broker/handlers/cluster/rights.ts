// Guards of the APIs for settings and for the cluster as a whole, and the refusals that need more than an error code.

import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import type { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import type { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import type { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import type { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import type { envelope } from '../../../protocol/messages/envelope.ts'
import type { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import type { listPartitionReassignments } from '../../../protocol/messages/list-partition-reassignments.ts'
import type { Api } from '../../../protocol/schema.ts'
import { refused } from '../../../replication/controller/decision.ts'
import type { ConfigResource } from '../../../replication/metadata/delta.ts'
import { type Check, divide, type Guard, partitionErrors } from '../base/check.ts'
import type { Refuse } from '../base/handler.ts'

type ConfigKey = 'topic' | 'group' | 'cluster'

function configRefusal(
  { resourceType, resourceName }: ConfigResource,
  check: Pick<Check<Api, ConfigKey>, 'refusal'>
): number {
  if (resourceType === ResourceType.TOPIC) return check.refusal('topic', resourceName)
  if (resourceType === ResourceType.GROUP) return check.refusal('group', resourceName)
  return check.refusal('cluster')
}

function refusedResource({ resourceType, resourceName }: ConfigResource, errorCode: number) {
  return { resourceType, resourceName, ...refused(errorCode) }
}

export const guardDescribeConfigs: Guard<typeof describeConfigs, ConfigKey> = async (request, check) => {
  const { allowed, merged } = divide(request.resources, each => configRefusal(each, check), refusedResource)
  const { results } = await check.responseTo({ ...request, resources: allowed })
  return { results: merged(results) }
}

export const guardAlterConfigs: Guard<typeof alterConfigs, ConfigKey> = async (request, check) => {
  const { allowed, merged } = divide(request.resources, each => configRefusal(each, check), refusedResource)
  const { responses } = await check.responseTo({ ...request, resources: allowed })
  return { responses: merged(responses) }
}

export const guardIncrementalConfigs: Guard<typeof incrementalAlterConfigs, ConfigKey | 'node'> = async (
  request,
  check
) => {
  const refusalOf = (resource: ConfigResource): number =>
    resource.resourceType === ResourceType.BROKER_LOGGER && check.context.listener === 'controller'
      ? check.refusal('node')
      : configRefusal(resource, check)
  const { allowed, merged } = divide(request.resources, refusalOf, refusedResource)
  const { responses } = await check.responseTo({ ...request, resources: allowed })
  return { responses: merged(responses) }
}

export const guardDescribeCluster: Guard<typeof describeCluster, 'controllers' | 'measures' | 'topic'> = async (
  request,
  check
) => {
  const errorCode = check.context.listener === 'controller' ? check.refusal('controllers') : ErrorCode.NONE
  if (errorCode !== ErrorCode.NONE) return check.refuse(request, errorCode)
  const includeMeasures = request.includeMeasures && check.has('measures')
  const includePlacement = request.includePlacement && check.has('measures')
  const response = await check.responseTo({ ...request, includeMeasures, includePlacement })
  const measures = response.measures?.map(each => ({
    ...each,
    topics: each.topics?.filter(({ name = '' }) => check.has('topic', name))
  }))
  const traffic = response.traffic?.filter(({ topic = '' }) => check.has('topic', topic))
  return { ...response, measures, traffic }
}

/** The request in the envelope passes through its own guard, with the principal and the address of the client. */
export const guardEnvelope: Guard<typeof envelope, 'node'> = (request, check) => {
  // Until the ACLs are loaded, the client would be denied by mistake. Return NOT_CONTROLLER instead, so that the
  // forwarding broker retries.
  const errorCode = check.services.authorizer.isLoaded ? check.refusal('node') : ErrorCode.NOT_CONTROLLER
  return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode }
}

export const refuseLogDirMoves: Refuse<typeof alterReplicaLogDirs> = ({ dirs }, { errorCode }) => ({
  results: dirs
    .flatMap(each => each.topics)
    .map(({ name, partitions }) => ({ topicName: name, partitions: partitionErrors(partitions, errorCode) }))
})

export const refuseReassignments: Refuse<typeof alterPartitionReassignments> = ({ topics }, outcome) => ({
  ...outcome,
  responses: topics.map(({ name, partitions }) => ({
    name,
    partitions: partitionErrors(partitions, outcome.errorCode)
  }))
})

export const refuseReassignmentList: Refuse<typeof listPartitionReassignments> = ({ topics }, outcome) => ({
  ...outcome,
  topics: topics?.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex }))
  }))
})

export const refuseQuotaList: Refuse<typeof describeClientQuotas> = (_request, outcome) => ({
  ...outcome,
  entries: null
})

export const refuseUserList: Refuse<typeof describeUserScramCredentials> = ({ users }, outcome) => ({
  ...outcome,
  results: users?.map(() => outcome)
})
