// Reads the keys of records, in the form in which a window keeps them.
import { createHash } from 'node:crypto'
import { baseOffset, corrupt, hasRightCrc, lastOffset } from '../../../protocol/records/batch.ts'
import { isBadBatch, RecordCursor } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { AbortFinder } from '../../../storage/log/log.ts'
import { positionsIn } from '../../../storage/log/segments/scan.ts'
import { EXAMINED_BYTES_MAX, hasNothingToDeliver } from './batches.ts'
import { KEPT_KEY_BYTES } from './window/page-format.ts'
import type { ScannedKeys } from './window/scan.ts'

const DIGEST_BYTES = 16

function keyOf({ payload, keyAt, keyLength }: RecordCursor): string | null {
  if (keyLength < 0) return null
  if (keyLength <= KEPT_KEY_BYTES) return payload.toString('latin1', keyAt, keyAt + keyLength)
  const key = payload.subarray(keyAt, keyAt + keyLength)
  const digest = createHash('sha256').update(key).digest()
  return Buffer.concat([key.subarray(0, KEPT_KEY_BYTES), digest], KEPT_KEY_BYTES + DIGEST_BYTES).toString('latin1')
}

/** Stops before a corrupt batch, and throws if that is the first one. */
export function keysIn(pieces: readonly Buffer[], from: Offset, aborted: AbortFinder | null): ScannedKeys {
  const records: ScannedKeys['records'][number][] = []
  let end = from
  let examinedBytes = 0
  const addBatch = (piece: Buffer, at: number): void => {
    if (!hasRightCrc(piece, at)) throw corrupt(`the batch after offset ${end - 1} has a wrong checksum`)
    if (hasNothingToDeliver(piece, at, aborted)) return
    const cursor = new RecordCursor(piece, at)
    const first = baseOffset(piece, at)
    examinedBytes += cursor.payload.length
    while (cursor.next()) {
      if (first + cursor.offsetDelta >= from) records.push({ offset: first + cursor.offsetDelta, key: keyOf(cursor) })
    }
  }
  try {
    for (const piece of pieces) {
      for (const at of positionsIn(piece)) {
        if (examinedBytes >= EXAMINED_BYTES_MAX) return { from, end, records }
        addBatch(piece, at)
        end = Math.max(end, lastOffset(piece, at) + 1)
      }
    }
    return { from, end, records }
  } catch (error) {
    if (!isBadBatch(error) || end === from) throw error
    return { from, end, records: records.filter(each => each.offset < end) }
  }
}
