// Converts between lists of partitions and the lists by topic that requests contain.
import type { ByTopic } from './internals.ts'

export interface Place {
  readonly topic: string
  readonly partition: number
}

export const keyOf = ({ topic, partition }: Place): string => `${topic}:${partition}`

export function groupBy<T, K>(items: Iterable<T>, groupOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const item of items) {
    const key = groupOf(item)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [item])
    else group.push(item)
  }
  return groups
}

export const byTopic = <T extends Place>(places: T[]): ByTopic<T>[] =>
  Array.from(
    groupBy(places, each => each.topic),
    ([topic, partitions]) => ({ topic, partitions })
  )

export const flatten = <T>(topics: ByTopic<T>[]): (T & { topic: string })[] =>
  topics.flatMap(({ topic, partitions }) => partitions.map(each => ({ ...each, topic })))
