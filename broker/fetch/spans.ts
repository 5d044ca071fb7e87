// Reads large ranges for consumers as spans of a segment file, which sendfile(2) sends without a copy in this process.
import type { Holds } from '../../protocol/memory-pool.ts'
import type { Offset } from '../../protocol/types.ts'
import { isLargeRead, readSpan, type SpanRead } from '../../storage/log/span-read.ts'
import type { LogState } from '../../storage/log/state.ts'
import { type ResponseMemory, SPAN_BYTES_PER_BYTE } from '../memory/responses.ts'

interface SpanPlan {
  readonly context: { readonly holds?: Holds | undefined }
  readonly responseMemory: ResponseMemory
}

/** Returns null if the records have to be read into memory. */
export function readAsSpan(
  { context: { holds }, responseMemory }: SpanPlan,
  log: LogState,
  o: { readonly from: Offset; readonly upto: Offset; readonly wanted: number; readonly isReadCommitted: boolean }
): SpanRead | null {
  const { from, upto, wanted, isReadCommitted } = o
  if (!holds || !isLargeRead(log, from, upto, wanted)) return null
  const asked = responseMemory.ask(Math.ceil(wanted / SPAN_BYTES_PER_BYTE), false)
  if (asked === 0) return null
  const maxBytes = Math.min(wanted, asked * SPAN_BYTES_PER_BYTE)
  const read = readSpan(log, from, { upto, maxBytes, holds, isReadCommitted })
  responseMemory.settle(asked, Math.ceil((read?.sizeInBytes ?? 0) / SPAN_BYTES_PER_BYTE))
  return read
}
