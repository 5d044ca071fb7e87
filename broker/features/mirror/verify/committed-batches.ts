// Filters the responses of fetches as a consumer with read_committed does.
import { MoldauError } from '../../../../protocol/failure.ts'
import {
  baseOffset,
  batchesOf,
  checkBatch,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
  sizeInBytes
} from '../../../../protocol/records/batch.ts'
import type { Offset } from '../../../../protocol/types.ts'

export interface Read {
  readonly bytes: Buffer
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: Offset }[]
}

/** `read` may return a higher offset at which to go on. */
export async function* committedBatches(
  read: (offset: Offset) => Promise<Read | Offset>,
  from: Offset,
  upto: Offset
): AsyncGenerator<Buffer, void> {
  for (let offset = from; offset < upto;) {
    const found = await read(offset)
    if (typeof found === 'number') {
      offset = found
      continue
    }
    const { bytes } = found
    const asked = offset
    const coming = found.aborted.toSorted((a, b) => b.firstOffset - a.firstOffset)
    const aborting = new Set<number>()
    for (const at of batchesOf(bytes)) {
      checkBatch(bytes, at)
      if (baseOffset(bytes, at) >= upto) return
      offset = lastOffset(bytes, at) + 1
      while ((coming.at(-1)?.firstOffset ?? Infinity) < offset) aborting.add(coming.pop()!.producerId)
      if (recordCount(bytes, at) === 0) continue
      if (isControl(bytes, at)) aborting.delete(producerId(bytes, at))
      else if (!isTransactional(bytes, at) || !aborting.has(producerId(bytes, at)))
        yield bytes.subarray(at, at + sizeInBytes(bytes, at))
    }
    if (offset <= asked) throw new MoldauError('ERR_MALFORMED', `no complete batch has arrived for offset ${asked}`)
  }
}
