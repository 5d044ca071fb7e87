// DescribeQuorum, versions 0-2: returns the state of the metadata quorum, as its leader knows it (KIP-595). Version 1
// adds the times of the last fetches (KIP-836). Version 2 adds directories and controller addresses (KIP-853).
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { forwarded } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'controller'>

export const onDescribeQuorum = forwarded(
  describeQuorum,
  (request, _context, services: Needs) => {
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
  },
  null
)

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
