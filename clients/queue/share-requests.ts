// The parts of ShareFetch and ShareAcknowledge that name partitions and acknowledgements.
import { groupedBy } from '../../protocol/grouped.ts'
import { type Acknowledgements, partitionKey, sourceKey } from './held-locks.ts'
import type { Lock, SharePartition } from './lock.ts'

const ACKNOWLEDGE_TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

/** The partitions with acknowledgements, and those that are `added` to the session. */
export function topicsWith(acknowledgements: Acknowledgements | null, added: readonly SharePartition[] = []) {
  const locksOf = new Map(acknowledgements?.partitions.map(each => [sourceKey(each.source), each.locks]))
  const sources = acknowledgements?.partitions.map(each => each.source) ?? []
  return byTopic([...sources, ...added.filter(each => !locksOf.has(sourceKey(each)))], each => ({
    partitionIndex: each.partition,
    acknowledgementBatches: batchesOf(locksOf.get(sourceKey(each)) ?? [])
  }))
}

/** Accepted records at consecutive offsets share a batch. */
function batchesOf(locks: readonly Lock[]) {
  const batches: ReturnType<typeof batchOf>[] = []
  for (const lock of locks) {
    const last = batches.at(-1)
    const follows =
      last?.acknowledgeTypes[0] === ACKNOWLEDGE_TYPES.accept && last.lastOffset + 1 === lock.range.firstOffset
    if (follows && lock.acknowledgement === 'accept') last.lastOffset = lock.range.lastOffset
    else batches.push(batchOf(lock))
  }
  return batches
}

function batchOf({ range, acknowledgement, workerError, delay, keepsAttempt }: Lock) {
  return {
    firstOffset: range.firstOffset,
    lastOffset: range.lastOffset,
    acknowledgeTypes: [ACKNOWLEDGE_TYPES[acknowledgement]],
    workerError,
    keepsAttempt,
    delayMs: delay?.isDefault === false ? delay.ms : -1,
    defaultDelayMs: delay?.isDefault ? delay.ms : -1
  }
}

export function byTopic<P>(
  sources: readonly SharePartition[],
  entryOf: (source: SharePartition) => P
): { topicId: string; partitions: P[] }[] {
  const topics = groupedBy(sources, each => each.topicId)
  return [...topics].map(([topicId, partitions]) => ({ topicId, partitions: partitions.map(entryOf) }))
}

export function byPartition<P extends { readonly partitionIndex: number }>(
  topics: readonly { readonly topicId: string; readonly partitions: readonly P[] }[]
): ReadonlyMap<string, P> {
  const found = new Map<string, P>()
  for (const { topicId, partitions } of topics) {
    for (const each of partitions) found.set(partitionKey(topicId, each.partitionIndex), each)
  }
  return found
}
