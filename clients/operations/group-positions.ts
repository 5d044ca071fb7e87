// The position of a group in each partition: committed offset, end, and the time of the next record to read.

import { READ_COMMITTED } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { type AbortedStart, isAborted } from '../../protocol/records/aborted.ts'
import { batchesOf, isControl, lastOffset, soundBytes } from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { BrokerId, Offset, TimestampMs, TopicPartition } from '../../protocol/types.ts'
import { severalAtOnce } from '../../storage/files/limiter.ts'
import { FETCH_BY_NAME } from '../cluster/fetch/broker-loop.ts'
import type { Bounds } from './ranges.ts'
import { unlessDenied } from './requests/denied.ts'
import type { GroupInfo } from './requests/group-types.ts'
import { lagOf, type Position, positionsOf } from './requests/groups.ts'
import { boundsOf } from './requests/places.ts'
import { type Remote, ResponseError, throwIfError } from './requests/remote.ts'
import { allPartitions, keyOf, type TopicInfo, topicsOf } from './requests/topics.ts'

const READS_AT_ONCE = 32
/** For one position. A large aborted transaction must not hold up the whole report. */
const READS_MAX = 100

/** Whether the records of aborted and open transactions count. */
type Wanted = 'committed' | 'any'

/** Returns the partitions that have a committed offset or are assigned to a member, ordered by topic and partition. */
export function partitionsOf(info: GroupInfo, committed: readonly Position[]): readonly TopicPartition[] {
  const all = new Map<string, TopicPartition>()
  for (const { topic, partition } of [...committed, ...info.members.flatMap(each => each.partitions)]) {
    all.set(keyOf({ topic, partition }), { topic, partition })
  }
  return [...all.values()].sort(byTopicAndPartition)
}

export function byTopicAndPartition(a: TopicPartition, b: TopicPartition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1
}

/** Returns the partitions that exist and have a leader. The offsets of other partitions cannot be found. */
export async function ledPartitions<T extends TopicPartition>(
  remote: Remote,
  partitions: readonly T[]
): Promise<readonly T[]> {
  const leaders = leadersOf(await topicsOf(remote, null))
  return partitions.filter(each => leaders.has(keyOf(each)))
}

function leadersOf(topics: readonly TopicInfo[]): ReadonlyMap<string, BrokerId> {
  return new Map(allPartitions(topics).flatMap(each => (each.leader < 0 ? [] : [[keyOf(each), each.leader] as const])))
}

/** Returns the start and end offsets of each partition that has a leader. */
export async function ledBounds(
  remote: Remote,
  partitions: readonly TopicPartition[]
): Promise<ReadonlyMap<string, Bounds>> {
  const all = new Map(partitions.map(({ topic, partition }) => [keyOf({ topic, partition }), { topic, partition }]))
  const led = await ledPartitions(remote, [...all.values()])
  return new Map((await boundsOf(remote, led)).map(each => [keyOf(each), each]))
}

export interface DescribedPartition extends TopicPartition {
  readonly committed: Offset | null
  readonly end: Offset | null
  readonly lag: number | null
  /** The timestamp of the next record to read; null if the group has read everything. */
  readonly nextTimestamp: TimestampMs | null
  /** Null in a share group, in which several members may read one partition. */
  readonly memberId: string | null
}

/** `presumed` has the offsets from which lag counts in partitions without a commit. */
export async function describedPartitions(
  remote: Remote,
  info: GroupInfo,
  presumed: readonly Position[]
): Promise<readonly DescribedPartition[]> {
  const committed = await positionsOf(remote, info)
  const stored = new Set(committed)
  const positions = new Map([...presumed, ...committed].map(each => [keyOf(each), each]))
  const partitions = partitionsOf(info, [...positions.values()])
  const bounds = await ledBounds(remote, partitions)
  const behind = partitions.flatMap(each => {
    const offset = positions.get(keyOf(each))?.offset
    return offset !== undefined && offset < (bounds.get(keyOf(each))?.end ?? 0) ? [{ ...each, offset }] : []
  })
  const times = await timesAt(remote, behind)
  const nextTimes = new Map(behind.map((each, index) => [keyOf(each), times[index] ?? null]))
  const owners = new Map(info.members.flatMap(each => each.partitions.map(one => [keyOf(one), each.memberId])))
  return partitions.map(({ topic, partition }) => {
    const key = keyOf({ topic, partition })
    const position = positions.get(key)
    const found = bounds.get(key)
    return {
      topic,
      partition,
      committed: position && stored.has(position) ? position.offset : null,
      end: found?.end ?? null,
      lag: position === undefined || found === undefined ? null : lagOf(position, found),
      nextTimestamp: nextTimes.get(key) ?? null,
      memberId: info.type === 'share' ? null : (owners.get(key) ?? null)
    }
  })
}

