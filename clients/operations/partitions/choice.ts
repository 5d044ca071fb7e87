// The partitions that a user names: `orders`, `orders:1` or `orders:0,2`.
import { MoldauError } from '../../../protocol/failure.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { parsePartitions } from '../requests/places.ts'
import type { Requests } from '../requests/remote.ts'
import { keyOf, type PartitionInfo, partitionOf, topicsOf } from '../requests/topics.ts'

export interface TopicChoice {
  readonly topic: string
  /** Null for all partitions. */
  readonly partitions: readonly number[] | null
}

export type ChosenPartition = TopicPartition & PartitionInfo

export function parseTopicChoice(text: string): TopicChoice {
  const [topic = '', partitions, ...rest] = text.split(':')
  if (topic === '' || rest.length > 0)
    throw new MoldauError('ERR_USAGE', `'${text}' is not a topic; write orders, or orders:1`)
  return { topic, partitions: partitions === undefined ? null : parsePartitions(partitions) }
}

/** Returns each chosen partition once; for null, all that the user may see. Rejects for an unknown topic or
 *  partition. */
export async function partitionsIn(
  remote: Requests,
  choices: readonly TopicChoice[] | null
): Promise<readonly ChosenPartition[]> {
  const topics = await topicsOf(remote, choices && [...new Set(choices.map(each => each.topic))])
  const all = new Map<string, ChosenPartition>()
  for (const info of topics) {
    for (const { partitions } of choices?.filter(each => each.topic === info.name) ?? [{ partitions: null }]) {
      for (const number of partitions ?? info.partitions.map(each => each.partition)) {
        const chosen = { topic: info.name, ...partitionOf(info, number) }
        all.set(keyOf(chosen), chosen)
      }
    }
  }
  return [...all.values()]
}
