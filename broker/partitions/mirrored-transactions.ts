// The transactions that a mirror has copied without their markers. No coordinator of this cluster knows them, so the
// leader ends them itself.

import { MIRRORED_PRODUCER_IDS } from '../../protocol/calls/mirror-description.ts'
import { buildMarker } from '../../protocol/cluster/marker.ts'
import { isFailure } from '../../protocol/failure.ts'
import { setBaseOffset, setPartitionLeaderEpoch } from '../../protocol/records/batch.ts'
import type { LeaderEpoch, TimestampMs } from '../../protocol/types.ts'
import type { Log } from '../../storage/log/log.ts'

interface Led {
  readonly log: Log
  readonly leaderEpoch: LeaderEpoch
  appendWithOffsets(records: Buffer): void
}

export function openMirroredTransactions({ log: { producers } }: Pick<Led, 'log'>) {
  if (producers.firstUndecidedOffset === undefined) return []
  const isOpen = (each: { producerId: number; currentTxnFirstOffset: number }): boolean =>
    each.currentTxnFirstOffset >= 0 && each.producerId >= MIRRORED_PRODUCER_IDS
  return [...producers.unpacked()].filter(isOpen)
}

/** Each marker takes one offset. Throws ERR_LOG_OFFLINE. */
export function abortMirroredTransactions(
  partition: Led,
  nowMs: TimestampMs,
  countMax = Number.POSITIVE_INFINITY
): void {
  for (const { producerId, producerEpoch, coordinatorEpoch } of openMirroredTransactions(partition).slice(
    0,
    countMax
  )) {
    const marker = buildMarker({ producerId, producerEpoch, coordinatorEpoch, commits: false }, nowMs)
    setBaseOffset(marker, 0, partition.log.logEndOffset)
    setPartitionLeaderEpoch(marker, 0, partition.leaderEpoch)
    partition.appendWithOffsets(marker)
  }
}

/** Each leader does this before it appends anything else, because the markers of an earlier one may be lost. */
export function endMirroring(partition: Led, nowMs: TimestampMs): void {
  try {
    abortMirroredTransactions(partition, nowMs)
  } catch (error) {
    if (!isFailure(error, 'ERR_LOG_OFFLINE')) throw error
  }
}
