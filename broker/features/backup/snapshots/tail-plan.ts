// Decides which pieces of a tail the next snapshot takes over, and from where it reads the log. Small pieces are joined by
// writing their records again, as the digits of a counter carry. So a day of snapshots leaves a dozen pieces, and no record is
// written more than four times.
import assert from 'node:assert/strict'
import type { Offset } from '../../../../protocol/types.ts'
import type { Piece } from '../stored/snapshots.ts'

export const PIECE_BYTES = 1024 * 1024
const JOINED = 8

export interface KeptPiece {
  readonly piece: Piece
  /** From where the log was read. */
  readonly baseOffset: Offset
  /** How often its records were joined. */
  readonly level: number
}

export interface TailPlan {
  readonly kept: readonly KeptPiece[]
  readonly from: Offset
  readonly level: number
}

export function planTail(previous: readonly KeptPiece[], tailOffset: Offset, endOffset: Offset): TailPlan {
  let kept = previous.filter(each => each.piece.endOffset > tailOffset)
  if (kept.length > 0 && kept[0]!.baseOffset > tailOffset) kept = []
  const endOf = (): Offset => kept.at(-1)?.piece.endOffset ?? tailOffset
  assert(endOf() <= endOffset, 'a leader never truncates its log')
  let level = 0
  for (let bytes = 0; endOf() < endOffset && kept.length >= JOINED - 1; level++) {
    const last = kept.slice(1 - JOINED)
    bytes += last.reduce((sum, each) => sum + each.piece.length, 0)
    if (last.some(each => each.level !== level) || bytes > PIECE_BYTES / 2) break
    kept = kept.slice(0, 1 - JOINED)
  }
  return { kept, from: endOf(), level }
}
