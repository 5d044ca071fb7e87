// Finds the high watermarks of partitions of this cluster, wherever they are led.
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { remoteEndOffsets } from '../../partitions/fetchers/remote-end-offsets.ts'
import type { MirrorParts } from './parts.ts'

/** By names such as orders-0. A partition whose end is unknown is left out. */
export async function ownEnds(o: MirrorParts, wanted: readonly TopicPartition[]): Promise<Map<string, Offset>> {
  const { partitions, nodeId, openLink } = o
  const located = wanted.map(each => ({
    ...partitions.locate(each.topic, null, each.partition),
    index: each.partition
  }))
  const ends = await remoteEndOffsets(
    located.filter(each => each.leaderId !== nodeId),
    openLink
  )
  for (const { topic, index, partition } of located) {
    // A new leader's high watermark may be behind for a moment, which would move an offset back.
    if (partition && partition.highWatermark >= (partition.epochStartOffset ?? 0))
      ends.set(`${topic}-${index}`, partition.highWatermark)
  }
  return ends
}
