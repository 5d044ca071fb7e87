// Models and checkers identify a partition by a key of the form `topic-partition`. This file converts between these
// keys and the partition lists in requests.
import { groupedBy } from '../../../../protocol/grouped.ts'

export interface TopicPartitions {
  readonly topic: string
  readonly partitions: number[]
}

export function keysOf(topic: string, partitions: readonly number[]): string[] {
  return partitions.map(partition => `${topic}-${partition}`)
}

export function allKeysOf(topic: string, count: number): string[] {
  return keysOf(topic, [...Array(count).keys()])
}

export function byTopic(keys: readonly string[]): TopicPartitions[] {
  const topics = groupedBy(keys, key => key.slice(0, key.lastIndexOf('-')))
  return Array.from(topics, ([topic, own]) => ({
    topic,
    partitions: own.map(key => Number(key.slice(topic.length + 1)))
  }))
}
