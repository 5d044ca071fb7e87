// Asks a broker of the source where its partitions begin or end.

import { groupedBy } from '../../../../protocol/grouped.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { SourceLink } from '../source/link.ts'
import type { PartitionCopy } from './copy.ts'

const UP_TO = 7

/** Calls `answered` for the copies that have not been interrupted meanwhile. */
export async function listSourceOffsets(
  link: SourceLink,
  copies: readonly PartitionCopy[],
  timestamp: number,
  answered: (copy: PartitionCopy, errorCode: number, offset: Offset) => void
): Promise<void> {
  const asked = new Map(copies.map(copy => [copy.partition.log.name, { copy, turn: copy.turn }]))
  const topics = Array.from(
    groupedBy(copies, copy => copy.partition.topicPartition.topic),
    ([name, some]) => ({
      name,
      partitions: some.map(({ partition, sourceEpoch }) => ({
        partitionIndex: partition.topicPartition.partition,
        currentLeaderEpoch: sourceEpoch,
        timestamp
      }))
    })
  )
  const response = await link.send(listOffsets, { replicaId: -1, isolationLevel: 0, topics }, { upTo: UP_TO })
  for (const { name, partitions } of response.topics) {
    for (const { partitionIndex, errorCode, offset } of partitions) {
      const found = asked.get(`${name}-${partitionIndex}`)
      if (found?.copy.isCurrent && found.copy.turn === found.turn) answered(found.copy, errorCode, offset)
    }
  }
}
