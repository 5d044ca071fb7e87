// Finds the unfinished records that retention is about to delete. They need no stored status, because the log keeps
// them until the stored start offset has passed them (retention-holds.ts).
import type { Offset } from '../../../protocol/types.ts'
import type { Letter } from './dead-letter-records.ts'
import type { ScannedKeys } from './window/scan.ts'
import { isUnlocked, NEVER } from './window/status.ts'
import type { Window } from './window/window.ts'

/** The first unfinished offset on which no member, write or dead letter depends. */
export function firstUnlocked({ ranges, order }: Window): Offset {
  const range = ranges.find(
    each => each.firstAvailable !== NEVER || each.blocked + each.delayed > 0,
    each => isUnlocked(each.status)
  )
  return Math.min(range?.first ?? NEVER, order?.parked.firstOffset ?? NEVER)
}

/** The scanned records that wait for a delivery. A job that is running may still succeed. */
export function expiredLetters({ ranges, order }: Window, { end, records }: ScannedKeys): Letter[] {
  const letters: Letter[] = []
  for (const { offset, key } of records) {
    if (offset >= end) break
    const { first, status } = ranges.from(offset)
    const parked = key === null ? undefined : order?.parked.byKey.get(key)
    if (first <= offset) {
      if (isUnlocked(status))
        letters.push({ offset, status: { cause: 'retention', deliveryCount: status.deliveryCount } })
    } else if (parked !== undefined && parked.first <= offset && offset <= parked.last) {
      letters.push({ offset, status: { cause: 'retention', deliveryCount: 0 } })
    }
  }
  return letters
}

/**
 * Returns a function that finishes the scanned offsets below its argument. It leaves out those that are locked at this
 * moment: they have no dead letter, even if they are released in the meantime.
 */
export function finisherOf(window: Window, { from, end }: ScannedKeys): (upto: Offset) => void {
  const locked: { first: Offset; last: Offset }[] = []
  window.forEachPart(from, end - 1, (first, last, status) => {
    if (!isUnlocked(status)) locked.push({ first, last })
  })
  return upto => {
    let offset = from
    for (const { first, last } of locked) {
      window.skip(offset, Math.min(first, upto) - 1)
      offset = last + 1
    }
    window.skip(offset, upto - 1)
    window.order?.skipParkedBefore(upto)
    window.skippedFrom = Math.min(window.skippedFrom, from)
  }
}
