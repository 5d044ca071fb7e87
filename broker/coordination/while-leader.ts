// Gives up a request to another broker when that broker has lost the role for which it was asked. A frozen or dead machine
// closes no connection, and it loses its partitions seconds before any request times out. Every role is the leadership
// of a partition, because a coordinator is the leader of a partition of an internal topic.
import type { BrokerId, TopicPartition } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { NO_LEADER } from '../../replication/metadata/partition.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { partitionFor } from './placement.ts'

export interface Role {
  readonly leader: BrokerId
  readonly partitions: readonly TopicPartition[]
}

interface Parts {
  readonly metadata: MetadataCache
  readonly clock: Clock
}

/** The leader is NO_LEADER if the partition has none, or does not exist. */
export function roleOf({ metadata }: Pick<Parts, 'metadata'>, topic: string, partition: number): Role {
  return { leader: leaderIn(metadata, { topic, partition }), partitions: [{ topic, partition }] }
}

/** The role of coordinating a key, such as a group's id, in the internal topic of its kind. */
export function coordinatorOf(parts: Pick<Parts, 'metadata'>, topic: string, key: string): Role {
  const partitions = parts.metadata.image.topicsByName.get(topic)?.partitions
  return roleOf(parts, topic, partitions ? partitionFor(key, partitions.length) : -1)
}

function leaderIn({ image }: MetadataCache, { topic, partition }: TopicPartition): BrokerId {
  return image.topicsByName.get(topic)?.partitions[partition]?.leader ?? NO_LEADER
}

/** Resolves with null if the broker has lost one of the partitions, and has not responded `graceMs` later. The request
 *  may have had its effect, or may reach that broker at any later time. */
export async function whileLeader<T>(
  { metadata, clock }: Parts,
  role: Role,
  response: Promise<T>,
  graceMs = 0
): Promise<T | null> {
  const givenUp = Promise.withResolvers<null>()
  let timer: Timer | undefined
  const check = (): void => {
    if (role.partitions.every(each => leaderIn(metadata, each) === role.leader)) return
    timer ??= clock.after(graceMs, () => givenUp.resolve(null))
  }
  const unsubscribe = metadata.onChange(check)
  check()
  try {
    return await Promise.race([response, givenUp.promise])
  } finally {
    unsubscribe()
    timer?.cancel()
  }
}
