// Records who writes to the partitions that this broker leads, and applies clients/order-rules.ts to forwarded batches.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { producerId } from '../../../../protocol/records/batch.ts'
import type { BrokerId, Uuid } from '../../../../protocol/types.ts'
import type { MetadataDelta } from '../../../../replication/metadata/delta.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { type KafkajsContext, NEVER } from '../clients/client.ts'
import {
  type FormerLeader,
  isOvertaken,
  needsNewCheck,
  newWriters,
  noteFirstWrite,
  type Sender,
  type Writers
} from '../clients/order-rules.ts'
import { isInCluster, type Surroundings } from '../clients/surroundings.ts'

/** Only forwarders get this code. No other Produce response has it. */
export const OVERTAKEN = ErrorCode.FENCED_LEADER_EPOCH

/** Each partition has one, so `writers` and `connections` exist only from a write until the next election. */
interface Entry {
  leader: BrokerId
  formerLeader: FormerLeader | null
  /** When the leadership before that one ended. */
  earlierUntilMs: number
  writers: Writers | null
  /** The connections of kafkajs that have written since the last election. */
  connections: WeakSet<object> | null
}

export class RecentWriters {
  readonly #broker: Surroundings
  readonly #topics = new Map<Uuid, Entry[]>()
  readonly #startedMs: number

  constructor(broker: Surroundings) {
    this.#broker = broker
    this.#startedMs = broker.clock.monotonicMs()
    for (const [topicId, topic] of broker.metadata.image.topicsById) this.#noteLeaders(topicId, topic.partitions.keys())
    broker.metadata.onChange((_image, delta) => this.#changed(delta))
  }

  /** Called for each batch of any client, before the leader appends it. Returns an error code. */
  admit({ topicId, topicPartition }: Partition, records: Buffer, context: KafkajsContext): number {
    const entry = isInCluster(this.#broker) ? this.#topics.get(topicId)?.[topicPartition.partition] : undefined
    if (entry === undefined) return ErrorCode.NONE
    const { kafkajs: client, stamp, connectedMs = 0 } = context
    const writers = this.#writersOf(entry)
    const atMs = this.#broker.clock.monotonicMs()
    if (stamp && isOvertaken(writers, stamp, this.#senderOf(context, records), atMs)) return OVERTAKEN
    if (stamp && client) {
      // The batches behind a refused one were checked before the refusal too, and must not overtake it.
      if (stamp.checkedMs < client.checkRequestedMs) return ErrorCode.NOT_LEADER_OR_FOLLOWER
      if (needsNewCheck(writers, stamp, atMs)) {
        client.checkRequestedMs = atMs
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
      }
    }
    const brokerId = stamp?.brokerId ?? this.#broker.nodeId
    writers.lastWrites.set(brokerId, atMs)
    if (!client?.isForwarded) writers.newestConnectionMs = Math.max(writers.newestConnectionMs, connectedMs)
    if (client !== undefined && !entry.connections?.has(client)) {
      entry.connections = (entry.connections ?? new WeakSet()).add(client)
      if (!client.isForwarded) writers.newestKafkajsMs = Math.max(writers.newestKafkajsMs, connectedMs)
      noteFirstWrite(writers, { producer: producerOf(context, records), brokerId, atMs })
    }
    return ErrorCode.NONE
  }

  #senderOf(context: KafkajsContext, records: Buffer): Sender {
    const own = context.stamp?.brokerId === this.#broker.nodeId ? context.kafkajs?.connection : undefined
    return { producer: producerOf(context, records), connectedMs: own?.connectedMs ?? NEVER }
  }

  #changed({ deletedTopics, partitions }: MetadataDelta): void {
    for (const topicId of deletedTopics.keys()) this.#topics.delete(topicId)
    for (const [topicId, indexes] of partitions) this.#noteLeaders(topicId, indexes)
  }

  #noteLeaders(topicId: Uuid, indexes: Iterable<number>): void {
    const { metadata, clock } = this.#broker
    const partitions = metadata.image.topicsById.get(topicId)?.partitions ?? []
    const entries = this.#topics.get(topicId) ?? []
    this.#topics.set(topicId, entries)
    for (const index of indexes) {
      const leader = partitions[index]?.leader ?? -1
      const entry = entries[index] ?? {
        leader,
        formerLeader: null,
        earlierUntilMs: 0,
        writers: null,
        connections: null
      }
      entries[index] = entry
      if (entry.leader === leader) continue
      if (entry.leader >= 0) {
        entry.earlierUntilMs = entry.formerLeader?.untilMs ?? 0
        entry.formerLeader = { brokerId: entry.leader, untilMs: clock.monotonicMs() }
      }
      entry.writers = null
      entry.leader = leader
      entry.connections = null
    }
  }

  #writersOf(entry: Entry): Writers {
    entry.writers ??= newWriters(Math.max(this.#startedMs, entry.earlierUntilMs), entry.formerLeader)
    return entry.writers
  }
}

function producerOf({ clientId }: KafkajsContext, records: Buffer): string {
  return `${producerId(records, 0)} ${clientId ?? ''}`
}
