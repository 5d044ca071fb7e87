// Compares moldau with Apache Kafka: the members and offsets of share groups, and the share coordinator (KIP-932).

import { ErrorCode } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { deleteShareGroupState } from '../../../protocol/messages/delete-share-group-state.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initializeShareGroupState } from '../../../protocol/messages/initialize-share-group-state.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { until } from '../frame/suite.ts'
import { seenByCommonApis } from './consumer-groups.ts'
import { coordinated, enter, leave } from './groups.ts'
import type { Scenario, Stage } from './stage.ts'

/** Creates the topic `stage.tag` with three batches of three records in partition 0, and waits for both coordinators. */
export async function queueOn(stage: Stage): Promise<{ groupId: string; topicId: string }> {
  const groupId = await coordinated(stage)
  const topicId = await stage.createTopic(stage.tag, 2)
  const record = { timestamp: 1_700_000_000_000, key: null, value: Buffer.from('job') }
  const topicData = [
    { name: stage.tag, partitionData: [{ index: 0, records: buildBatch({ records: [record, record, record] }) }] }
  ]
  for (let i = 0; i < 3; i++) await stage.send(produce, 9, { acks: -1, timeoutMs: 10_000, topicData })
  await stage.send(findCoordinator, 6, { keyType: 2, coordinatorKeys: [`${groupId}:${topicId}:0`] })
  await until('the share coordinator is loaded', 20_000, async () => {
    const { results } = await stage.send(readShareGroupStateSummary, 1, {
      groupId,
      topics: [{ topicId, partitions: [{}] }]
    })
    return results[0]?.partitions[0]?.errorCode === ErrorCode.NONE || undefined
  })
  return { groupId, topicId }
}

export const startingAt = (topicName: string, startOffset: number, ...partitions: number[]) => ({
  topicName,
  partitions: partitions.map(partitionIndex => ({ partitionIndex, startOffset }))
})

const members: Scenario = {
  name: 'share-members',
  api: shareGroupHeartbeat,
  async play(stage, version) {
    const { groupId } = await queueOn(stage)
    const beat = async (what: string, memberId: string, memberEpoch: number, more = {}) => {
      const response = await stage.call(what, shareGroupHeartbeat, version, { groupId, memberId, memberEpoch, ...more })
      return response?.memberEpoch ?? 0
    }
    const subscription = { subscribedTopicNames: [stage.tag] }
    const describe = (what: string) => stage.call(what, shareGroupDescribe, version, { groupIds: [groupId, ''] })
    await describe('unknown group')
    for (const epoch of [1, 0, -1, -2]) await beat(`unknown group, epoch ${epoch}`, 'a', epoch)
    await beat('no group id', 'a', 0, { ...subscription, groupId: '' })
    await beat('no member id', '', 0, subscription)
    await beat('long member id', 'm'.repeat(37), 0, subscription)
    await beat('empty rack', 'a', 0, { ...subscription, rackId: '' })
    await beat('no topics', 'a', 0, { subscribedTopicNames: [] })
    const first = await beat('first', 'a', 0, { ...subscription, rackId: 'r' })
    const assigned = await until('the partitions are initialized', 20_000, async () => {
      const response = await stage.send(shareGroupHeartbeat, version, { groupId, memberId: 'a', memberEpoch: first })
      return response.assignment ? response : undefined
    })
    stage.keep('after the initialization', assigned)
    const second = assigned.memberEpoch
    await beat('unchanged', 'a', second)
    await beat('full request', 'a', second, subscription)
    await beat('previous epoch', 'a', first)
    await beat('epoch too high', 'a', second + 1)
    await beat('unknown member', 'b', second)
    await beat('unknown member leaves', 'b', -1)
    await describe('stable')
    await seenByCommonApis(stage, groupId, 'share')
    await beat('missing topic', 'b', 0, { subscribedTopicNames: ['missing'] })
    await describe('two members')
    await beat('unsubscribes', 'a', second, { subscribedTopicNames: [] })
    for (const memberId of ['a', 'b']) await beat('leaves', memberId, -1)
    await describe('empty')
    const topics = [{ name: stage.tag, partitions: [{ committedOffset: 1 }] }]
    await stage.call('share group', offsetCommit, 9, { groupId, topics })
    await stage.call('share group', offsetFetch, 9, { groups: [{ groupId, topics: null }] })
    await stage.call('empty', deleteGroups, 2, { groupsNames: [groupId] })
    await leave(stage, groupId, (await enter(stage, groupId)).memberId)
    await beat('empty classic group', 'a', 0, subscription)
    await describe('classic group')
  }
}

