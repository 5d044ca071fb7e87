// Spreads a Produce request with many partitions or bytes over several turns of the event loop. Later Produce requests of
// its connection wait for it, so that batches stay in order.
import { Holds, memoryPool } from '../../../protocol/memory-pool.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Clock } from '../../runtime/clock.ts'
import { inSlices } from '../../runtime/slices.ts'

type Request = RequestOf<typeof produce>

/** The indexes of a batch in its request. */
export interface Position {
  readonly topicAt: number
  readonly partitionAt: number
}

const AT_ONCE_PARTITIONS = 256
const AT_ONCE_BYTES = 8 * 1024 * 1024

/** The end of the last sliced request of each connection, by the connection's signal. */
const lastRequests = new Map<AbortSignal, Promise<void>>()

export function needsSlices({ topicData }: Request, { signal }: RequestContext): boolean {
  let partitions = 0
  let bytes = 0
  for (const { partitionData } of topicData) {
    partitions += partitionData.length
    for (const { records } of partitionData) bytes += records?.length ?? 0
  }
  return partitions > AT_ONCE_PARTITIONS || bytes > AT_ONCE_BYTES || (lastRequests.size > 0 && lastRequests.has(signal))
}

export async function visitInSlices(
  { topicData }: Request,
  { signal }: RequestContext,
  clock: Clock,
  visit: (position: Position) => void
): Promise<void> {
  const holds = new Holds()
  const positions: Position[] = []
  for (const [topicAt, { partitionData }] of topicData.entries()) {
    for (const [partitionAt, { records }] of partitionData.entries()) {
      if (records !== null) memoryPool.hold(records, holds)
      positions.push({ topicAt, partitionAt })
    }
  }
  const visitAll = (): Promise<void> => inSlices(clock, positions, visit)
  const visited = lastRequests.get(signal)?.then(visitAll) ?? visitAll()
  lastRequests.set(signal, visited)
  try {
    await visited
  } finally {
    holds.letGo()
    if (lastRequests.get(signal) === visited) lastRequests.delete(signal)
  }
}
