// One attempt to repair the damaged ranges of one log. In this order:
// 1. A copy of the same size is written over the range. That is always possible unless the topic is compacted.
// 2. Copies of another size go into a new segment, in a compacted topic only if they leave readers with the same records.
// 3. If that cannot be shown, the log is fetched again in whole (../../partitions/damaged-logs.ts).
// 4. A range without any copy stays, unless the operator has given up its records. The parts that replicas have are kept.
import { isFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { Offset } from '../../../protocol/types.ts'
import { type DamagedRange, damageOf, type Log } from '../../../storage/log/log.ts'
import { compare } from '../../../storage/repair/comparison.ts'
import { copyOf, fitsInPlace, hasSameHistory, type NoCopy, type Source } from '../../../storage/repair/copies.ts'
import { intactParts, joined, lacking, type Part } from '../../../storage/repair/intact-parts.ts'
import { askForWholeLog, overwrite, rewrite } from '../../../storage/repair/replacement.ts'

/** The limit on what is copied into memory for one range. A larger range is repaired in parts. */
const COPY_BYTES_MAX = 8 * 1024 * 1024

const REASONS: Record<NoCopy['kind'], string> = {
  damaged: 'is corrupt there too',
  absent: 'does not have these offsets',
  unavailable: 'does not respond, or has not caught up',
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
  /** Null unless the range is given up. Then: the batches of it that replicas have. */
  parts: Part[] | null
}

/** What is to take the place of each damaged range of a segment. The offsets without a part are given up. */
type Plan = ReadonlyMap<DamagedRange, readonly Part[]>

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
  const offers: Offers = { copies: new Map(), reasons: [], isAnyUnavailable: false, isAnyTooLarge: false, parts: null }
  if (isDeleted(log, range)) return { ...offers, parts: [] }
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
      const quarantineFile = await overwrite(log, range, copy)
      o.onRepaired({
        firstOffset: range.start.offset,
        lastOffset: copy.endOffset - 1,
        source: source.name,
        setAside: quarantineFile
      })
      return null
    } else if (replicas.includes(source)) {
      offers.reasons.push(`${source.name} has them compacted differently`)
      if (copy.endOffset === range.endOffset) offers.copies.set(source, copy.bytes)
      else offers.isAnyTooLarge = true
    }
  }
  const hasCopy = offers.copies.size > 0 || offers.isAnyTooLarge
  return !hasCopy && o.isGivenUp(range) ? await withParts(o, range, offers) : offers
}

/** Prepares to give a range up. Returns null if its first part is repaired instead. */
async function withParts(o: AttemptOptions, range: DamagedRange, offers: Offers): Promise<Offers | null> {
  const { log } = o
  let all: Part[] = []
  for (const source of o.replicas) {
    const { parts, isTooLarge } = await intactParts(log, range, source, COPY_BYTES_MAX)
    all = all.concat(parts)
    if (!isTooLarge) continue
    const first = joined(parts)[0]!
    const copy = { kind: 'copy', bytes: Buffer.concat(first.batches), endOffset: first.upto } as const
    if (first.from === range.start.offset && fitsInPlace(log, range, copy)) {
      const quarantineFile = await overwrite(log, range, copy)
      o.onRepaired({
        firstOffset: first.from,
        lastOffset: first.upto - 1,
        source: source.name,
        setAside: quarantineFile
      })
      return null
    }
    offers.reasons.push(`${source.name} has a part of them that is too large to copy`)
    return offers
  }
  return { ...offers, parts: all }
}

async function rewriteIfPossible(o: AttemptOptions, left: ReadonlyMap<DamagedRange, Offers>): Promise<void> {
  const { log } = o
  const wanted = [...left].filter(([, { parts }]) => parts === null)
  let needsWholeLog = wanted.some(([range, offers]) => isBeyondRepair(o, range, offers))
  const sources = o.replicas.filter(source => wanted.every(([range, offers]) => isOffered(o, range, offers, source)))
  for (const [source, plan] of plansOf(o, left, wanted.length === 0 ? [...sources, null] : sources)) {
    const copies = new Map([...plan].map(([range, parts]) => [range, Buffer.concat(parts.flatMap(p => p.batches))]))
    const omitted = [...plan].flatMap(([range, parts]) => lacking(range, parts))
    const verdict =
      source && log.config.compacts ? await compare({ ...o, source, copies, omitted, upto: o.stableOffset }) : 'same'
    if (verdict === 'different') needsWholeLog = true
    if (verdict !== 'same') continue
    report(o, plan, await rewrite(log, [...left.keys()][0]!.segment, copies))
    return
  }
  for (const [range, { reasons }] of left) range.whyUnrepaired = reasons.join('; ') || 'there is no other replica'
  if (needsWholeLog) askForWholeLog(log, wanted[0]![0])
}

/** The plans that give up the fewest offsets come first. A compacted log takes batches only from the replica with which it
 *  is compared, and goes without the parts if the comparison refuses them. */
function plansOf(
  { log }: AttemptOptions,
  left: ReadonlyMap<DamagedRange, Offers>,
  sources: readonly (Source | null)[]
): [Source | null, Plan][] {
  const planOf = (source: Source | null, takes: (part: Part) => boolean): Plan =>
    new Map(
      [...left].map(([range, { copies, parts }]) => {
        if (parts !== null) return [range, joined(parts.filter(takes))]
        const batches = [copies.get(source!)!]
        return [range, [{ source: source!, from: range.start.offset, upto: range.endOffset, batches }]]
      })
    )
  const sizeOf = (plan: Plan) => [...plan.values()].flat().reduce((sum, { from, upto }) => sum + upto - from, 0)
  return sources
    .flatMap((source): [Source | null, Plan][] => {
      const most = planOf(source, part => !log.config.compacts || part.source === source)
      const least = planOf(source, () => false)
      return (sizeOf(least) < sizeOf(most) ? [most, least] : [most]).map(plan => [source, plan])
    })
    .sort(([, a], [, b]) => sizeOf(b) - sizeOf(a))
}

function report(o: AttemptOptions, plan: Plan, files: readonly string[]): void {
  for (const [index, [range, parts]] of [...plan].entries()) {
    const lost = lacking(range, parts).map(span => ({ ...span, source: null }))
    for (const { from, upto, source } of [...parts, ...lost])
      o.onRepaired({ firstOffset: from, lastOffset: upto - 1, source: source?.name ?? null, setAside: files[index]! })
  }
}

/** Nobody can ask for such records, but their segment may still be compacted or moved. */
function isDeleted(log: Log, range: DamagedRange): boolean {
  return range.endOffset <= log.logStartOffset
}

/** Without compaction, a shorter copy comes from a replica that has given up records, which a silent one may still have. */
function isOffered(o: AttemptOptions, range: DamagedRange, offers: Offers, source: Source): boolean {
  if (!offers.copies.has(source) || range.endOffset > o.highWatermark) return false
  return o.log.config.compacts || !offers.isAnyUnavailable || o.isGivenUp(range)
}

/** A compacted range may be too large for memory. Records that are damaged before any follower has them can never be
 *  committed, and would hold up all later ones. */
function isBeyondRepair(o: AttemptOptions, range: DamagedRange, offers: Offers): boolean {
  if (offers.isAnyTooLarge) return true
  return o.hasSuccessor && range.endOffset > o.highWatermark && range.whyUnrepaired !== null
}
