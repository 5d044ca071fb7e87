// Checks leaders. Only one process leads in each epoch, and its log contains everything that is committed. A restarted
// process never leads in an epoch in which an earlier process of the same node has led.
import type { LeaderEpoch } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import type { Ledger, Life } from './ledger.ts'
import type { Mirror } from './mirror.ts'
import { shown } from './rows.ts'

/** Throws if another process has led in this epoch. Returns true if no leader of this epoch was known before. */
export function checkOneLeader(ledger: Ledger, who: Life, epoch: LeaderEpoch): boolean {
  const known = ledger.leaders.get(epoch)
  if (known === undefined) {
    ledger.leaders.set(epoch, who)
    ledger.newestEpoch = Math.max(ledger.newestEpoch, epoch)
    return true
  }
  demand(
    known.nodeId === who.nodeId && known.life === who.life,
    'one-leader',
    () => `${ledger.name}, epoch ${epoch}: led by ${shownLife(known)}, and by ${shownLife(who)}`
  )
  return false
}

/** Checks that the log of a new leader contains everything that was committed in earlier epochs. Committed batches of
 *  later epochs may be missing: if the new leader was paused after its election, the check runs late, and a later
 *  leader may already have committed more. Records below the log start offset of the new leader may be missing too. */
export function checkComplete(ledger: Ledger, mirror: Mirror, epoch: LeaderEpoch): void {
  const first = mirror.rows[0]?.base ?? mirror.end
  let at = 0
  for (let index = 0; index < ledger.rows.length; index++) {
    const row = ledger.rows[index]
    if (row === undefined || row.last < first) continue
    if (row.epoch >= epoch) return
    while (at < mirror.rows.length && (mirror.rows[at]?.last ?? 0) < row.base) at++
    demand(
      mirror.rows[at] === row,
      'complete-leader',
      () =>
        `${mirror.name} leads in epoch ${epoch} without the committed ${shown(row)}` +
        (mirror.rows[at] ? `; it has ${shown(mirror.rows[at] as typeof row)}` : `; its log ends at ${mirror.end}`)
    )
    at++
  }
}

function shownLife({ nodeId, life }: Life): string {
  return `life ${life} of node ${nodeId}`
}
