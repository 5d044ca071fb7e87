// Before a partition is fetched from a new leader, checks that the leader has the records that were read (KIP-320).
// If a reader is at offset 30 after a record of epoch 1, and that epoch ends at 10 in the leader's log, then offsets 10
// to 29 were lost, and may belong to other records.

import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { commonVersion } from '../../../protocol/offers.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { byTopic, flatten, keyOf } from '../by-topic.ts'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection.ts'
import { isTransient, ResponseError } from '../errors.ts'
import type { PartitionBuffer } from './partition-buffer.ts'

/** Older versions are for brokers only. */
const VERSIONS = { from: 3, upTo: 4 }

export const leaderEpochOf = (cluster: Cluster, place: TopicPartition): number =>
  cluster.topics.partition(place)?.leaderEpoch ?? -1

/** Sets `checkedEpoch` or `failure` of each buffer. Returns the buffers for which the leader must be asked again. */
export async function checkTruncation(
  cluster: Cluster,
  connection: Connection,
  buffers: PartitionBuffer[]
): Promise<PartitionBuffer[]> {
  const isSupported = commonVersion(offsetForLeaderEpoch, VERSIONS.from, VERSIONS.upTo, connection.offers) !== null
  const queries = buffers.flatMap(buffer => {
    const { topic, partition, fetchOffset, required } = buffer
    const currentLeaderEpoch = leaderEpochOf(cluster, buffer)
    const read = { offset: fetchOffset!, leaderEpoch: buffer.epochs.before(fetchOffset!) }
    const { offset, leaderEpoch } = required !== undefined && required.offset >= read.offset ? required : read
    if (isSupported && leaderEpoch >= 0 && leaderEpoch < currentLeaderEpoch)
      return { topic, partition, currentLeaderEpoch, leaderEpoch, buffer, offset, fetchOffset }
    buffer.checkedEpoch = currentLeaderEpoch
    return []
  })
  if (queries.length === 0) return []
  const { topics } = await connection.send(offsetForLeaderEpoch, { replicaId: -1, topics: byTopic(queries) }, VERSIONS)
  const results = new Map(flatten(topics).map(each => [keyOf(each), each]))
  const unanswered: PartitionBuffer[] = []
  for (const { buffer, offset, fetchOffset, currentLeaderEpoch } of queries) {
    const result = results.get(buffer.key)
    if (buffer.fetchOffset !== fetchOffset) continue
    if (result === undefined || isTransient(result.errorCode)) unanswered.push(buffer)
    else if (result.errorCode === ErrorCode.NONE && result.endOffset >= 0 && result.endOffset < offset)
      buffer.failure = truncationOf(buffer, result.endOffset)
    // The fetch reports a permanent error, if it applies there too.
    else buffer.checkedEpoch = currentLeaderEpoch
  }
  return unanswered
}

function truncationOf({ topic, partition }: TopicPartition, truncatedAt: number): PartitionBuffer['failure'] {
  const reason = `the log was truncated at offset ${truncatedAt} while it was read`
  const error = new ResponseError(ErrorCode.OFFSET_OUT_OF_RANGE, `topic ${topic}, partition ${partition}`, reason)
  return Object.assign(error, { truncatedAt })
}
