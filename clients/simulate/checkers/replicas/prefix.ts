// Checks that every replica has all committed batches below its high watermark, and that a running process never
// removes these batches.
import type { Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import type { Ledger } from './ledger.ts'
import type { Mirror } from './mirror.ts'
import { type Row, shown } from './rows.ts'

/** Compares the batches that were added to the replica since the last check with the committed batches. */
export function checkPrefix(ledger: Ledger, mirror: Mirror, highWatermark: Offset): void {
  const upto = Math.min(highWatermark, ledger.end)
  while (mirror.verified < mirror.rows.length) {
    const row = mirror.rows[mirror.verified]!
    if (row.last >= upto) return
    const committed = ledger.at(row.base)
    demand(
      committed === row,
      'equal-prefix',
      () =>
        `${mirror.name}, high watermark ${highWatermark}: ${shown(row)}; committed is ${committed && shown(committed)}`
    )
    mirror.verified++
  }
}

/** Checks the batches that a running process has truncated from its log. A committed batch must not be truncated. The
 *  only exception: if the leader's log begins after the end of the follower's log, the follower removes its whole
 *  log. */
export function checkTruncation(ledger: Ledger, mirror: Mirror, gone: readonly Row[]): void {
  if (mirror.rows.length === 0) return
  for (const row of gone) {
    demand(
      ledger.at(row.base) !== row,
      'kept-prefix',
      () => `${mirror.name} truncated the committed ${shown(row)}; its log now ends at ${mirror.end}`
    )
  }
}
