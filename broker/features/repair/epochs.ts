// Settles the ranges that no copy has repaired and whose only fault is that they disagree with the history of leader epochs.
// If a replica has the same epochs, the history is corrected. If no replica can tell, the order of the epochs decides.
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { LeaderEpoch } from '../../../protocol/types.ts'
import type { DamagedRange } from '../../../storage/log/log.ts'
import { copyOf, type Source } from '../../../storage/repair/copies.ts'
import {
  areEpochsInOrder,
  conflictingBatches,
  correctHistory,
  hasSameEpochs,
  withEpochsOfHistory
} from '../../../storage/repair/epoch-conflict.ts'
import { overwrite } from '../../../storage/repair/replacement.ts'
import type { AttemptOptions } from './attempt.ts'

export interface EpochOptions extends Pick<AttemptOptions, 'log' | 'replicas' | 'onRepaired'> {
  /** Other replicas are not waited for: they may be down for good, or be held up by this very range. */
  readonly inSync: readonly Source[]
  readonly leaderEpoch: LeaderEpoch
  readonly onHistoryCorrected: (range: DamagedRange) => void
}

export async function settleEpochs(o: EpochOptions): Promise<void> {
  // After a failure the range stays, with the reason that the attempt has given.
  for (const range of o.log.damagedRanges) await settle(o, range).catch(ignoreFailure)
}

async function settle(o: EpochOptions, range: DamagedRange): Promise<void> {
  const { log } = o
  const own = await conflictingBatches(log, range)
  if (own === null) return
  const { start, endOffset } = range
  const from = Math.max(start.offset, log.localStartOffset)
  let isConfirmed = false
  let isDisputed = false
  for (const source of o.replicas) {
    const copy = await copyOf(source, from, endOffset, own.bytes.length, start.offset)
    if (copy.kind === 'copy' && copy.bytes.length > 0) {
      if (hasSameEpochs(own, copy)) isConfirmed = true
      else isDisputed = true
    } else if (copy.kind === 'different' || (copy.kind === 'unavailable' && o.inSync.includes(source)))
      isDisputed = true
  }
  if (isDisputed && !isConfirmed) return
  if (await areEpochsInOrder(log, range, own, o.leaderEpoch)) {
    if (await correctHistory(log, range, own)) o.onHistoryCorrected(range)
    return
  }
  const quarantineFile = await overwrite(log, range, withEpochsOfHistory(log, own))
  o.onRepaired({
    firstOffset: start.offset,
    lastOffset: endOffset - 1,
    source: 'the history of leader epochs',
    setAside: quarantineFile
  })
}
