// Compares moldau with Apache Kafka: streams groups (KIP-1071), with their topology, statuses and internal topics.
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { INT64_MAX, type RequestDraft } from '../../../protocol/schema.ts'
import { seenByCommonApis } from './consumer-groups.ts'
import { coordinated } from './groups.ts'
import type { Scenario, Stage } from './stage.ts'

type Heartbeat = RequestDraft<typeof streamsGroupHeartbeat>
type Subtopology = NonNullable<NonNullable<Heartbeat['topology']>['subtopologies']>[number]

const NO_TASKS = { activeTasks: [], standbyTasks: [], warmupTasks: [] }

/** Returns functions for the requests of one group, whose source topic is `stage.tag`. */
async function groupOn(stage: Stage, version: number) {
  const groupId = await coordinated(stage)
  /** Sends a heartbeat, and resolves with the member epoch. */
  const beat = async (what: string, memberId: string, memberEpoch: number, more: Heartbeat = {}): Promise<number> => {
    const response = await stage.call(what, streamsGroupHeartbeat, version, { groupId, memberId, memberEpoch, ...more })
    return response?.memberEpoch ?? 0
  }
  const withTopology = (more: Subtopology = {}, epoch = 0) => ({
    topology: { epoch, subtopologies: [{ subtopologyId: '0', sourceTopics: [stage.tag], ...more }] }
  })
  const joining = { rebalanceTimeoutMs: 30_000, clientTags: [], ...NO_TASKS, ...withTopology() }
  return {
    groupId,
    beat,
    withTopology,
    join: (what: string, memberId: string, more: Heartbeat = {}) =>
      beat(what, memberId, 0, { ...joining, processId: memberId, ...more }),
    describe: (what: string) => stage.call(what, streamsGroupDescribe, version, { groupIds: [groupId] })
  }
}

const owning = (subtopologyId: string, ...partitions: number[]) => ({
  ...NO_TASKS,
  activeTasks: [{ subtopologyId, partitions }]
})

const refusals: Scenario = {
  name: 'streams-refusals',
  api: streamsGroupHeartbeat,
  async play(stage, version) {
    const { beat, join, withTopology, describe } = await groupOn(stage, version)
    await describe('unknown group')
    for (const epoch of [1, -1, -2, -3]) await beat(`unknown group, epoch ${epoch}`, 'a', epoch)
    await join('no group id', 'a', { groupId: '' })
    await join('no member id', '')
    await join('no topology', 'a', { topology: null })
    await join('no rebalance timeout', 'a', { rebalanceTimeoutMs: -1 })
    await join('owns tasks', 'a', owning('0', 0))
    await join('regular expression', 'a', withTopology({ sourceTopicRegex: ['a.*'] }))
    await join('internal source', 'a', withTopology({ sourceTopics: ['__consumer_offsets'] }))
    await join('invalid name', 'a', withTopology({ sourceTopics: ['a/b'] }))
    await join('changelog with partitions', 'a', withTopology({ stateChangelogTopics: [{ name: 'c', partitions: 1 }] }))
    const epoch = await join('source topic missing', 'a', withTopology({}, 1))
    await describe('not ready')
    await beat('topology after joining', 'a', epoch, withTopology({}, 1))
    await beat('one of three lists', 'a', epoch, { activeTasks: [] })
    await beat('epoch too high', 'a', epoch + 1)
    await beat('unknown member', 'b', epoch)
    await join('other topology', 'b', withTopology({ sourceTopics: ['other'] }, 1))
    await join('newer topology', 'b', withTopology({}, 2))
    await join('older topology', 'b')
  }
}

const tasks: Scenario = {
  name: 'streams-tasks',
  api: streamsGroupHeartbeat,
  async play(stage, version) {
    const { groupId, beat, join, withTopology, describe } = await groupOn(stage, version)
    await stage.createTopic(stage.tag)
    const changelog = `${stage.tag}-changelog`
    const topology = withTopology({ stateChangelogTopics: [{ name: changelog }] })
    const first = await join('internal topic missing', 'a', { ...topology, userEndpoint: { host: 'a', port: 1 } })
    await stage.untilUsable(changelog)
    const second = await beat('gets its task', 'a', first)
    await beat('acknowledges', 'a', second, owning('0', 0))
    await beat('unknown subtopology', 'a', second, owning('9', 0))
    await beat('unknown partition', 'a', second, owning('0', 9))
    await describe('stable')
    await seenByCommonApis(stage, groupId, 'streams')
    const taskEndOffsets = [{ subtopologyId: '0', partition: 0, offset: INT64_MAX }]
    await beat('largest end offset', 'a', second, { taskOffsets: [], taskEndOffsets })
    const third = await join('second', 'b', topology)
    await beat('leaves and ends the application', 'a', -1, { shutdownApplication: true })
    await beat('is told to end', 'b', third)
    await beat('the last one leaves', 'b', -1)
    await describe('empty')
    await stage.call('empty', deleteGroups, 2, { groupsNames: [groupId] })
  }
}

export const streamsGroupScenarios: Scenario[] = [refusals, tasks]
