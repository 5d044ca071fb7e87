// Chooses the partition of a message. The default makes the same choices as that of kafkajs, which hashes with BigInt
// and copies the list of partitions for each message.

import type { ICustomPartitioner } from 'kafkajs'
import { Partitioner } from '../../cluster/produce/partitioner.ts'
import type { TopicMetadata } from '../../cluster/topics.ts'
import { type Cluster, partitionMetadataOf } from '../cluster.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { CheckedMessage } from './messages.ts'

type Choice = (topic: TopicMetadata, message: CheckedMessage) => number

export function partitionerOf(create: ICustomPartitioner | undefined, cluster: Cluster): Choice {
  if (!create || create === kafkajs.Partitioners.DefaultPartitioner) return defaultPartitioner(cluster)
  const custom = create()
  return (topic, { original: message }) =>
    checked(custom({ topic: topic.name!, partitionMetadata: partitionMetadataOf(topic), message }))
}

function defaultPartitioner(cluster: Cluster): Choice {
  const partitioner = new Partitioner(cluster)
  return ({ name, partitions }, { partition, key }) =>
    partition == null ? partitioner.partitionOf(name!, partitions.length, key ?? null) : checked(partition)
}

/** kafkajs takes a number as text too. It drops the record without an error if the value is no partition. */
function checked(chosen: number | string): number {
  const partition = typeof chosen === 'number' ? Math.trunc(chosen) : Number.parseInt(chosen, 10)
  if (partition >= 0) return partition
  throw new kafkajs.KafkaJSNonRetriableError(`The partition of a message is ${chosen}`)
}
