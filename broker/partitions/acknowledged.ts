// Waits until the high watermark of a partition covers every acknowledged record. Requests for a partition's latest
// offset have to wait for this reason: with acks=1, a record is acknowledged before it is synced, but the high
// watermark only advances after the sync.
import { ErrorCode } from '../../protocol/errors.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Partition } from './partition/partition.ts'
import type { Partitions } from './partitions.ts'

interface Needs {
  readonly partitions: Pick<Partitions, 'deadlines'>
}

export function whenAcknowledgedIsCommitted(
  partition: Partition,
  timeoutMs: number,
  needs: Needs
): Promise<number> | typeof ErrorCode.NONE {
  const end = partition.acknowledgedEnd
  return end <= partition.highWatermark ? ErrorCode.NONE : whenCommitted(partition, end, timeoutMs, needs)
}

/** Resolves with NONE, with REQUEST_TIMED_OUT, or with the reason why the high watermark cannot reach `end`. */
export function whenCommitted(
  partition: Partition,
  end: Offset,
  timeoutMs: number,
  { partitions }: Needs
): Promise<number> {
  return new Promise(resolve => {
    const deadline = partitions.deadlines.add(timeoutMs, () => resolve(ErrorCode.REQUEST_TIMED_OUT))
    partition.whenCommitted(end, {
      done(errorCode) {
        partitions.deadlines.cancel(deadline)
        resolve(errorCode)
      }
    })
  })
}
