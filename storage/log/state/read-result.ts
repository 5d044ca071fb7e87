// Options and result of a read: whole batches, as they are in memory or in the file.
import type { Holds } from '../../../protocol/memory-pool.ts'
import type { Offset } from '../../../protocol/types.ts'

export interface ReadOptions {
  readonly maxBytes: number
  /** Read only records below this offset: high watermark, last stable offset or log end offset. */
  readonly upto: Offset
  /** Return the first batch even if it is larger than maxBytes (KIP-74). */
  readonly minOneMessage: boolean
  /** Called with the size of such a batch before it is read, possibly more than once. If the result is false, nothing
   *  is returned. */
  readonly mayExceed?: ((bytes: number) => boolean) | undefined
  /** Keeps the memory of the records from being reused until the owner of `holds` releases it. If this is omitted, the
   *  memory is never reused, and the caller may keep the records forever. */
  readonly holds?: Holds | undefined
  /** Allows a synchronous read from the page cache. A request sets this for only one of its partitions, so that the
   *  request cannot block the event loop for long. */
  readonly mayReadSync?: boolean
}

/** Whether a first batch of this size may be returned, although it is larger than `maxBytes`. */
export function allowsOversize(o: ReadOptions, bytes: number): boolean {
  return o.minOneMessage && (o.mayExceed?.(bytes) ?? true)
}

export interface ReadResult {
  /** The memory of these buffers does not change while it is held, so they can be written to a socket without a
   *  copy. */
  readonly records: Buffer[]
  /** Size of the records. It is 0 if the only batch is a compacted one, returned just to advance the consumer's
   *  position (consumer-read.ts). */
  readonly sizeInBytes: number
  /** Offset of the next read; the requested offset if nothing was read. */
  readonly endOffset: Offset
}
