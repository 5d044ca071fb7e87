// Chooses the partition of a message. The default makes the same choices as that of kafkajs, which hashes with BigInt
// and copies the list of partitions for each message.

import type { ICustomPartitioner } from 'kafkajs'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { ledPartitionFrom } from '../../cluster/produce/context.ts'
import type { TopicMetadata } from '../../cluster/topics.ts'
import { partitionMetadataOf } from '../cluster.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { CheckedMessage } from './messages.ts'

type Partitioner = (topic: TopicMetadata, message: CheckedMessage) => number

export function partitionerOf(create: ICustomPartitioner | undefined): Partitioner {
  if (!create || create === kafkajs.Partitioners.DefaultPartitioner) return defaultPartitioner()
  const custom = create()
  return (topic, { original: message }) =>
    checked(custom({ topic: topic.name!, partitionMetadata: partitionMetadataOf(topic), message }))
}

function defaultPartitioner(): Partitioner {
  const lastIndexes = new Map<string | null, number>()
  return (topic, { partition, key }) => {
    const { length } = topic.partitions
    if (partition != null) return checked(partition)
    if (key != null) return partitionOfKey(key, length)
    const index = ledPartitionFrom(topic, (lastIndexes.get(topic.name) ?? Math.floor(Math.random() * length)) + 1)
    lastIndexes.set(topic.name, index)
    return topic.partitions[index]!.partitionIndex
  }
}

/** kafkajs takes a number as text too. It drops the record without an error if the value is no partition. */
function checked(chosen: number | string): number {
  const partition = typeof chosen === 'number' ? Math.trunc(chosen) : Number.parseInt(chosen, 10)
  if (partition >= 0) return partition
  throw new kafkajs.KafkaJSNonRetriableError(`The partition of a message is ${chosen}`)
}
