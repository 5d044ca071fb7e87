// Iterates over all batches in a range of a log.
import type { Offset } from '../../protocol/types.ts'
import type { Log } from '../../storage/log/log.ts'

const PIECE_BYTES = 1024 * 1024

/** Yields whole batches in chunks of limited size. Starts with the batch that contains `from`, and ends at `upto`. */
export async function* wholeBatches(log: Log, from: Offset, upto: Offset): AsyncGenerator<Buffer> {
  let next = from
  while (next < upto) {
    const { records, endOffset } = await log.read(next, { upto, maxBytes: PIECE_BYTES, minOneMessage: true })
    if (records.length === 0) return
    for (const each of records) yield each
    next = endOffset
  }
}
