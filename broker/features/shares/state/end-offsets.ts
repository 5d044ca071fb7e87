// Gets the high watermarks of partitions from their leaders, for the lag of share groups (KIP-1226).
import { LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import type { Offset, TopicPartition } from '../../../../protocol/types.ts'
import { NO_LEADER, type Topic } from '../../../../replication/metadata/partition.ts'
import { BrokerCalls, type CallOptions, type Link } from '../../../coordination/broker-calls.ts'
import { CONSUMER } from '../../../partitions/local-replica.ts'
import type { Partitions } from '../../../partitions/partitions.ts'

const VERSION = 7

export class EndOffsets {
  readonly #partitions: Partitions
  readonly #calls: BrokerCalls<TopicPartition, Offset | null>

  constructor(partitions: Partitions, options: CallOptions) {
    this.#partitions = partitions
    this.#calls = new BrokerCalls(options, { send: ask })
  }

  /** Returns null if the partition has no leader, or if the leader does not respond. */
  of(topic: Topic, partition: number): Offset | null | Promise<Offset | null> {
    const local = this.#partitions.get(topic.topicId, partition)
    if (local?.isLeader) return local.highWatermark
    const leader = topic.partitions[partition]?.leader ?? NO_LEADER
    const place = { topic: topic.name, partition }
    return leader === NO_LEADER ? null : this.#calls.call({ leader, partitions: [place] }, place)
  }

  close(): void {
    this.#calls.close()
  }
}

async function ask(link: Link, items: readonly TopicPartition[]): Promise<(item: TopicPartition) => Offset | null> {
  // Remove duplicates, which occur if several groups are described. ListOffsets refuses a partition that is named
  // twice.
  const topics = Array.from(new Set(items.map(({ topic }) => topic)), name => {
    const indexes = new Set(items.filter(({ topic }) => topic === name).map(({ partition }) => partition))
    return { name, partitions: Array.from(indexes, partitionIndex => ({ partitionIndex, timestamp: LATEST })) }
  })
  const response = await link.send(listOffsets, VERSION, { replicaId: CONSUMER, topics })
  return ({ topic, partition }) => {
    const found = response.topics
      .find(({ name }) => name === topic)
      ?.partitions.find(each => each.partitionIndex === partition)
    return found?.errorCode === ErrorCode.NONE ? found.offset : null
  }
}
