// Decides whether batches of a replica that is compacted differently may replace damaged ranges. They could bring back a
// key whose tombstone this log has removed, or lack a tombstone or a marker that this log needs. So both logs are read to
// the end, and must leave a reader with the same records. Where one of them is damaged, the other one is read.
import { lastOffset } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import { OffsetMap } from '../cleaner/offset-map.ts'
import type { DamagedRange, Log } from '../log/log.ts'
import { copyOf, logSource, READ_BYTES, type Source, soundBatches } from './copies.ts'
import type { Span } from './intact-parts.ts'
import { LiveRecords } from './live-records.ts'

/** The most that a comparison takes from the other log in place of a corrupt range. */
const BORROWED_BYTES_MAX = 8 * READ_BYTES
const LOAD_FACTOR = 0.9
/** The event loop gets a turn after this many bytes, because each key is hashed. */
const TURN_BYTES = 32 * 1024

export interface Comparison {
  readonly log: Log
  readonly source: Source
  readonly copies: ReadonlyMap<DamagedRange, Buffer>
  /** The offsets of these ranges that are given up, in order. They count on neither side. */
  readonly omitted: readonly Span[]
  /** Below the last stable offset. */
  readonly upto: Offset
  readonly mapBytes: number
  readonly isStopped: () => boolean
}

/** different: not shown to be the same, and the source can be read in whole. unknown: a later attempt may tell. */
export async function compare(o: Comparison): Promise<'same' | 'different' | 'unknown'> {
  const { log, source, copies } = o
  const ranges = [...copies.keys()].filter(range => firstTaken(o, range) < range.endOffset)
  if (ranges.length === 0) return 'same'
  const first = await source.read(firstTaken(o, ranges[0]!))
  if (first.kind !== 'batches') return 'unknown'
  const from = Math.max(log.localStartOffset, first.startOffset ?? 0)
  const upto = Math.min(o.upto, first.readableEnd)
  if (upto < ranges.at(-1)!.endOffset) return 'unknown'
  const isWatched = (offset: Offset) => ranges.some(range => range.start.offset <= offset && offset < range.endOffset)
  const own = logSource(log, upto)
  const aborts = log.abortFinder(from, upto)
  const span = { ...o, from, upto }
  const summarise = async (main: Source, other: Source, isAborted?: (batch: Buffer) => boolean) => {
    const map = new OffsetMap(o.mapBytes, LOAD_FACTOR)
    const live = new LiveRecords({ map, isWatched, ...(isAborted && { isAborted }) })
    const outcome = await readAll(span, main, other, live)
    return { outcome, summary: live.summary }
  }
  const ours = await summarise(own, withCopies(source, copies, upto), batch => aborts.of(batch, 0) !== null)
  if (ours.outcome === 'failed') return 'unknown'
  const theirs = await summarise(source, own)
  if (theirs.outcome === 'failed') return 'unknown'
  if (ours.summary !== null && ours.summary === theirs.summary) return 'same'
  return theirs.outcome === 'whole' ? 'different' : 'unknown'
}

function firstTaken({ log, omitted }: Comparison, range: DamagedRange): Offset {
  const first = Math.max(range.start.offset, log.localStartOffset)
  return omitted.find(({ from, upto }) => from <= first && first < upto)?.upto ?? first
}

/** Answers with the batches that would be written, because the source may have been compacted since. */
function withCopies(source: Source, copies: Comparison['copies'], readableEnd: Offset): Source {
  return {
    name: source.name,
    read(from) {
      for (const [{ start, endOffset }, bytes] of copies) {
        if (from < start.offset || from >= endOffset) continue
        return Promise.resolve({ kind: 'batches', bytes: Buffer.concat(soundBatches(bytes, from) ?? []), readableEnd })
      }
      return source.read(from)
    }
  }
}

async function readAll(
  { log, from, upto, omitted, isStopped }: Comparison & { readonly from: Offset },
  main: Source,
  other: Source,
  live: LiveRecords
): Promise<'whole' | 'borrowed' | 'failed'> {
  const { clock } = log.state.options
  let outcome: 'whole' | 'borrowed' = 'whole'
  let work = 0
  for (let next = from; next < upto;) {
    const skipped = omitted.find(span => span.upto > next)
    if (skipped !== undefined && skipped.from <= next) {
      next = skipped.upto
      outcome = 'borrowed'
      continue
    }
    const limit = Math.min(upto, skipped?.from ?? upto)
    const piece = await main.read(next)
    let batches: Buffer[] | null = null
    let end: Offset | null = null
    if (piece.kind === 'batches' && piece.readableEnd >= upto) batches = soundBatches(piece.bytes, next)
    if (piece.kind === 'damaged' && piece.endOffset > next) {
      const copy = await copyOf(other, next, Math.min(limit, piece.endOffset), BORROWED_BYTES_MAX)
      if (copy.kind === 'copy') batches = soundBatches(copy.bytes, next)
      if (copy.kind === 'copy') end = copy.endOffset
      outcome = 'borrowed'
    }
    if (batches === null || isStopped()) return 'failed'
    for (const batch of batches) {
      if (lastOffset(batch, 0) < limit) live.add(batch)
      work += batch.length
      if (work < TURN_BYTES) continue
      work = 0
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
    }
    next = Math.min(limit, end ?? (batches.length === 0 ? upto : lastOffset(batches.at(-1)!, 0) + 1))
  }
  return outcome
}
