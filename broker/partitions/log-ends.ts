// Describes this broker's logs to the controller, so that a partition without a leader gets the best one.
import type { AskedLogEnds, LogEnds } from '../../protocol/messages/broker-heartbeat.ts'
import { UNREADABLE } from '../../replication/controller/elections/best-log.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Partition } from './partition/partition.ts'
import type { Partitions } from './partitions.ts'

/** Bounds the size of a heartbeat. A log that is further ahead of another one shows that by its high watermark. */
const REPORTED_EPOCHS = 16

/** Leaves out a log that is still being opened, or can still change. The controller asks again. */
export function logEndsOf(partitions: Partitions, image: MetadataImage, asked: AskedLogEnds): LogEnds {
  if (asked.length === 0) return []
  const { unreadableReplicas } = partitions.sickness
  return asked.flatMap(({ topicId, partitionId }) => {
    const topic = image.topicsById.get(topicId)
    if (topic?.partitions[partitionId] === undefined) return []
    const open = partitions.get(topicId, partitionId)
    if (partitions.isOffline(topic, partitionId, open))
      return { topicId, partitionId, lastEpoch: -1, endOffset: UNREADABLE, details: [] }
    if (!open?.awaitsElection) return []
    const isUnreadable = unreadableReplicas.some(
      report => report.topicId === topicId && report.partitions.includes(partitionId)
    )
    return { topicId, partitionId, ...describe(open, isUnreadable) }
  })
}

function describe({ log, leaderEpoch, highWatermark, wasInSync }: Partition, isUnreadable: boolean) {
  const { logStartOffset: startOffset, logEndOffset: endOffset } = log
  // A leader gets an entry even if it appends nothing.
  const epochs = log.epochs.entries.filter(entry => entry.startOffset < endOffset).slice(-REPORTED_EPOCHS)
  const isDamaged = isUnreadable || log.damagedRanges.length > 0
  const details = { leaderEpoch, startOffset, highWatermark, epochs, wasInSync, isDamaged }
  return { lastEpoch: epochs.at(-1)?.epoch ?? -1, endOffset, details: [details] }
}
