// Commits an offset for partition 0 without being a member of the group, as tools do.
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { until } from '../../harness/waiting.ts'
import type { TestBroker } from '../broker-fixture.ts'

export async function commit(
  world: TestBroker,
  groupId: string,
  topic: string,
  committedOffset: number
): Promise<void> {
  const client = await world.client()
  await client.send(findCoordinator, 1, { key: groupId, keyType: 0 })
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }]
  await until(async () => {
    const response = await client.send(offsetCommit, 7, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics
    })
    return response.topics[0]?.partitions[0]?.errorCode === 0
  }, 'a commit')
}
