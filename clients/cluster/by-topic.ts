// Converts between lists of partitions and the lists by topic that requests contain.

import { groupedBy } from '../../protocol/grouped.ts'
import type { TopicPartition } from '../../protocol/types.ts'

export interface ByTopic<T> {
  readonly topic: string
  readonly partitions: T[]
}

/** A map whose keys come from `keyOf`. */
export type ByKey<T> = ReadonlyMap<string, T>

export const keyOf = ({ topic, partition }: TopicPartition): string => `${topic}:${partition}`

export const byTopic = <T extends TopicPartition>(places: T[]): ByTopic<T>[] =>
  Array.from(
    groupedBy(places, each => each.topic),
    ([topic, partitions]) => ({ topic, partitions })
  )

export const flatten = <T>(topics: ByTopic<T>[]): (T & { topic: string })[] =>
  topics.flatMap(({ topic, partitions }) => partitions.map(each => ({ ...each, topic })))
