// Asks a broker for the end offsets of its own replicas, with a request that Apache Kafka answers
// also for a partition without a leader: ListOffsets with the debugging replica id. It does not tell the last epoch.
import { LATEST } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { ANSWERS_MS, type LogEnd, UNREADABLE } from '../../replication/controller/elections/best-log.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Address, Network } from '../net/network.ts'
import { PeerLink } from '../net/peers.ts'
import { DEBUGGING_CONSUMER } from '../partitions/local-replica.ts'
import type { Clock } from '../runtime/clock.ts'
import type { PartitionId } from './log-questions.ts'

/** Every release since Kafka 2.8 has this version. */
const VERSION = 6

/** Leaves out the partitions that the broker has not answered for. */
export async function listEnds(
  { network, clock }: { readonly network: Network; readonly clock: Clock },
  address: Address | null,
  image: MetadataImage,
  asked: readonly PartitionId[]
): Promise<(PartitionId & LogEnd)[]> {
  const byTopic = new Map(asked.map(({ topicId }) => [topicId, [] as { partitionIndex: number; timestamp: number }[]]))
  for (const { topicId, partitionId } of asked)
    byTopic.get(topicId)?.push({ partitionIndex: partitionId, timestamp: LATEST })
  const topics = [...byTopic].map(([topicId, partitions]) => ({
    topicId,
    name: image.topicsById.get(topicId)?.name ?? '',
    partitions
  }))
  const topicIds = new Map(topics.map(each => [each.name, each.topicId]))
  const timeoutMs = (): number => ANSWERS_MS
  const link = new PeerLink({ network, clock, clientId: 'controller-election', address: () => address, timeoutMs })
  try {
    const response = await link.send(listOffsets, VERSION, { replicaId: DEBUGGING_CONSUMER, topics })
    return response.topics.flatMap(({ name, partitions }) =>
      partitions.flatMap(({ partitionIndex: partitionId, errorCode, offset }) => {
        if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.KAFKA_STORAGE_ERROR) return []
        const endOffset = errorCode === ErrorCode.NONE ? offset : UNREADABLE
        return { topicId: topicIds.get(name) ?? '', partitionId, lastEpoch: -1, endOffset }
      })
    )
  } catch (error) {
    if (!isFailure(error)) throw error
    return []
  } finally {
    link.close()
  }
}
