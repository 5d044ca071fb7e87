// Checks a leader's high watermark. It never decreases within an epoch and never exceeds the log end offset. The last
// stable offset never exceeds the high watermark.
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import type { Ledger } from './ledger.ts'

export interface Marks {
  readonly highWatermark: Offset
  readonly lastStableOffset: Offset
  readonly logEndOffset: Offset
}

export function checkHighWatermark(ledger: Ledger, name: string, epoch: LeaderEpoch, marks: Marks): void {
  const { highWatermark, lastStableOffset, logEndOffset } = marks
  const before = ledger.highWatermarks.get(epoch) ?? -1
  demand(
    highWatermark >= before,
    'high-watermark',
    () => `${name}, epoch ${epoch}: it was ${before} and is ${highWatermark}`
  )
  ledger.highWatermarks.set(epoch, highWatermark)
  demand(
    highWatermark <= logEndOffset,
    'high-watermark',
    () => `${name}: high watermark ${highWatermark}, log end ${logEndOffset}`
  )
  demand(
    lastStableOffset <= highWatermark,
    'stable-offset',
    () => `${name}: last stable offset ${lastStableOffset}, high watermark ${highWatermark}`
  )
}