/** Returns, for each partition, the time of the first record at or after the given offset, or null if there is no such
 *  record, the broker cannot read it now, or the user may not read the topic. */
export async function timesAt(
  remote: Remote,
  positions: readonly (TopicPartition & { readonly offset: Offset })[],
  wanted: Wanted = 'committed'
): Promise<readonly (TimestampMs | null)[]> {
  // Deduplicates the partitions, because several groups may read the same partition, and a ListOffsets request may
  // contain each partition only once.
  const partitions = new Map(
    positions.map(({ topic, partition }) => [keyOf({ topic, partition }), { topic, partition }])
  )
  const bounds = new Map((await boundsOf(remote, [...partitions.values()])).map(each => [keyOf(each), each]))
  const timeOf = (position: (typeof positions)[number]): Promise<TimestampMs | null> =>
    unlessDenied(timeAt(remote, bounds.get(keyOf(position)) as Bounds, position.offset, wanted), null)
  return await severalAtOnce(READS_AT_ONCE, positions, timeOf, { rejectsAtOnce: true })
}

/** Returns the time of the first record at or after `from`. Reads one batch after another until it finds a record,
 *  because compaction and transactions can leave batches that contain no record at or after `from`. */
async function timeAt(remote: Remote, bounds: Bounds, from: Offset, wanted: Wanted): Promise<TimestampMs | null> {
  const { topic, partition, start, end } = bounds
  let offset = Math.max(start, from)
  for (let reads = 0; (wanted === 'any' || reads < READS_MAX) && offset < end; reads++) {
    const { records, aborted } = await remote.persist(() => readBatch(remote, { topic, partition }, offset, wanted))
    let nextOffset = end
    for (const position of batchesOf(records)) {
      nextOffset = lastOffset(records, position) + 1
      if (isControl(records, position) || isAborted(records, position, aborted)) continue
      for (const record of decodeRecords(records, position)) if (record.offset >= offset) return record.timestamp
    }
    offset = nextOffset
  }
  return null
}

async function readBatch(
  remote: Remote,
  { topic, partition }: TopicPartition,
  offset: Offset,
  wanted: Wanted
): Promise<{ records: Buffer; aborted: readonly AbortedStart[] }> {
  const leader = leadersOf(await topicsOf(remote, [topic])).get(keyOf({ topic, partition }))
  const where = `topic ${topic}, partition ${partition}`
  if (leader === undefined) throw new ResponseError(ErrorCode.LEADER_NOT_AVAILABLE, where)
  // A broker returns at least one whole batch. So a limit of 1 byte gives a response with a single batch.
  const partitions = [{ partition, fetchOffset: offset, partitionMaxBytes: 1 }]
  const isolationLevel = wanted === 'committed' ? READ_COMMITTED : 0
  const request = {
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 1,
    isolationLevel,
    topics: [{ topic, partitions }]
  }
  const { errorCode, responses } = await remote.to(leader, fetch, request, { upTo: FETCH_BY_NAME })
  const fetched = responses[0]?.partitions[0]
  const code = errorCode || (fetched?.errorCode ?? ErrorCode.NONE)
  // The lag of all groups must not wait for an object store that is down.
  if (code === ErrorCode.KAFKA_STORAGE_ERROR) return { records: Buffer.alloc(0), aborted: [] }
  throwIfError(code, where)
  const records = fetched?.records?.subarray(0, soundBytes(fetched.records)) ?? Buffer.alloc(0)
  return { records, aborted: fetched?.abortedTransactions ?? [] }
}
