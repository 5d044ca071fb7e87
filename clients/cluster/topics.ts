// What the Metadata responses have said about topics. Brokers can lag, so leader epochs order their responses (KIP-320).
import type { metadata } from '../../protocol/messages/metadata.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { TopicPartition } from '../../protocol/types.ts'

export type ClusterMetadata = ResponseOf<typeof metadata>
export type TopicMetadata = ClusterMetadata['topics'][number]
export type PartitionState = TopicMetadata['partitions'][number]

/** The epochs of a cluster that is restored from a backup start lower. An older epoch is therefore accepted when no
 *  response has had the newer one for this long. */
export const OLDER_EPOCH_MS = 5000

interface Known {
  readonly state: PartitionState
  /** True if the last change of the leader came with a higher epoch. */
  readonly wasElected: boolean
  readonly olderSinceMs?: number
}

export class Topics {
  readonly #byName = new Map<string, { topic: TopicMetadata; partitions: Map<number, Known> }>()

  get(name: string): TopicMetadata | undefined {
    return this.#byName.get(name)?.topic
  }

  all(): TopicMetadata[] {
    return Array.from(this.#byName.values(), each => each.topic)
  }

  partition(place: TopicPartition): PartitionState | undefined {
    return this.#known(place)?.state
  }

  /** True if an election has taken the partition from this replica. A service without replicas may name another leader
   *  in each response, while the previous one completes its writes. */
  hasReplaced(nodeId: number, place: TopicPartition): boolean {
    const known = this.#known(place)
    return known?.wasElected === true && known.state.leaderId !== nodeId && known.state.replicaNodes.includes(nodeId)
  }

  #known({ topic, partition }: TopicPartition): Known | undefined {
    return this.#byName.get(topic)?.partitions.get(partition)
  }

  /** Returns the topics of the response with the newest known state of each partition, and whether it had older ones. */
  update(response: Pick<ClusterMetadata, 'topics' | 'isIsolated'>, nowMs: number) {
    let isStale = false
    const topics = response.topics.map(given => {
      const before = this.#byName.get(given.name ?? '')
      const comparable = before?.topic.topicId === given.topicId ? before.partitions : undefined
      const partitions = new Map<number, Known>()
      for (const state of given.partitions) {
        const known = merged(comparable?.get(state.partitionIndex), state, response.isIsolated, nowMs)
        partitions.set(state.partitionIndex, known)
        isStale ||= known.state !== state
      }
      const topic = { ...given, partitions: Array.from(partitions.values(), each => each.state) }
      this.#byName.set(given.name ?? '', { topic, partitions })
      return topic
    })
    return { topics, isStale }
  }

  clear(): void {
    this.#byName.clear()
  }
}

function merged(known: Known | undefined, state: PartitionState, isIsolated: boolean, nowMs: number): Known {
  if (known === undefined || state.leaderEpoch < 0) return { state, wasElected: false }
  const { leaderId, leaderEpoch } = known.state
  if (state.leaderEpoch < leaderEpoch) {
    if (isIsolated) return known
    const { olderSinceMs = nowMs } = known
    if (nowMs < olderSinceMs + OLDER_EPOCH_MS) return { ...known, olderSinceMs }
  }
  return { state, wasElected: state.leaderEpoch > leaderEpoch || (state.leaderId === leaderId && known.wasElected) }
}
