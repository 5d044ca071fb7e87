// The states of an unfinished record in a share partition (KIP-932), and the settings that govern the transitions
// between the states.
import { backoffMs } from '../../../protocol/backoff.ts'
import type { TimestampMs } from '../../../protocol/types.ts'

/** Kafka's numbers for the states that are stored. A lock is never stored. */
export const StoredState = { AVAILABLE: 0, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const

export interface Rules {
  readonly lockMs: number
  readonly maxLocks: number
  readonly deliveryLimit: number
  readonly allowsRenewal: boolean
  readonly hasDeadLetters: boolean
  /** The backoff before a record's second delivery; 0 for none. */
  readonly backoffMs: number
  readonly backoffMaxMs: number
  readonly obeysNotBefore: boolean
}

export interface Time {
  /** Wall-clock time. It is used for delays, which must have the same meaning on the next leader. */
  readonly nowMs: TimestampMs
  /** Monotonic time. It is used for locks. */
  readonly monotonicMs: number
}

interface Deliveries {
  readonly deliveryCount: number
  /** The number of records in the latest delivery that contained this record. */
  deliverySize: number
}

export interface Waiting extends Deliveries {
  readonly kind: 'waiting'
}

export interface Delayed extends Deliveries {
  readonly kind: 'delayed'
  /**
   * When the record is due. Several records that are delayed by their headers can share one status, which then has the
   * earliest of their due times.
   */
  notBeforeMs: TimestampMs
  /** The size of the records that share this status. They have to be read again at `notBeforeMs`. */
  bytes: number
}

export interface Acquired extends Deliveries {
  readonly kind: 'acquired'
  readonly memberId: string
  readonly sinceMs: number
  readonly lockEndMs: number
}

/** The record waits until its dead letter is written. */
export interface Archiving {
  readonly kind: 'archiving'
  readonly deliveryCount: number
  readonly cause: 'rejected' | 'exhausted'
  /** What the worker has said about the last delivery. It is not stored, so the next leader does not know it. */
  readonly workerError?: string
}

export type RecordEvent = 'accepted' | 'released' | 'rejected' | 'expired' | 'exhausted' | 'deadLettered'

/** A change that is not stored yet. Until the change is stored, the record can be neither acquired nor acknowledged. */
export interface Changing {
  readonly kind: 'changing'
  readonly deliveryCount: number
  from: Acquired | Archiving
  /** Null if the change finishes the record. */
  readonly to: Waiting | Delayed | Archiving | null
  readonly events: readonly RecordEvent[]
  /** True if the change is part of the write that is in progress. */
  isSent: boolean
}

export type Status = Waiting | Delayed | Acquired | Archiving | Changing

/** The status of all records that were never delivered and are not known to be delayed. */
export const UNDELIVERED: Waiting = { kind: 'waiting', deliveryCount: 0, deliverySize: 0 }

export function change(from: Changing['from'], to: Changing['to'], ...events: RecordEvent[]): Changing {
  return { kind: 'changing', deliveryCount: from.deliveryCount, from, to, events, isSent: false }
}

/**
 * The next status of a record that was rejected or has reached its delivery limit: the record either waits for its dead
 * letter, or is finished (null).
 */
export function afterLastDelivery(
  { deliveryCount }: Acquired,
  cause: Archiving['cause'],
  rules: Rules
): Archiving | null {
  return rules.hasDeadLetters ? { kind: 'archiving', deliveryCount, cause } : null
}

/** The change after a delivery that has failed. */
export function retry(from: Acquired, event: 'released' | 'expired', rules: Rules, { nowMs }: Time): Changing {
  const { deliveryCount, deliverySize } = from
  if (deliveryCount >= rules.deliveryLimit) {
    return change(from, afterLastDelivery(from, 'exhausted', rules), event, 'exhausted')
  }
  const pauseMs = backoffMs(deliveryCount, rules.backoffMs, rules.backoffMaxMs)
  if (pauseMs === 0) return change(from, { kind: 'waiting', deliveryCount, deliverySize }, event)
  const notBeforeMs = Math.ceil(nowMs + pauseMs)
  return change(from, { kind: 'delayed', deliveryCount, deliverySize, notBeforeMs, bytes: 0 }, event)
}
