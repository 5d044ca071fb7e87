// Functions for the tests of how a coordinator loads its log. They make record batches as in a real log, and start a
// coordinator on these batches.
import { encodeRecord, type GroupRecord } from '../../../broker/groups/state/records.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { WALL_AT_START } from '../../harness/clock.ts'
import { TestCoordinator } from './world.ts'

export function offset(group: string, topic: string, partition: number, at: number | null): GroupRecord {
  const value =
    at === null
      ? null
      : {
          offset: at,
          leaderEpoch: 0,
          metadata: '',
          commitTimestamp: WALL_AT_START,
          expireTimestamp: -1,
          topicId: ZERO_UUID
        }
  return { kind: 'offset', group, topic, partition, value }
}

export function batchOf(records: readonly GroupRecord[], producerId?: number): Buffer {
  const drafts = records.map(record => ({ timestamp: WALL_AT_START, ...encodeRecord(record) }))
  if (producerId === undefined) return buildBatch({ partitionLeaderEpoch: 1, records: drafts })
  return buildBatch({
    partitionLeaderEpoch: 1,
    records: drafts,
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
    transactional: true
  })
}

export async function offsetsOf(world: TestCoordinator, groupId: string, requireStable = false): Promise<string> {
  const fetched = world.coordinator.fetchOffsets({ groupId, topics: null, requireStable })
  await world.clock.settle()
  const { errorCode, response } = await fetched
  if (!response) return `error ${errorCode}`
  return response
    .flatMap(({ name, partitions }) =>
      partitions.map(each => `${name}:${each.partitionIndex}=${each.errorCode || each.committedOffset}`)
    )
    .join(' ')
}

export async function commit(
  world: TestCoordinator,
  groupId: string,
  partition: number,
  committedOffset: number
): Promise<number> {
  const partitions = [{ partitionIndex: partition, committedOffset, committedLeaderEpoch: 0, committedMetadata: null }]
  const done = world.coordinator.commitOffsets(
    {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: [{ name: 't', topicId: ZERO_UUID, partitions }]
    },
    9
  )
  await world.clock.settle()
  return (await done).errorCode
}

export async function worldOn(batches: readonly Buffer[]): Promise<TestCoordinator> {
  const world = new TestCoordinator()
  for (const batch of batches) world.logs[0]?.append(batch)
  world.logs[0]?.commit()
  await world.clock.settle()
  await world.start()
  return world
}
