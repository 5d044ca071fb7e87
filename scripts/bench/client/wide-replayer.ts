// A consumer that reads many partitions from their beginning. As in Kafka's consumer, a partition that has got records goes
// to the end of the next request.
import { errorName } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { batchesOf, lastOffset } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Pipe } from './pipe.ts'
import { ask } from './preparation.ts'

/** The defaults of Kafka's consumer. */
const LIMITS = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20 }

/** `ends` has an offset for each partition. Returns the bytes of records that were delivered. */
export async function replayAll(
  pipe: Pipe,
  topic: string,
  ends: readonly Offset[],
  partitionMaxBytes: number
): Promise<number> {
  const next = new Map(ends.map((_, partition) => [partition, 0]))
  let bytes = 0
  while (next.size > 0) {
    const partitions = [...next].map(([partition, fetchOffset]) => ({ partition, fetchOffset, partitionMaxBytes }))
    const { responses } = await ask(pipe, fetch, 12, { ...LIMITS, topics: [{ topic, partitions }] })
    for (const { partitionIndex, errorCode, records } of responses.flatMap(each => each.partitions)) {
      if (errorCode !== 0) throw new Error(`partition ${partitionIndex}: ${errorName(errorCode)}`)
      if (!records?.length) continue
      const offset = lastOffset(records, [...batchesOf(records)].at(-1)!) + 1
      bytes += records.length
      next.delete(partitionIndex)
      if (offset < ends[partitionIndex]!) next.set(partitionIndex, offset)
    }
  }
  return bytes
}
