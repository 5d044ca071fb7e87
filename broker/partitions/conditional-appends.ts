// An append that succeeds only if the log ends at a certain offset. The schema registry writes this way. The offset
// travels in the batch's base offset, which must be 0 for every other client. So a broker that does not know the
// condition refuses the batch instead of ignoring the condition.
import { ErrorCode } from '../../protocol/errors.ts'
import { baseOffset, setBaseOffset } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import { type AppendValid, appendNow } from './client-appends.ts'

export const baseOffsetFor = (logEndOffset: Offset): Offset => logEndOffset + 1

/** Takes the condition out of the batch. */
export function appendIfAtEnd(records: Buffer): AppendValid {
  const expected = baseOffset(records, 0) - 1
  setBaseOffset(records, 0, 0)
  return (partition, batch) => {
    const { logEndOffset } = partition.log
    if (logEndOffset === expected) return appendNow(partition, batch)
    const errorMessage = `${partition} ends at offset ${logEndOffset}, not at ${expected}`
    return { kind: 'refused', errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, errorMessage, recordErrors: [] }
  }
}
