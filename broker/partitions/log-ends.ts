// Tells the controller where this broker's logs end, so that an unclean election can take the best one.
import type { Uuid } from '../../protocol/types.ts'
import { type LogEnd, UNREADABLE } from '../../replication/controller/best-log.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Partitions } from './partitions.ts'

interface Asked {
  readonly topicId: Uuid
  readonly partitionId: number
}

/** Leaves out a partition whose log is still being opened. The controller asks again. */
export function logEndsOf(partitions: Partitions, image: MetadataImage, asked: readonly Asked[]): (Asked & LogEnd)[] {
  return asked.flatMap(({ topicId, partitionId }) => {
    const topic = image.topicsById.get(topicId)
    if (topic?.partitions[partitionId] === undefined) return []
    const open = partitions.get(topicId, partitionId)
    if (partitions.isOffline(topic, partitionId, open))
      return { topicId, partitionId, lastEpoch: -1, endOffset: UNREADABLE }
    if (open === undefined) return []
    // The latest entry of the epochs does not do: a leader gets one even if it appends nothing.
    const { epochs, logEndOffset: endOffset } = open.log
    return { topicId, partitionId, lastEpoch: epochs.epochForOffset(endOffset - 1) ?? -1, endOffset }
  })
}
