// Fills a topic with pre-encoded batches, so that their size does not depend on any client that is measured.
import { buildBatch } from '../../../protocol/records/builder.ts'
import { Pipe } from '../client/pipe.ts'
import type { Topic } from '../client/preparation.ts'
import { produceFrame } from '../client/request.ts'
import { untilAccepted } from '../rows/produce.ts'
import { type ReadRow, recordOf } from './rows.ts'

const REQUESTS_IN_FLIGHT = 64

type Shape = Pick<ReadRow, 'recordsPerBatch' | 'codec'>

function batchOf({ recordsPerBatch, codec }: Shape): Buffer {
  const records = Array.from({ length: recordsPerBatch }, (_, index) => {
    const { key, value, headers } = recordOf(index)
    return {
      timestamp: Date.now(),
      key: Buffer.from(key),
      value: Buffer.from(value),
      headers: Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(text) }))
    }
  })
  return buildBatch({ records, compression: codec ?? 'none' })
}

/** Gives each partition the same number of batches, and returns the number of records. */
export async function fill({ name, leaders }: Topic, shape: Shape, leastRecords: number): Promise<number> {
  const batch = batchOf(shape)
  const batches = Math.ceil(leastRecords / shape.recordsPerBatch / leaders.length)
  const fillPartition = async (leader: string, partition: number) => {
    const pipe = await Pipe.open(leader)
    const frame = produceFrame(name, [partition], 1, batch)
    try {
      for (let left = batches - 1; left > 0; left -= REQUESTS_IN_FLIGHT) {
        await Promise.all(Array.from({ length: Math.min(left, REQUESTS_IN_FLIGHT) }, () => untilAccepted(pipe, frame)))
      }
      // The last batch waits until the followers have caught up.
      await untilAccepted(pipe, produceFrame(name, [partition], -1, batch))
    } finally {
      pipe.close()
    }
  }
  await Promise.all(leaders.map(fillPartition))
  return batches * shape.recordsPerBatch * leaders.length
}
