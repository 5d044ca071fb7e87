// A broker that derives its limits from a very small heap, so that a few requests reach them.
import type { Test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { eventually } from '../../harness/waiting.ts'
import { worldOf } from '../broker-fixture.ts'

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** Calls `attempt` with 0, 1, 2 and so on until it returns an error code. */
export async function firstRefusal(attempt: (count: number) => Promise<number>) {
  for (let count = 0; count < 2000; count++) {
    const errorCode = await attempt(count)
    if (errorCode !== ErrorCode.NONE) return { count, errorCode }
  }
  return { count: 2000, errorCode: ErrorCode.NONE }
}

/** Half of the 6 MiB is for clients. The topic `orders` has 20 partitions, and the group `billing` has an offset. */
export async function smallWorld(t: Test, ...set: string[]) {
  const internal = ['offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=1']
  const world = await worldOf(t, `moldau.heap.bytes=${6 * 1024 * 1024}`, ...internal, ...set)
  const client = await world.client()
  const { topicId } = await world.create('orders', {}, 20)
  const commit = async (groupId: string, partitions: number, committedMetadata = ''): Promise<number> => {
    const offsets = upTo(partitions).map(partitionIndex => ({ partitionIndex, committedOffset: 1, committedMetadata }))
    const request = { groupId, generationIdOrMemberEpoch: -1, topics: [{ name: 'orders', partitions: offsets }] }
    return (await client.send(offsetCommit, 8, request)).topics[0]!.partitions[0]!.errorCode
  }
  await client.send(findCoordinator, 3, { key: 'billing' })
  await eventually(
    () => commit('billing', 1),
    errorCode => errorCode === ErrorCode.NONE
  )
  return { world, client, topicId, commit, limits: world.broker.services.limits }
}
