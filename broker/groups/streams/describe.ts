// StreamsGroupDescribe for one group, and the endpoints that members need for interactive queries.
import type { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import type { ResponseDraft } from '../../../protocol/schema.ts'
import type { Context, Topics } from '../assigned/context.ts'
import { NO_TASKS, type StreamsGroup, type Target } from './group.ts'
import { inputsOf } from './topology.ts'

type Described = NonNullable<ResponseDraft<typeof streamsGroupDescribe>['groups']>[number]
type Endpoints = ResponseDraft<typeof streamsGroupHeartbeat>['partitionsByUserEndpoint']

export function describeStreams(group: StreamsGroup, { topics }: Context): Described {
  const { epoch, subtopologies } = group.topology
  return {
    assignorName: 'sticky',
    topology: { epoch, subtopologies: [...(group.layout(topics).subtopologies?.values() ?? subtopologies)] },
    members: Array.from(group.members.all, ([memberId, member]) => ({
      ...member,
      ...group.offsets.get(memberId),
      memberId,
      memberEpoch: group.currents.get(memberId)?.memberEpoch,
      assignment: group.currents.get(memberId),
      targetAssignment: group.targets.get(memberId) ?? NO_TASKS
    }))
  }
}

/** One entry for each member with an endpoint. Clients merge the entries of the members of one process. */
export function endpointsOf(group: StreamsGroup, topics: Topics): Endpoints {
  const { subtopologies } = group.layout(topics)
  const partitionsOf = (tasks: Target['activeTasks']) =>
    tasks.flatMap(({ subtopologyId, partitions }) => {
      const subtopology = subtopologies?.get(subtopologyId)
      return (subtopology ? inputsOf(subtopology) : []).map(topic => {
        const count = topics.byName.get(topic)?.partitions.length ?? 0
        return { topic, partitions: partitions.filter(each => each < count) }
      })
    })
  return [...group.members.all].flatMap(([memberId, { userEndpoint }]) => {
    if (!userEndpoint) return []
    const { activeTasks, standbyTasks } = group.currents.get(memberId) ?? NO_TASKS
    return [
      { userEndpoint, activePartitions: partitionsOf(activeTasks), standbyPartitions: partitionsOf(standbyTasks) }
    ]
  })
}
