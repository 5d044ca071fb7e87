// Converts between lists of partitions and the lists by topic that requests contain.

import { groupedBy } from '../../protocol/grouped.ts'
import type { TopicPartition } from '../../protocol/types.ts'

export interface ByTopic<T> {
  readonly topic: string
  readonly partitions: T[]
}

/** A map whose keys come from `keyOf`. */
export type ByKey<T> = ReadonlyMap<string, T>

/** Identifies a partition in a Map or a Set. */
export const keyOf = ({ topic, partition }: TopicPartition): string => `${topic}:${partition}`

export const byTopic = <T extends TopicPartition>(places: readonly T[]): ByTopic<T>[] =>
  Array.from(
    groupedBy(places, each => each.topic),
    ([topic, partitions]) => ({ topic, partitions })
  )

export const flatten = <T>(topics: ByTopic<T>[]): (T & { topic: string })[] =>
  topics.flatMap(({ topic, partitions }) => partitions.map(each => ({ ...each, topic })))

/** The topics of a request that calls them `name`, with an entry for each partition. */
export const byName = <T extends TopicPartition, Entry>(places: readonly T[], entryOf: (place: T) => Entry) =>
  byTopic(places).map(({ topic, partitions }) => ({ name: topic, partitions: partitions.map(entryOf) }))

/** The partitions of a response that names its topics. */
export const flattenNamed = <T extends { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string; readonly partitions: readonly T[] }[]
): (T & TopicPartition)[] =>
  topics.flatMap(({ name, partitions }) =>
    partitions.map(each => ({ ...each, topic: name, partition: each.partitionIndex }))
  )
