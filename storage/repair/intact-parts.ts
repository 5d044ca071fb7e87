// Collects what other replicas still have of a range of which none has a whole copy: their logs end inside it, or are
// damaged in a part of it.
import { baseOffset, lastOffset, recordCount } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import type { DamagedRange, Log } from '../log/log.ts'
import { hasSameHistory, type Source, soundBatches } from './copies.ts'

/** The offsets from `from` to before `upto`. */
export interface Span {
  readonly from: Offset
  readonly upto: Offset
}

/** All the records that a source has in a span. */
export interface Part extends Span {
  readonly source: Source
  readonly batches: readonly Buffer[]
}

/** One part for each batch. Ends early once it has more than `bytesMax`. */
export async function intactParts(
  log: Log,
  range: DamagedRange,
  source: Source,
  bytesMax: number
): Promise<{ parts: Part[]; isTooLarge: boolean }> {
  const parts: Part[] = []
  let bytes = 0
  let next = Math.max(range.start.offset, log.localStartOffset)
  while (next < range.endOffset && bytes <= bytesMax) {
    const piece = await source.read(next)
    if (piece.kind === 'damaged' && piece.endOffset > next) {
      next = piece.endOffset
      continue
    }
    const found = piece.kind === 'batches' ? soundBatches(piece.bytes, next) : null
    if (!found?.length) break
    for (const batch of found) {
      const base = baseOffset(batch, 0)
      const upto = lastOffset(batch, 0) + 1
      const isInside = base >= range.start.offset && upto <= range.endOffset
      if (isInside && !hasSameHistory(log, { kind: 'copy', bytes: batch, endOffset: upto }))
        return { parts, isTooLarge: false }
      if (isInside && recordCount(batch, 0) > 0) {
        // Without compaction, a gap before the batch has records that the source has given up.
        parts.push({ source, from: log.config.compacts ? Math.min(next, base) : base, upto, batches: [batch] })
        bytes += batch.length
      }
      next = upto
    }
  }
  return { parts, isTooLarge: bytes > bytesMax && next < range.endOffset }
}

/** Sorts the parts, takes each offset once, and joins neighbours from the same source. */
export function joined(parts: readonly Part[]): Part[] {
  const all: { source: Source; from: Offset; upto: Offset; batches: Buffer[] }[] = []
  for (const part of parts.toSorted((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last !== undefined && part.from < last.upto) continue
    if (last?.source === part.source && last.upto === part.from) {
      last.upto = part.upto
      for (const batch of part.batches) last.batches.push(batch)
    } else all.push({ ...part, batches: [...part.batches] })
  }
  return all
}

/** What the sorted parts leave of a range. */
export function lacking(range: DamagedRange, parts: readonly Span[]): Span[] {
  const starts = [range.start.offset, ...parts.map(part => part.upto)]
  return starts
    .map((from, index) => ({ from, upto: parts[index]?.from ?? range.endOffset }))
    .filter(({ from, upto }) => from < upto)
}
