// Chooses the partition of a message. The default makes the same choices as that of kafkajs, which hashes with BigInt
// and copies the list of partitions for each message.
import type { ICustomPartitioner, PartitionMetadata } from 'kafkajs'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { CheckedMessage } from './messages.ts'

export type Partitioner = (topic: string, partitions: PartitionMetadata[], message: CheckedMessage) => number

export function partitionerOf(create: ICustomPartitioner | undefined): Partitioner {
  if (!create || create === kafkajs.Partitioners.DefaultPartitioner) return defaultPartitioner()
  const custom = create()
  return (topic, partitionMetadata, { original: message }) => checked(custom({ topic, partitionMetadata, message }))
}

function defaultPartitioner(): Partitioner {
  const lastIndexes = new Map<string, number>()
  return (topic, partitions, { partition, key }) => {
    const { length } = partitions
    if (partition != null) return checked(partition)
    if (key != null) return partitionOfKey(key, length)
    let index = ((lastIndexes.get(topic) ?? Math.floor(Math.random() * length)) + 1) % length
    for (let left = length; left > 0 && partitions[index]!.leader < 0; left--) index = (index + 1) % length
    lastIndexes.set(topic, index)
    return partitions[index]!.partitionId
  }
}

/** kafkajs takes a number as text too. It drops the record without an error if the value is no partition. */
function checked(chosen: number | string): number {
  const partition = typeof chosen === 'number' ? Math.trunc(chosen) : Number.parseInt(chosen, 10)
  if (partition >= 0) return partition
  throw new kafkajs.KafkaJSNonRetriableError(`The partition of a message is ${chosen}`)
}
