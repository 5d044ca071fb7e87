// The requests of a member of a streams group (KIP-1071). Each subtopology has the name of the topic that it reads, so
// a task and its input partition have the same key.
import { streamsGroupHeartbeat } from '../../../../protocol/messages/streams-group-heartbeat.ts'
import { byTopic, keysOf } from '../../checkers/groups/partition-keys.ts'
import type { CoordinatorLink } from '../coordinator-link.ts'
import { FIXED_FEED, GROWING_FEED, REPARTITION_TOPIC } from './feeds.ts'
import { type Assignment, HeartbeatProtocol, type HeartbeatResult, REBALANCE_MS } from './group-protocol.ts'

interface Tasks {
  readonly subtopologyId: string
  readonly partitions: number[]
}

const TOPOLOGY = {
  epoch: 0,
  subtopologies: [
    { subtopologyId: GROWING_FEED, sourceTopics: [GROWING_FEED] },
    { subtopologyId: FIXED_FEED, sourceTopics: [FIXED_FEED], repartitionSinkTopics: [REPARTITION_TOPIC] },
    {
      subtopologyId: REPARTITION_TOPIC,
      repartitionSourceTopics: [{ name: REPARTITION_TOPIC }],
      stateChangelogTopics: [{ name: 'counter-changelog' }]
    }
  ]
}

export class StreamsProtocol extends HeartbeatProtocol {
  readonly topics = TOPOLOGY.subtopologies.map(({ subtopologyId }) => subtopologyId)
  readonly processId: string
  protected readonly api = streamsGroupHeartbeat

  constructor(link: CoordinatorLink, instanceId: string | null, processId: string) {
    super(link, instanceId)
    this.processId = processId
  }

  protected async send(owned: Assignment): Promise<HeartbeatResult | null> {
    const { link, memberId, instanceId, processId } = this
    const joining = { topology: TOPOLOGY, rebalanceTimeoutMs: REBALANCE_MS, processId, clientTags: [] }
    const response = await link.ask(this.api, 1, {
      groupId: link.groupId,
      memberId,
      memberEpoch: this.epoch,
      instanceId,
      ...(this.epoch === 0 ? joining : {}),
      ...this.ifChanged({
        activeTasks: tasksOf(owned.active),
        standbyTasks: tasksOf(owned.standby),
        warmupTasks: tasksOf(owned.warmup)
      })
    })
    if (response === null) return null
    const { activeTasks, standbyTasks, warmupTasks } = response
    const assignment = { active: keysIn(activeTasks), standby: keysIn(standbyTasks), warmup: keysIn(warmupTasks) }
    return { ...response, assignment: activeTasks === null ? null : assignment }
  }
}

function tasksOf(keys: readonly string[]): Tasks[] {
  return byTopic(keys).map(({ topic, partitions }) => ({ subtopologyId: topic, partitions }))
}

function keysIn(tasks: readonly Tasks[] | null): string[] {
  return (tasks ?? []).flatMap(({ subtopologyId, partitions }) => keysOf(subtopologyId, partitions))
}
