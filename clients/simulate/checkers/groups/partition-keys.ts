// Models and checkers identify a partition by a key of the form `topic-partition`. This file converts between these
// keys and the partition lists in requests.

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
  const topics = new Map<string, number[]>()
  for (const key of keys) {
    const dash = key.lastIndexOf('-')
    const topic = key.slice(0, dash)
    topics.set(topic, [...(topics.get(topic) ?? []), Number(key.slice(dash + 1))])
  }
  return Array.from(topics, ([topic, partitions]) => ({ topic, partitions }))
}
