// Checks the order in a queue with moldau.share.order=key. Workers cannot see when an outcome is stored. But a key that
// continues too early has a job without any outcome, or with one that the next leader does not know.
import type { Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'

export interface Job {
  /** The record, as `topic-partition@offset`. */
  readonly key: string
  readonly partition: number
  readonly offset: Offset
  readonly recordKey: string | null
  readonly value: string
}

interface DeliveredJob extends Job {
  /** When its first delivery arrived. */
  readonly deliveredMs: number
  /** At that time, records below this offset may have been missing from the log. */
  readonly removedEnd: Offset
  /** When its first accept or reject was confirmed. */
  finishedMs: number
}

/** Jobs with the same result are ordered, unless they have no key. */
export function sequenceOf({ partition, recordKey }: Job): string {
  return `${partition} ${JSON.stringify(recordKey)}`
}

export class JobOrder {
  readonly #sequences = new Map<string, Map<Offset, DeliveredJob>>()

  /** The jobs with the same key that were delivered, including this one. */
  deliveredWith(job: Job): DeliveredJob[] {
    return [...(this.#sequences.get(sequenceOf(job))?.values() ?? [])]
  }

  delivered(job: Job, deliveredMs: number, removedEnd: Offset): void {
    if (job.recordKey === null) return
    const sequence = this.#sequences.get(sequenceOf(job)) ?? new Map<Offset, DeliveredJob>()
    if (sequence.has(job.offset)) return
    sequence.set(job.offset, { ...job, deliveredMs, removedEnd, finishedMs: Number.POSITIVE_INFINITY })
    this.#sequences.set(sequenceOf(job), sequence)
  }

  finished(job: Job, atMs: number): void {
    const known = this.#sequences.get(sequenceOf(job))?.get(job.offset)
    if (known !== undefined) known.finishedMs = Math.min(known.finishedMs, atMs)
  }

  /** For a job from the current leader. Its log may still have a record that the previous leader lacked, and has
   *  skipped. That is stored at the latest with the outcome of the key's next job. */
  checkNotLate(job: Job, fetchSentMs: number): void {
    for (const later of this.deliveredWith(job)) {
      const passedMs = job.offset < later.removedEnd ? later.finishedMs : later.deliveredMs
      demand(
        later.offset <= job.offset || fetchSentMs <= passedMs,
        'queue-order',
        () => `${job.key} was delivered after ${later.key}, which has the same key`
      )
    }
  }

  /** `outcomeMs` is the earliest time at which the job can have been finished. */
  checkAwaited(job: Job, outcomeMs: number): void {
    for (const later of this.deliveredWith(job)) {
      demand(
        later.offset <= job.offset || job.offset < later.removedEnd || outcomeMs <= later.deliveredMs,
        'queue-order',
        () => `${later.key} was delivered before the outcome of ${job.key}, which has the same key`
      )
    }
  }
}
