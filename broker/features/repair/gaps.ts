// Decides whether the gaps between the segments of a log are losses. Only a replica with records in a gap shows that. The
// log is then fetched again in whole, because the aborted transactions of a lost segment are missing too.
import type { DamagedRange } from '../../../storage/log/log.ts'
import { copyOf, hasRecords, hasSameHistory, type Source } from '../../../storage/repair/copies.ts'
import { acceptGap } from '../../../storage/repair/gaps.ts'
import { askForWholeLog } from '../../../storage/repair/replacement.ts'
import type { AttemptOptions } from './attempt.ts'

/** A replica that could not tell is asked again by the first reader after this time. */
const ASK_AGAIN_MS = 60_000

export interface GapOptions extends Pick<AttemptOptions, 'log' | 'replicas' | 'isGivenUp'> {
  /** Other replicas are not waited for: they may be down for good, or be held up by this very range. */
  readonly inSync: readonly Source[]
  /** Called when readers skip a gap for good. */
  readonly onAccepted: (range: DamagedRange) => void
}

export async function settleGaps(o: GapOptions): Promise<void> {
  for (const range of o.log.gaps) await settle(o, range)
}

async function settle(o: GapOptions, range: DamagedRange): Promise<void> {
  const { log } = o
  if (range.endOffset <= log.localStartOffset) return acceptGap(log, range, Infinity)
  let isAwaited = false
  let isCertain = true
  for (const source of o.replicas) {
    const answer = await ask(o, range, source)
    if (!log.gaps.includes(range)) return
    if (answer === 'records') {
      range.whyUnrepaired = `a segment file is missing or too short; ${source.name} has the records, and the whole log is fetched again once enough other replicas are in sync`
      return askForWholeLog(log, range)
    }
    if (answer !== 'none') isCertain = false
    if (answer === 'unavailable' && o.inSync.includes(source)) isAwaited = true
  }
  if (isCertain || o.isGivenUp(range)) {
    acceptGap(log, range, Infinity)
    o.onAccepted(range)
  } else if (!isAwaited && range.whyUnrepaired === null) acceptGap(log, range, ASK_AGAIN_MS)
}

/** A replica with the same gap calls it damaged while it asks the others. */
async function ask({ log }: GapOptions, range: DamagedRange, source: Source) {
  for (let from = Math.max(range.start.offset, log.localStartOffset); from < range.endOffset;) {
    const copy = await copyOf(source, from, range.endOffset, 0, range.start.offset)
    if (copy.kind !== 'copy') return copy.kind
    if (!hasSameHistory(log, copy)) return 'different'
    if (hasRecords(copy)) return 'records'
    from = copy.endOffset
  }
  return 'none'
}
