// Filters the batches of one response as a consumer with read_committed does. Like kafkajs, this filter depends on the
// order of the aborted transactions.
import { readMarker } from '../../../protocol/cluster/marker.ts'
import { batchesOf, isControl, isTransactional, producerId } from '../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'

export function committedRecords(
  bytes: Buffer,
  aborted: readonly { producerId: number; firstOffset: number }[]
): LogRecord[] {
  const found: LogRecord[] = []
  const dropped = new Set<number>()
  let next = 0
  for (const at of batchesOf(bytes)) {
    const id = producerId(bytes, at)
    for (const record of decodeRecords(bytes, at)) {
      if (record.offset >= (aborted[next]?.firstOffset ?? Infinity)) dropped.add(aborted[next++]!.producerId)
      if (isControl(bytes, at)) {
        if (readMarker(bytes, at)?.commits === false) dropped.delete(id)
      } else if (!(isTransactional(bytes, at) && dropped.has(id))) found.push(record)
    }
  }
  return found
}