const offsets: Scenario = {
  name: 'share-offsets',
  api: describeShareGroupOffsets,
  async play(stage, version) {
    const { groupId } = await queueOn(stage)
    const named = [
      { topicName: stage.tag, partitions: [0, 1] },
      { topicName: 'missing', partitions: [0] }
    ]
    const describe = async (what: string, id = groupId) => {
      for (const topics of [null, named])
        await stage.call(what, describeShareGroupOffsets, version, { groups: [{ groupId: id, topics }] })
    }
    const alter = (what: string, topics = [startingAt(stage.tag, 2, 0)], id = groupId) =>
      stage.call(what, alterShareGroupOffsets, 0, { groupId: id, topics })
    const remove = (what: string, id = groupId) =>
      stage.call(what, deleteShareGroupOffsets, 0, { groupId: id, topics: named })
    await describe('unknown group')
    await remove('unknown group')
    await alter('unknown group')
    await describe('created')
    await stage.call('created', shareGroupDescribe, 1, { groupIds: [groupId] })
    await alter('unknown partitions', [startingAt(stage.tag, 0, 0, 1, 9), startingAt('missing', 0, 0)])
    await describe('moved back')
    const member = { groupId, memberId: 'a', subscribedTopicNames: [stage.tag] }
    await stage.call('initialized group', shareGroupHeartbeat, 1, member)
    await alter('with a member')
    await remove('with a member')
    await stage.send(shareGroupHeartbeat, 1, { ...member, memberEpoch: -1 })
    await remove('empty group')
    await remove('again')
    await describe('removed')
    await enter(stage, `${groupId}-classic`)
    for (const [what, id] of [
      ['no group id', ''],
      ['classic group', `${groupId}-classic`]
    ] as const) {
      await describe(what, id)
      await alter(what, undefined, id)
      await remove(what, id)
    }
  }
}

const batch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number) => ({
  firstOffset,
  lastOffset,
  deliveryState,
  deliveryCount
})

const state: Scenario = {
  name: 'share-state',
  api: writeShareGroupState,
  async play(stage, version) {
    const { groupId, topicId } = await queueOn(stage)
    const request = (fields: object) => ({
      groupId,
      topics: [{ topicId, partitions: [{ partition: 0, stateEpoch: 2, leaderEpoch: 3, ...fields }] }]
    })
    const initialize = (what: string, fields = {}) => stage.call(what, initializeShareGroupState, 0, request(fields))
    const write = async (what: string, fields = {}) => {
      await stage.call(what, writeShareGroupState, version, request(fields))
      await stage.call(what, readShareGroupState, 0, request(fields))
      await stage.call(what, readShareGroupStateSummary, version, request(fields))
    }
    await stage.call('invalid key', findCoordinator, 6, { keyType: 2, coordinatorKeys: ['g', 'g:t:0'] })
    await write('not initialized')
    await initialize('negative epoch', { stateEpoch: -1 })
    await initialize('first', { startOffset: -1 })
    await stage.call('initialized', readShareGroupStateSummary, version, request({}))
    await initialize('older epoch', { stateEpoch: 1 })
    await write('first', { deliveryCompleteCount: 3, stateBatches: [batch(0, 9, 0, 1), batch(12, 14, 2, 1)] })
    const stateBatches = [batch(3, 4, 0, 2), batch(8, 11, 2, 1), batch(13, 13, 0, 1)]
    await write('overlapping', { startOffset: 2, deliveryCompleteCount: 7, stateBatches })
    await write('lower start offset', { startOffset: 1, deliveryCompleteCount: 7 })
    await write('older leader', { leaderEpoch: 2 })
    await write('older state', { stateEpoch: 1 })
    await write('negative leader epoch', { leaderEpoch: -1 })
    await write('unknown partition', { partition: 9 })
    await write('negative partition', { partition: -1 })
    await initialize('reset', { stateEpoch: 3, startOffset: 1 })
    await write('after the reset')
    for (const what of ['first', 'again']) await stage.call(what, deleteShareGroupState, 0, request({}))
    await write('deleted')
  }
}

export const shareGroupScenarios: Scenario[] = [members, offsets, state]
