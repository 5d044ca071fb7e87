// Totals and minimums over ranges of a window. An offset or a time is NEVER if no range provides a value for it.
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import { hasHistory, NEVER, type Range, UNDELIVERED } from './status.ts'

export class Summary {
  /** The offset of the first record that is neither finished nor about to be finished by a pending write. */
  firstActive: Offset = NEVER
  firstUndelivered: Offset = NEVER
  firstToRedeliver: Offset = NEVER
  nextLockEndMs = NEVER
  nextDueMs: TimestampMs = NEVER
  /** The latest end of a delay that comes from the group's backoff; 0 if there is none. */
  lastBackoffEndMs: TimestampMs = 0
  /** The number of unfinished records that were delivered at least once. */
  delivered = 0
  delayedByHeader = 0
  // The number of offsets with each status. The last range of a window does not count.
  waiting = 0
  blocked = 0
  delayed = 0
  acquired = 0
  archiving = 0
  changing = 0

  get firstAvailable(): Offset {
    return Math.min(this.firstUndelivered, this.firstToRedeliver)
  }

  add({ first, last, status }: Readonly<Range>): void {
    const size = last === NEVER ? 0 : last - first + 1
    if (hasHistory(status)) this.delivered += size
    if (status.kind !== 'changing' || status.to !== null) this.firstActive = Math.min(this.firstActive, first)
    if (status.kind === 'delayed') {
      this.delayed += size
      this.nextDueMs = Math.min(this.nextDueMs, status.notBeforeMs)
      if (status.cause === 'header') this.delayedByHeader += size
      if (status.cause === 'backoff') this.lastBackoffEndMs = Math.max(this.lastBackoffEndMs, status.notBeforeMs)
      return
    }
    this[status.kind] += size
    if (status === UNDELIVERED) this.firstUndelivered = Math.min(this.firstUndelivered, first)
    else if (status.kind === 'waiting') this.firstToRedeliver = Math.min(this.firstToRedeliver, first)
    else if (status.kind === 'acquired') this.nextLockEndMs = Math.min(this.nextLockEndMs, status.lockEndMs)
  }

  merge(other: Summary): void {
    this.firstActive = Math.min(this.firstActive, other.firstActive)
    this.firstUndelivered = Math.min(this.firstUndelivered, other.firstUndelivered)
    this.firstToRedeliver = Math.min(this.firstToRedeliver, other.firstToRedeliver)
    this.nextLockEndMs = Math.min(this.nextLockEndMs, other.nextLockEndMs)
    this.nextDueMs = Math.min(this.nextDueMs, other.nextDueMs)
    this.lastBackoffEndMs = Math.max(this.lastBackoffEndMs, other.lastBackoffEndMs)
    this.delivered += other.delivered
    this.delayedByHeader += other.delayedByHeader
    this.waiting += other.waiting
    this.blocked += other.blocked
    this.delayed += other.delayed
    this.acquired += other.acquired
    this.archiving += other.archiving
    this.changing += other.changing
  }
}
