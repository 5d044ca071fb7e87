// One attempt to repair the damaged ranges of one log. In this order:
// 1. A copy of the same size is written over the range. That is always possible unless the topic is compacted.
// 2. Copies of another size go into a new segment, in a compacted topic only if they leave readers with the same records.
// 3. If that cannot be shown, the log is fetched again in whole (../partitions/damaged-logs.ts).
// 4. A range without any copy stays, unless the operator has given up its records.
import { isFailure } from '../../protocol/failure.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import type { Offset } from '../../protocol/types.ts'
import { type DamagedRange, damageOf, type Log } from '../../storage/log/log.ts'
import { compare } from '../../storage/repair/comparison.ts'
import { copyOf, fitsInPlace, hasSameHistory, type NoCopy, type Source } from '../../storage/repair/copies.ts'
import { askForWholeLog, overwrite, rewrite } from '../../storage/repair/replacement.ts'

/** The limit on what is copied into memory for one range. A larger range is repaired in parts. */
const COPY_BYTES_MAX = 8 * 1024 * 1024

const REASONS: Record<NoCopy['kind'], string> = {
  damaged: 'is damaged there too',
  absent: 'does not have these offsets',
  unavailable: 'does not answer, or has not caught up',
  different: 'has other records'
}

export interface Repaired {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  /** Null if the records were given up. */
  readonly source: string | null
  /** The file with the damaged bytes. */
  readonly setAside: string
}

export interface AttemptOptions {
  readonly log: Log
  /** Memory and the store. They are asked first, and only for copies of the same size. */
  readonly caches: readonly Source[]
  readonly replicas: readonly Source[]
  readonly highWatermark: Offset
  readonly stableOffset: Offset
  /** Whether another in-sync replica could take over if this log is fetched again. */
  readonly hasSuccessor: boolean
  readonly mapBytes: number
  readonly isStopped: () => boolean
  readonly isGivenUp: (range: DamagedRange) => boolean
  readonly onRepaired: (repaired: Repaired) => void
}

/** What the sources have of a range that could not be overwritten. */
interface Offers {
  readonly copies: Map<Source, Buffer>
  readonly reasons: string[]
  isAnyUnavailable: boolean
  isAnyTooLarge: boolean
}

/** Sets `whyUnrepaired` of the ranges that stay. Ends early if the log is busy or has changed. */
export async function attemptRepair(o: AttemptOptions): Promise<void> {
  for (const ranges of groupedBy(o.log.damagedRanges, range => range.segment).values()) {
    try {
      const left = new Map<DamagedRange, Offers>()
      for (const range of ranges) {
        const offers = await overwriteIfPossible(o, range)
        if (offers !== null) left.set(range, offers)
      }
      // A segment is rewritten only with copies for all its ranges.
      const isComplete = o.log.damagedRanges.every(range => range.segment !== ranges[0]!.segment || left.has(range))
      if (left.size > 0 && isComplete) await rewriteIfPossible(o, left)
    } catch (error) {
      if (!isFailure(error)) throw error
      if (error.code === 'ERR_CLOSED' || damageOf(error) !== null) continue
      for (const range of ranges) range.whyUnrepaired = error.message
    }
  }
}

/** Returns null if the range, or its first part, is repaired. */
async function overwriteIfPossible(o: AttemptOptions, range: DamagedRange): Promise<Offers | null> {
  const { log, caches, replicas } = o
  const offers: Offers = { copies: new Map(), reasons: [], isAnyUnavailable: false, isAnyTooLarge: false }
  if (isDeleted(log, range)) return offers
  // The other replicas may have deleted the records below the log start.
  const from = Math.max(range.start.offset, log.localStartOffset)
  for (const source of [...caches, ...replicas]) {
    let copy = await copyOf(source, range.start.offset, range.endOffset, COPY_BYTES_MAX)
    const isFromStart = copy.kind !== 'absent' || from === range.start.offset
    if (!isFromStart) copy = await copyOf(source, from, range.endOffset, COPY_BYTES_MAX, range.start.offset)
    if (copy.kind === 'copy' && !hasSameHistory(log, copy)) copy = { kind: 'different' }
    if (copy.kind !== 'copy') {
      if (copy.kind !== 'absent' || replicas.includes(source))
        offers.reasons.push(`${source.name} ${REASONS[copy.kind]}`)
      if (copy.kind === 'unavailable') offers.isAnyUnavailable = true
    } else if (isFromStart && fitsInPlace(log, range, copy)) {
      const setAside = await overwrite(log, range, copy)
      o.onRepaired({ firstOffset: range.start.offset, lastOffset: copy.endOffset - 1, source: source.name, setAside })
      return null
    } else if (replicas.includes(source)) {
      offers.reasons.push(`${source.name} has them compacted differently`)
      if (copy.endOffset === range.endOffset) offers.copies.set(source, copy.bytes)
      else offers.isAnyTooLarge = true
    }
  }
  return offers
}

async function rewriteIfPossible(o: AttemptOptions, left: ReadonlyMap<DamagedRange, Offers>): Promise<void> {
  const { log } = o
  const givenUp = [...left]
    .filter(([range, { copies }]) => copies.size === 0 && (o.isGivenUp(range) || isDeleted(log, range)))
    .map(([range]) => range)
  const wanted = [...left].filter(([range]) => !givenUp.includes(range))
  let needsWholeLog = wanted.some(([range, offers]) => isBeyondRepair(o, range, offers))
  for (const source of wanted.length === 0 ? [null] : o.replicas) {
    if (!wanted.every(([range, offers]) => isOffered(o, range, offers, source))) continue
    const copies = new Map([...left].map(([range, offers]) => [range, offers.copies.get(source!) ?? Buffer.alloc(0)]))
    const verdict =
      source && log.config.compacts && givenUp.length === 0
        ? await compare({ ...o, source, copies, upto: o.stableOffset })
        : 'same'
    if (verdict === 'different') needsWholeLog = true
    if (verdict !== 'same') continue
    const files = await rewrite(log, [...left.keys()][0]!.segment, copies)
    for (const [index, range] of [...left.keys()].entries()) {
      const name = givenUp.includes(range) ? null : source!.name
      o.onRepaired({
        firstOffset: range.start.offset,
        lastOffset: range.endOffset - 1,
        source: name,
        setAside: files[index]!
      })
    }
    return
  }
  for (const [range, { reasons }] of left) range.whyUnrepaired = reasons.join('; ') || 'there is no other replica'
  if (needsWholeLog) askForWholeLog(log, wanted[0]![0])
}

/** Nobody can ask for such records, but their segment may still be compacted or moved. */
function isDeleted(log: Log, range: DamagedRange): boolean {
  return range.endOffset <= log.logStartOffset
}

/** Without compaction, a shorter copy comes from a replica that has given up records, which a silent one may still have. */
function isOffered(o: AttemptOptions, range: DamagedRange, offers: Offers, source: Source | null): boolean {
  if (source === null || !offers.copies.has(source) || range.endOffset > o.highWatermark) return false
  return o.log.config.compacts || !offers.isAnyUnavailable || o.isGivenUp(range)
}

/** A compacted range may be too large for memory. Records that are damaged before any follower has them can never be
 *  committed, and would hold up all later ones. */
function isBeyondRepair(o: AttemptOptions, range: DamagedRange, offers: Offers): boolean {
  if (offers.isAnyTooLarge) return true
  return o.hasSuccessor && range.endOffset > o.highWatermark && range.whyUnrepaired !== null
}
