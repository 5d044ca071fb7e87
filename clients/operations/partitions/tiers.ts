// Where the records of tiered partitions are, as their leaders report it.
import { isFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Remote } from '../requests/remote.ts'
import type { TopicInfo } from '../requests/topics.ts'

export interface Tiers {
  readonly localStart: Offset
  readonly localBytes: number
  /** Exclusive. Null if the store has nothing. */
  readonly remoteEnd: Offset | null
  readonly remoteBytes: number
  readonly uploadLagBytes: number
  readonly uploadLagMs: number
  /** Why the last upload or deletion has failed. */
  readonly failure: string | null
}

type Replica = ResponseOf<typeof describeLogDirs>['results'][number]['topics'][number]['partitions'][number]

const TIMEOUT_MS = 5000

/** By partition. Empty for a topic that is not tiered, and without Describe on the cluster. */
export async function tiersOf(remote: Remote, { name, partitions }: TopicInfo): Promise<ReadonlyMap<number, Tiers>> {
  const byLeader = groupedBy(
    partitions.filter(each => each.leader >= 0),
    each => each.leader
  )
  const responses = await Promise.all(
    [...byLeader].map(([leader, led]) => {
      const request = { topics: [{ topic: name, partitions: led.map(each => each.partition) }], includeTiers: true }
      return remote
        .to(leader, describeLogDirs, request, { timeoutMs: TIMEOUT_MS })
        .catch(error => (isFailure(error) ? null : Promise.reject(error)))
    })
  )
  const topics = responses.flatMap(each => each?.results ?? []).flatMap(each => each.topics)
  return tiersIn(topics.flatMap(each => each.partitions))
}

export function tiersIn(replicas: readonly Replica[]): ReadonlyMap<number, Tiers> {
  const found = new Map<number, Tiers>()
  for (const {
    partitionIndex,
    partitionSize,
    tiers: [of]
  } of replicas) {
    if (of === undefined) continue
    found.set(partitionIndex, {
      localStart: of.localStartOffset,
      localBytes: partitionSize,
      remoteEnd: of.remoteEndOffset < 0 ? null : of.remoteEndOffset,
      remoteBytes: of.remoteBytes,
      uploadLagBytes: of.pendingBytes,
      uploadLagMs: of.pendingMs,
      failure: of.failure
    })
  }
  return found
}
