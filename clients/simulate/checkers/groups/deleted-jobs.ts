// Checks the jobs that have left the log. Retention waits until each is accepted or copied to a dead letter. A trim or a
// full disk does not wait, and the leader must then report the loss.
import type { Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import type { DeadLetter } from './deliveries.ts'
import type { Job } from './job-order.ts'

export interface Deletions {
  /** The offset at which the group has begun. */
  firstOffset: Offset
  deletedEnd: Offset
  /** Records below this offset may have been deleted without waiting for the queue. */
  forcedEnd: Offset
  /** The offset after the last discard that a leader has reported. */
  reportedEnd: Offset
}

export function checkDeletedJobs(
  unaccepted: readonly Job[],
  letters: readonly DeadLetter[],
  deletionsOf: (partition: number) => Deletions
): void {
  const lettered = new Set(letters.map(({ key }) => key))
  const copies = new Set(letters.map(({ key, value }) => `${key} ${value}`))
  for (const { key, value, partition, offset } of unaccepted) {
    const { firstOffset, deletedEnd, forcedEnd, reportedEnd } = deletionsOf(partition)
    if (offset < firstOffset || offset >= deletedEnd || copies.has(`${key} ${value}`)) continue
    demand(offset < forcedEnd, 'dead-letters', () => `retention has deleted ${key} without a copy in a dead letter`)
    demand(lettered.has(key) || offset < reportedEnd, 'dead-letters', () => `no leader has reported the loss of ${key}`)
  }
}
