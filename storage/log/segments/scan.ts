// Iterates over the batches of a segment file. Each slice consists of whole batches and is read with one system call.
// Between slices the event loop can do other work. Only slices of at most `atOnceBytes` are read synchronously. The
// batches are found by their lengths; the caller has to check them.
import { BATCH_HEADER_BYTES, sizeInBytes } from '../../../protocol/records/batch.ts'
import type { Files } from '../../files/files.ts'

const SLICE_BYTES = 1024 * 1024

/** Whole batches, as stored in the file at `position`. */
export interface Slice {
  readonly buffer: Buffer
  readonly position: number
}

/** Yields whole batches from position `from` to `upto`. Stops early at an invalid length or an incomplete batch. */
export async function* slicesOf(
  files: Files,
  fd: number,
  from: number,
  upto: number,
  sliceBytes = SLICE_BYTES,
  atOnceBytes = 0
): AsyncGenerator<Slice, void, undefined> {
  let position = from
  let wanted = sliceBytes
  while (upto - position >= BATCH_HEADER_BYTES) {
    const size = Math.min(wanted, upto - position)
    const isSmall = size <= atOnceBytes
    const buffer = isSmall ? Buffer.allocUnsafe(size) : Buffer.allocUnsafeSlow(size)
    const read = isSmall ? files.readSync(fd, buffer, position) : await files.read(fd, buffer, position)
    const bytes = buffer.subarray(0, read)
    const whole = wholeBytes(bytes)
    if (whole > 0) {
      yield { buffer: bytes.subarray(0, whole), position }
      position += whole
      wanted = sliceBytes
      continue
    }
    if (read < BATCH_HEADER_BYTES) return
    wanted = sizeInBytes(bytes, 0)
    if (wanted < BATCH_HEADER_BYTES || wanted <= read || wanted > upto - position) return
  }
}

/** Size of the whole batches at the start of `bytes`, according to their length fields. */
export function wholeBytes(bytes: Buffer): number {
  let end = 0
  while (bytes.length - end >= BATCH_HEADER_BYTES) {
    const size = sizeInBytes(bytes, end)
    if (size < BATCH_HEADER_BYTES || size > bytes.length - end) break
    end += size
  }
  return end
}

/** Positions of the batches in `bytes`, which must contain only whole batches (see `wholeBytes`). */
export function* positionsIn(bytes: Buffer): Generator<number, void, undefined> {
  for (let at = 0; at < bytes.length; at += sizeInBytes(bytes, at)) yield at
}
