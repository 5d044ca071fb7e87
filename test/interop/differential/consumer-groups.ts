// Compares moldau with Apache Kafka: consumer groups of KIP-848, with their offsets and static members.
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { coordinated, enter, leave } from './groups.ts'
import type { Scenario, Stage } from './stage.ts'

type Heartbeat = RequestDraft<typeof consumerGroupHeartbeat>

/** Creates a topic with two partitions, and returns functions for the requests of one group. */
async function groupOn(stage: Stage, version: number) {
  const groupId = await coordinated(stage)
  const topicId = await stage.createTopic(stage.tag, 2)
  /** Sends a heartbeat, and resolves with the member epoch. */
  const beat = async (what: string, memberId: string, memberEpoch: number, more: Heartbeat = {}): Promise<number> => {
    const response = await stage.call(what, consumerGroupHeartbeat, version, {
      groupId,
      memberId,
      memberEpoch,
      ...more
    })
    return response?.memberEpoch ?? 0
  }
  const joining = {
    rebalanceTimeoutMs: 30_000,
    subscribedTopicNames: [stage.tag],
    serverAssignor: 'range',
    topicPartitions: []
  }
  return {
    groupId,
    beat,
    join: (what: string, memberId: string, more: Heartbeat = {}) => beat(what, memberId, 0, { ...joining, ...more }),
    owning: (...partitions: number[]) => ({ topicPartitions: [{ topicId, partitions }] }),
    describe: (what: string) => stage.call(what, consumerGroupDescribe, version, { groupIds: [groupId] })
  }
}

/** Calls the APIs that are common to all group types for a group with members, and keeps the responses for the
 *  comparison. */
export async function seenByCommonApis(stage: Stage, groupId: string, type: string): Promise<void> {
  for (const version of [5, 6]) await stage.call('as a classic group', describeGroups, version, { groups: [groupId] })
  const { groups } = await stage.send(listGroups, 5, { typesFilter: [type] })
  stage.keep(
    'listed',
    groups.filter(each => each.groupId === groupId)
  )
  await stage.call('with members', deleteGroups, 2, { groupsNames: [groupId] })
}

const refusals: Scenario = {
  name: 'consumer-refusals',
  api: consumerGroupHeartbeat,
  async play(stage, version) {
    const { groupId, beat, join, owning, describe } = await groupOn(stage, version)
    await describe('unknown group')
    await stage.call('no group id', consumerGroupDescribe, version, { groupIds: [''] })
    for (const epoch of [1, -1, -2, -3]) await beat(`unknown group, epoch ${epoch}`, 'a', epoch)
    await join('no group id', 'a', { groupId: '' })
    await join('no rebalance timeout', 'a', { rebalanceTimeoutMs: -1 })
    await join('no subscription', 'a', { subscribedTopicNames: null })
    await join('no list of partitions', 'a', { topicPartitions: null })
    await join('owns partitions', 'a', owning(0))
    await join('empty instance id', 'a', { instanceId: '' })
    await join('empty rack', 'a', { rackId: '' })
    await join('unknown assignor', 'a', { serverAssignor: 'none' })
    if (version >= 1) await join('invalid expression', 'a', { subscribedTopicRegex: '(' })
    await describe('after the refusals')
    const { memberId } = await enter(stage, groupId)
    await describe('classic group')
    await join('classic group with an unreadable subscription', 'a')
    await leave(stage, groupId, memberId)
    await join('empty classic group', 'a')
    await join('no member id', '', { groupId: `${groupId}-other` })
  }
}

const reconciliation: Scenario = {
  name: 'consumer-members',
  api: consumerGroupHeartbeat,
  async play(stage, version) {
    const { groupId, beat, join, owning, describe } = await groupOn(stage, version)
    const first = await join('first', 'a', { rackId: 'r' })
    await beat('acknowledges', 'a', first, owning(0, 1))
    await beat('epoch too high', 'a', first + 1)
    await beat('unknown member', 'b', first)
    await seenByCommonApis(stage, groupId, 'consumer')
    const second = await join('second', 'b')
    await beat('must revoke', 'a', first)
    await describe('during the revocation')
    await beat('still waits', 'b', second)
    await beat('has revoked', 'a', first, owning(0))
    await beat('previous epoch', 'a', first, owning(0))
    await beat('previous epoch, too many partitions', 'a', first, owning(0, 1))
    await beat('gets its partition', 'b', second)
    await join('joins again', 'b')
    await describe('stable')
    await beat('leaves', 'b', -1)
    await describe('after leaving')
    const third = await beat('gets all partitions', 'a', second)
    await beat('unsubscribes', 'a', third, { subscribedTopicNames: [] })
    await beat('the last one leaves', 'a', -1)
    await describe('empty')
    await stage.call('empty', deleteGroups, 2, { groupsNames: [groupId] })
    await describe('deleted')
  }
}

const staticMembers: Scenario = {
  name: 'consumer-static',
  api: consumerGroupHeartbeat,
  fromVersion: 1,
  async play(stage, version) {
    const { beat, join, describe } = await groupOn(stage, version)
    const instance = { instanceId: 'i' }
    const epoch = await join('first', 'a', instance)
    await join('instance in use', 'b', instance)
    await beat('other member id', 'b', epoch, instance)
    await beat('unknown instance', 'a', epoch, { instanceId: 'j' })
    await beat('leaves for a while', 'a', -2, instance)
    await describe('absent')
    await join('returns', 'b', instance)
    await describe('replaced')
    await beat('leaves', 'b', -1, instance)
    await describe('empty')
  }
}

const offsets: Scenario = {
  name: 'consumer-offsets',
  api: consumerGroupHeartbeat,
  fromVersion: 1,
  async play(stage, version) {
    const { groupId, beat, join } = await groupOn(stage, version)
    const topics = [{ name: stage.tag, partitions: [{ partitionIndex: 0, committedOffset: 7 }] }]
    const commitAndFetch = async (what: string, memberId: string, memberEpoch: number, commitVersion = 9) => {
      await stage.call(what, offsetCommit, commitVersion, {
        groupId,
        memberId,
        generationIdOrMemberEpoch: memberEpoch,
        topics
      })
      await stage.call(what, offsetFetch, 9, {
        groups: [{ groupId, memberId: memberId || null, memberEpoch, topics: null }]
      })
    }
    const first = await join('first', 'a')
    const second = await beat('subscribes to more', 'a', first, { subscribedTopicNames: [stage.tag, 'missing'] })
    await commitAndFetch('current epoch', 'a', second)
    await commitAndFetch('epoch of the assignment', 'a', first)
    await commitAndFetch('older epoch', 'a', first - 1)
    await commitAndFetch('newer epoch', 'a', second + 1)
    await commitAndFetch('old version', 'a', second, 8)
    await commitAndFetch('unknown member', 'b', second)
    await commitAndFetch('no member', '', -1)
    await stage.call('subscribed', offsetDelete, 0, { groupId, topics })
    await beat('leaves', 'a', -1)
    await commitAndFetch('no member, empty group', '', -1)
    await stage.call('empty group', offsetDelete, 0, { groupId, topics })
  }
}

export const consumerGroupScenarios: Scenario[] = [refusals, reconciliation, staticMembers, offsets]
