// Sends requests about the share group `g`, and returns the responses as short strings.

import type { Test } from 'tap'
import type { Connection } from '../../../../clients/connection.ts'
import { alterShareGroupOffsets } from '../../../../protocol/messages/alter-share-group-offsets.ts'
import { deleteGroups } from '../../../../protocol/messages/delete-groups.ts'
import { deleteShareGroupOffsets } from '../../../../protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../../protocol/messages/describe-share-group-offsets.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { shareGroupDescribe } from '../../../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../../protocol/messages/share-group-heartbeat.ts'
import type { RequestDraft } from '../../../../protocol/schema.ts'
import { until } from '../../../harness/waiting.ts'
import { worldOf } from '../../broker-fixture.ts'
import { errorsIn } from '../../permissions/users.ts'

const groupId = 'g'
const outcomeOf = (response: object): string => errorsIn(response).join() || 'NONE'

export class RawShareGroup {
  readonly client: Connection
  readonly epochs = new Map<string, number>()
  /** The heartbeat interval in the last response. */
  intervalMs = 0

  constructor(client: Connection) {
    this.client = client
  }

  /** Returns the error, the assigned partitions, or 'unchanged'. */
  async beat(memberId: string, more: RequestDraft<typeof shareGroupHeartbeat> = {}): Promise<string> {
    const request = { groupId, memberId, memberEpoch: this.epochs.get(memberId), ...more }
    const response = await this.client.send(shareGroupHeartbeat, 1, request)
    if (response.errorCode) return outcomeOf(response)
    this.epochs.set(memberId, response.memberEpoch)
    this.intervalMs = response.heartbeatIntervalMs
    return response.assignment?.topicPartitions.map(each => each.partitions).join(' ') ?? 'unchanged'
  }

  join(memberId: string, subscribedTopicNames = ['jobs']): Promise<string> {
    return this.beat(memberId, { memberEpoch: 0, subscribedTopicNames })
  }

  leave(memberId: string): Promise<string> {
    return this.beat(memberId, { memberEpoch: -1 })
  }

  /** Sends heartbeats until the member gets these partitions. */
  async untilAssigned(memberId: string, partitions: string): Promise<void> {
    await until(async () => (await this.beat(memberId)) === partitions, `${memberId} gets ${partitions}`)
  }

  async describe() {
    return (await this.client.send(shareGroupDescribe, 1, { groupIds: [groupId], includeHistory: true })).groups[0]!
  }

  /** Returns the error, or each topic with START+LAG for its partitions. An unknown lag is left out. */
  async offsets(topics: { topicName: string; partitions: number[] }[] | null = null): Promise<string> {
    const group = (await this.client.send(describeShareGroupOffsets, 1, { groups: [{ groupId, topics }] })).groups[0]!
    const words = group.topics.flatMap(({ topicName, partitions }) => [
      topicName,
      ...partitions.map(
        each => errorsIn(each)[0] ?? (each.lag < 0 ? each.startOffset : `${each.startOffset}+${each.lag}`)
      )
    ])
    return group.errorCode ? outcomeOf(group) : words.join(' ')
  }

  /** Sets the start offsets of the partitions 0, 1, ... */
  async alter(topicName: string, ...startOffsets: number[]): Promise<string> {
    const partitions = startOffsets.map((startOffset, partitionIndex) => ({ partitionIndex, startOffset }))
    return outcomeOf(
      await this.client.send(alterShareGroupOffsets, 0, { groupId, topics: [{ topicName, partitions }] })
    )
  }

  async deleteOffsets(...names: string[]): Promise<string> {
    const topics = names.map(topicName => ({ topicName }))
    return outcomeOf(await this.client.send(deleteShareGroupOffsets, 0, { groupId, topics }))
  }

  async delete(): Promise<string> {
    return outcomeOf(await this.client.send(deleteGroups, 2, { groupsNames: [groupId] }))
  }
}

/** Starts a broker with the topic `jobs`, which has two partitions. `key` identifies the first partition. */
export async function shareGroupOn(t: Test, ...set: string[]) {
  const world = await worldOf(
    t,
    'offsets.topic.num.partitions=1',
    'share.coordinator.state.topic.num.partitions=1',
    ...set
  )
  const { topicId } = await world.create('jobs', {}, 2)
  const group = new RawShareGroup(await world.client())
  await group.client.send(findCoordinator, 3, { key: groupId })
  await until(async () => (await group.offsets()) === '', 'the group coordinator is loaded')
  return {
    world,
    group,
    persister: world.broker.services.shareState.persister,
    key: { groupId, topicId, partition: 0 }
  }
}
