// Reads large ranges for consumers as spans of a segment file, which sendfile(2) sends without a copy in this process.
// When memory is short, a large batch is sent from its file in any case, so that a consumer that does not read holds none.
import type { Holds } from '../../protocol/memory-pool.ts'
import type { Offset } from '../../protocol/types.ts'
import { isLargeRead, readBatchSpan, readSpan, type SpanRead } from '../../storage/log/span-read.ts'
import type { LogState } from '../../storage/log/state.ts'
import { type ResponseMemory, SMALL_ANSWER_BYTES, SPAN_BYTES_PER_BYTE } from '../memory/responses.ts'

interface SpanPlan {
  readonly context: { readonly holds?: Holds | undefined }
  readonly responseMemory: ResponseMemory
}

interface BatchPlan extends SpanPlan {
  readonly replicaId: number
  readonly sendsFiles: boolean
}

/** Decides about a first batch that is larger than the memory reserved for its read. */
export class FirstBatch {
  reservedBytes: number
  /** Set if the batch is sent from its file. */
  span: SpanRead | null = null
  readonly #plan: BatchPlan
  readonly #log: LogState
  readonly #from: Offset

  constructor(plan: BatchPlan, log: LogState, from: Offset, reservedBytes: number) {
    this.#plan = plan
    this.#log = log
    this.#from = from
    this.reservedBytes = reservedBytes
  }

  /** Returns true if the batch may be read into memory. */
  readonly mayExceed = (bytes: number): boolean => {
    if (bytes <= this.reservedBytes) return true
    const { context, responseMemory, replicaId, sendsFiles } = this.#plan
    // Followers also read records that are not in the file yet.
    if (replicaId < 0 && context.holds && !responseMemory.isPlenty(bytes)) {
      this.span ??= readBatchSpan(this.#log, this.#from, { holds: context.holds, isDirect: sendsFiles })
      // The file has another batch there if the read has skipped compacted batches.
      if (this.span?.sizeInBytes === bytes && bytes > SMALL_ANSWER_BYTES) return false
      this.span = null
    }
    if (!responseMemory.exceed(this.reservedBytes, bytes)) return false
    this.reservedBytes = bytes
    return true
  }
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
