// Gives a lost partition of __consumer_offsets the committed offsets that a cut has of its groups. Without them, most
// clients would go on at the end of each partition, and skip records.
import { MoldauError } from '../../../protocol/failure.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { partitionFor } from '../../coordination/placement.ts'
import { encodeRecord, type OffsetRecord } from '../../groups/state/records.ts'
import type { Attempt } from '../../partitions/preparations.ts'
import type { BackupParts } from '../parts.ts'
import type { SavedGroup } from '../stored/groups.ts'

/** Keeps a batch below max.message.bytes. */
const OFFSETS_PER_BATCH = 200

export async function appendOffsets(o: BackupParts, attempt: Attempt, groups: readonly SavedGroup[]): Promise<void> {
  const { partition, leaderEpoch } = attempt
  const nowMs = Math.floor(o.dataClock.nowMs())
  const count = o.metadata.image.topicsById.get(partition.topicId)?.partitions.length ?? 1
  const records = groups
    .filter(each => !each.isShare && partitionFor(each.groupId, count) === partition.topicPartition.partition)
    .flatMap(each => recordsOf(each, o.metadata.image, nowMs))
    .map(each => ({ timestamp: nowMs, ...encodeRecord(each) }))
  await attempt.change(async log => {
    for (let from = 0; from < records.length; from += OFFSETS_PER_BATCH) {
      const batch = buildBatch({ records: records.slice(from, from + OFFSETS_PER_BATCH) })
      const result = log.appendAsLeader(batch, { leaderEpoch, origin: 'coordinator', nowMs })
      if (result.kind === 'refused') throw new MoldauError('ERR_LOG_OFFLINE', `${log.name}: ${result.errorMessage}`)
    }
    await log.flush()
  })
}

function recordsOf({ groupId: group, topics }: SavedGroup, image: MetadataImage, nowMs: TimestampMs): OffsetRecord[] {
  return topics.flatMap(({ topicId, offsets }) => {
    const topic = image.topicsById.get(topicId)?.name
    if (topic === undefined) return []
    return offsets.map(([partition, offset, metadata]): OffsetRecord => {
      const value = { offset, leaderEpoch: -1, metadata, commitTimestamp: nowMs, expireTimestamp: -1, topicId }
      return { kind: 'offset', group, topic, partition, value }
    })
  })
}
