// The APIs of the metadata quorum: elections, snapshots, its description, and changes of its voters.

import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { addRaftVoter } from '../../../protocol/messages/add-raft-voter.ts'
import { beginQuorumEpoch } from '../../../protocol/messages/begin-quorum-epoch.ts'
import { describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { endQuorumEpoch } from '../../../protocol/messages/end-quorum-epoch.ts'
import { fetchSnapshot } from '../../../protocol/messages/fetch-snapshot.ts'
import { removeRaftVoter } from '../../../protocol/messages/remove-raft-voter.ts'
import { updateRaftVoter } from '../../../protocol/messages/update-raft-voter.ts'
import { vote } from '../../../protocol/messages/vote.ts'
import { REFUSED_JOIN } from '../../quorum/kafka-joins.ts'
import { guardCluster, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'controller'>

/** Vote, versions 0-2: a candidate of the metadata quorum asks for a vote (KIP-595); version 2 adds pre-votes
 *  (KIP-996). */
export const onVote = handler({
  api: vote,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, { clientId }, { controller: { metadataLog } }) =>
    metadataLog.kafkaJoins.isRefused(clientId) ? REFUSED_JOIN : metadataLog.answers.onVote(request)
})

/** BeginQuorumEpoch, versions 0-1: a new leader of the metadata quorum announces itself (KIP-595). */
export const onBeginQuorumEpoch = handler({
  api: beginQuorumEpoch,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => controller.metadataLog.answers.onBegin(request)
})

/** EndQuorumEpoch, versions 0-1: the leader of the metadata quorum resigns and names preferred successors (KIP-595). */
export const onEndQuorumEpoch = handler({
  api: endQuorumEpoch,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => controller.metadataLog.answers.onEnd(request)
})

/** FetchSnapshot, versions 0-1: returns a part of a metadata snapshot. A node needs the snapshot if the node's log
 *  ends before the leader's log begins (KIP-630). */
export const onFetchSnapshot = handler({
  api: fetchSnapshot,
  isBulky: true,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, { clientId }, { controller: { metadataLog } }) =>
    metadataLog.kafkaJoins.isRefused(clientId) ? REFUSED_JOIN : metadataLog.server.fetchSnapshot(request)
})

/** DescribeQuorum, versions 0-2: returns the state of the metadata quorum, as its leader knows it (KIP-595). Version
 *  1 adds the times of the last fetches (KIP-836). Version 2 adds directories and controller addresses (KIP-853). */
export const onDescribeQuorum = handler({
  api: describeQuorum,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'DESCRIBE') },
  guard: guardCluster,
  handle: (request, _context, services: Needs) => {
    const topics = request.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) =>
        topicName === METADATA_TOPIC && partitionIndex === 0
          ? quorumOf(services)
          : { partitionIndex, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
      )
    }))
    if (!topics.some(each => each.partitions.some(partition => partition.errorCode === ErrorCode.NONE))) {
      return { topics }
    }
    return { topics, nodes: nodesOf(services) }
  }
})

/** The voters, and the other registered controllers, which can become voters. The registered address takes precedence,
 *  because a node with a new directory may have a different address from the voter that has the same node id. */
function nodesOf({ controller, metadata }: Needs) {
  const nodes = new Map(controller.metadataLog.voterSet.voters.map(each => [each.nodeId, each.endpoints]))
  for (const { controllerId, endPoints } of metadata.image.controllers.values()) nodes.set(controllerId, endPoints)
  return [...nodes].map(([nodeId, listeners]) => ({ nodeId, listeners }))
}

function quorumOf({ controller }: Needs) {
  const { metadataLog } = controller
  const { leaderId, leaderEpoch, highWatermark } = metadataLog
  const replicas = metadataLog.describe()
  if (replicas === null) {
    const errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    return { partitionIndex: 0, errorCode, errorMessage: errorMessage(errorCode) }
  }
  return { partitionIndex: 0, errorCode: ErrorCode.NONE, leaderId, leaderEpoch, highWatermark, ...replicas }
}

// AddRaftVoter, versions 0-1, RemoveRaftVoter and UpdateRaftVoter, version 0: change the voters of the metadata quorum
// (KIP-853). With version 1 of AddRaftVoter, the response may be sent before the change is committed.

export const onAddRaftVoter = handler({
  api: addRaftVoter,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => controller.metadataLog.voterRequests.onAdd(request)
})

export const onRemoveRaftVoter = handler({
  api: removeRaftVoter,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => controller.metadataLog.voterRequests.onRemove(request)
})

export const onUpdateRaftVoter = handler({
  api: updateRaftVoter,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => controller.metadataLog.voterRequests.onUpdate(request)
})
