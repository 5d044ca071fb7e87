// ElectLeaders, versions 0-2: elects preferred replicas as leaders. Since version 1, clients can also ask for an
// unclean election, in which any live replica can become the leader and records can be lost (KIP-460).
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { forwarded } from '../base/handler.ts'

export const onElectLeaders = forwarded(
  electLeaders,
  async (request, _context, { controller }) => {
    const { errorCode, topics } = await controller.electLeaders(request)
    return { errorCode, replicaElectionResults: topics }
  },
  ({ topicPartitions }, outcome) => ({
    errorCode: outcome.errorCode,
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map(partitionId => ({ partitionId, ...outcome }))
    }))
  })
)
