// Ends the transactions whose markers a log has missed while its topic was deleted. Each leader does this before it appends
// anything else, because the markers of an earlier one may be lost.
import { buildMarker } from '../../protocol/cluster/marker.ts'
import { isFailure } from '../../protocol/failure.ts'
import { setBaseOffset, setPartitionLeaderEpoch } from '../../protocol/records/batch.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { endingOf } from '../../replication/metadata/soft-deleted-topics.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Partition } from './partition/partition.ts'

export function writeMissedMarkers(partition: Partition, image: MetadataImage, clock: Clock): void {
  const { log, topicId, topicPartition } = partition
  if (!partition.isLeader || log.producers.firstUndecidedOffset === undefined) return
  for (const { producerId, producerEpoch, coordinatorEpoch, currentTxnFirstOffset: firstOffset } of [
    ...log.producers.unpacked()
  ]) {
    const commits =
      firstOffset < 0 ? null : endingOf(image, topicId, topicPartition.partition, { producerId, firstOffset })
    if (commits === null) continue
    const marker = buildMarker({ producerId, producerEpoch, coordinatorEpoch, commits }, clock.nowMs())
    setBaseOffset(marker, 0, log.logEndOffset)
    setPartitionLeaderEpoch(marker, 0, partition.leaderEpoch)
    try {
      partition.appendWithOffsets(marker)
    } catch (error) {
      if (!isFailure(error, 'ERR_LOG_OFFLINE')) throw error
    }
  }
}
