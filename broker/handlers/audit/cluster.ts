// The rules for changes of features, voters and registered nodes.
import { ErrorCode } from '../../../protocol/errors.ts'
import { addRaftVoter } from '../../../protocol/messages/add-raft-voter.ts'
import { removeRaftVoter } from '../../../protocol/messages/remove-raft-voter.ts'
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { unregisterController } from '../../../protocol/messages/unregister-controller.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import type { Api } from '../../../protocol/schema.ts'
import { codeOf, finderOf, type ReadResponse, rule } from './rule.ts'

/** Since version 2, the response has no result for each feature. */
const forFeatures = rule(updateFeatures, ({ featureUpdates }) => response => {
  const find = finderOf(response.results, each => each.feature)
  return featureUpdates.map(({ feature, maxVersionLevel }) => ({
    resource: 'feature',
    name: feature,
    action: 'change',
    details: { level: maxVersionLevel },
    errorCode: codeOf(response, find(feature) ?? response)
  }))
})

function ofNode(action: string, resource: string, nodeId: number, details?: object): ReadResponse<Api> {
  return ({ errorCode = ErrorCode.NONE }) => [{ resource, name: String(nodeId), action, details, errorCode }]
}

export const FOR_CLUSTER = [
  forFeatures,
  rule(addRaftVoter, ({ voterId, voterDirectoryId }) => ofNode('add', 'voter', voterId, { voterDirectoryId })),
  rule(removeRaftVoter, ({ voterId, voterDirectoryId }) => ofNode('remove', 'voter', voterId, { voterDirectoryId })),
  rule(unregisterBroker, ({ brokerId }) => ofNode('unregister', 'broker', brokerId)),
  rule(unregisterController, ({ controllerId }) => ofNode('unregister', 'controller', controllerId))
]
