// Gives a lost partition of __consumer_offsets or __share_group_state the positions that a snapshot has of its groups. Without
// them, most consumers would go on at the end of each partition and skip records, and a queue would deliver nothing.
import { CONSUMER_OFFSETS, SHARE_GROUP_STATE } from '../../../../protocol/constants.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { partitionFor } from '../../../coordination/placement.ts'
import { encodeRecord, type OffsetRecord } from '../../../groups/state/records.ts'
import type { Attempt } from '../../../partitions/preparations.ts'
import { coordinatorKeyOf } from '../../shares/state/operations.ts'
import { type Change, encodeChange } from '../../shares/state/records.ts'
import type { BackupParts } from '../parts.ts'
import type { SavedGroup } from '../stored/groups.ts'

/** Keeps a batch below max.message.bytes. */
const OFFSETS_PER_BATCH = 200
/** A group that was lost too takes over a stored state only if its epoch is above 0. */
const STATE_EPOCH = 1

export function holdsPositions(topic: string): boolean {
  return topic === CONSUMER_OFFSETS || topic === SHARE_GROUP_STATE
}

export async function appendOffsets(o: BackupParts, attempt: Attempt, groups: readonly SavedGroup[]): Promise<void> {
  const { partition, leaderEpoch } = attempt
  const nowMs = Math.floor(o.dataClock.nowMs())
  const { image } = o.metadata
  const count = image.topicsById.get(partition.topicId)?.partitions.length ?? 1
  const isHere = (key: string): boolean => partitionFor(key, count) === partition.topicPartition.partition
  const isShare = partition.topicPartition.topic === SHARE_GROUP_STATE
  const encode = (group: SavedGroup) => {
    if (!isShare) return isHere(group.groupId) ? recordsOf(group, image, nowMs).map(encodeRecord) : []
    return statesOf(group, image, nowMs)
      .filter(each => isHere(coordinatorKeyOf(each.key)))
      .map(encodeChange)
  }
  const records = groups
    .filter(each => each.isShare === isShare)
    .flatMap(encode)
    .map(each => ({ timestamp: nowMs, ...each }))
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

function statesOf({ groupId, topics }: SavedGroup, image: MetadataImage, nowMs: TimestampMs): Change[] {
  const snapshot = { epoch: 0, offset: 0, writtenMs: nowMs }
  const fresh = { snapshot, updates: 0, stateEpoch: STATE_EPOCH, leaderEpoch: 0, deliveryCompleteCount: 0 }
  return topics.flatMap(({ topicId, offsets }) => {
    if (!image.topicsById.has(topicId)) return []
    return offsets.map(([partition, startOffset]) => {
      const key = { groupId, topicId, partition }
      return { key, next: { ...fresh, key, startOffset, stateBatches: [] } }
    })
  })
}
