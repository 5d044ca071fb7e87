// Derives jobs per second from two readings of the totals that the leaders of a queue count.
import type { Queue } from './groups.ts'

type Outcome = 'accepted' | 'returned' | 'failed'
type Totals = Pick<Queue['partitions'][number], 'topic' | 'partition' | 'countedSinceMs' | Outcome>

export interface Reading {
  readonly atMs: number
  readonly partitions: readonly Totals[]
}

export type JobRates = Record<Outcome, number | null> & { readonly atMs: number }

/** The rates are null if a leader is missing or has begun to count again, because a partial sum would look like a drop. */
export function jobRates(before: Reading, now: Reading): JobRates {
  const counters = ({ partitions }: Reading): string =>
    partitions.map(each => `${each.topic} ${each.partition} ${each.countedSinceMs}`).join()
  const isComparable = now.partitions.length > 0 && now.atMs > before.atMs && counters(before) === counters(now)
  const rateOf = (outcome: Outcome): number | null => {
    const total = ({ partitions }: Reading): number => partitions.reduce((sum, each) => sum + each[outcome], 0)
    return isComparable ? ((total(now) - total(before)) * 1000) / (now.atMs - before.atMs) : null
  }
  return { atMs: now.atMs, accepted: rateOf('accepted'), returned: rateOf('returned'), failed: rateOf('failed') }
}
