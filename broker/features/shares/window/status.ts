// The states of an unfinished record in a share partition (KIP-932), and the settings that govern the transitions
// between the states.
import { backoffMs } from '../../../../protocol/backoff.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'

export const NEVER = Number.POSITIVE_INFINITY
/** 100 years. It keeps due times exact. */
const DELAY_MS_MAX = 100 * 365 * 86_400_000

/** Kafka's numbers for the states that are stored. A lock is never stored. */
export const StoredState = { AVAILABLE: 0, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const

export interface Rules {
  readonly lockMs: number
  readonly maxLocks: number
  /** The limit for each of: ranges, unfinished records that were delivered, and records that are listed by key. */
  readonly maxTracked: number
  readonly deliveryLimit: number
  readonly allowsRenewal: boolean
  readonly hasDeadLetters: boolean
  /** The backoff before a record's second delivery; 0 for none. */
  readonly backoffMs: number
  readonly backoffMaxMs: number
  /** True if the group has set `backoffMs`, even to 0. */
  readonly hasOwnBackoff: boolean
  readonly obeysNotBefore: boolean
  readonly isOrdered: boolean
  readonly isPaused: boolean
  /** True if every broker can be the coordinator of a state with pages. */
  readonly storesPages: boolean
}

export interface Time {
  /** Wall-clock time. It is used for delays, which must have the same meaning on the next leader. */
  readonly nowMs: TimestampMs
  /** Monotonic time. It is used for locks. */
  readonly monotonicMs: number
}

interface Deliveries {
  readonly deliveryCount: number
  /** The number of records in the latest delivery that contained this record; 0 if its worker is known to have
   *  survived that delivery. */
  deliverySize: number
}

export interface Waiting extends Deliveries {
  readonly kind: 'waiting'
}

/** The record waits for an earlier record with its key. */
interface Blocked {
  readonly kind: 'blocked'
  readonly deliveryCount: 0
}

export interface Delayed extends Deliveries {
  readonly kind: 'delayed'
  readonly cause: 'header' | 'backoff' | 'worker'
  /**
   * When the record is due. Several records that are delayed by their headers can share one status, which then has the
   * earliest of their due times.
   */
  readonly notBeforeMs: TimestampMs
  /** The size of the records that share this status. They have to be read again at `notBeforeMs`. */
  readonly bytes: number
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

export type RecordEvent = 'accepted' | 'released' | 'rejected' | 'expired' | 'exhausted' | 'deadLettered' | 'discarded'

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

export type StoredStatus = Waiting | Blocked | Delayed | Archiving
export type Status = StoredStatus | Acquired | Changing

export interface Range<S extends Status | null = Status> {
  first: Offset
  last: Offset
  status: S
}

/** What a worker asks for when it releases a record. A negative value is none. */
export interface WorkerDelays {
  readonly delayMs?: number
  readonly defaultDelayMs?: number
  readonly keepsAttempt?: boolean
}

/** The status of all records that were never delivered and are not known to be delayed. */
export const UNDELIVERED: Waiting = { kind: 'waiting', deliveryCount: 0, deliverySize: 0 }
export const BLOCKED: Blocked = { kind: 'blocked', deliveryCount: 0 }

export function waiting(deliveryCount: number, deliverySize: number): Waiting {
  return deliveryCount === 0 ? UNDELIVERED : { kind: 'waiting', deliveryCount, deliverySize }
}

/** Whether the status says more than the record does. A worker can postpone a record without using a delivery. */
export function hasHistory(status: Status): boolean {
  return status.deliveryCount > 0 || (status.kind === 'delayed' && status.cause === 'worker')
}

/** Whether no member, write or dead letter depends on the status. */
export function isUnlocked({ kind }: Status): boolean {
  return kind === 'waiting' || kind === 'blocked' || kind === 'delayed'
}

/** What the next leader is to see. A delivery counts only when it has ended. */
export function storedStatusOf(status: Status): StoredStatus | null {
  if (status.kind === 'changing') return status.to
  return status.kind === 'acquired' ? waiting(status.deliveryCount - 1, status.deliverySize) : status
}

export function change(from: Changing['from'], to: Changing['to'], ...events: RecordEvent[]): Changing {
  return { kind: 'changing', deliveryCount: from.deliveryCount, from, to, events, isSent: false }
}

/** A record that was rejected or has reached its delivery limit waits for its dead letter, or is discarded. */
export function giveUp(from: Acquired, cause: Archiving['cause'], rules: Rules, ...events: RecordEvent[]): Changing {
  if (!rules.hasDeadLetters) return change(from, null, ...events, cause, 'discarded')
  return change(from, { kind: 'archiving', deliveryCount: from.deliveryCount, cause }, ...events, cause)
}

/** The change after a delivery that has failed. */
export function retry(
  from: Acquired,
  event: 'released' | 'expired',
  rules: Rules,
  { nowMs }: Time,
  { delayMs = -1, defaultDelayMs = -1, keepsAttempt = false }: WorkerDelays = {}
): Changing {
  const deliveryCount = from.deliveryCount - (keepsAttempt ? 1 : 0)
  if (!keepsAttempt && deliveryCount >= rules.deliveryLimit) return giveUp(from, 'exhausted', rules, event)
  const deliverySize = delayMs >= 0 || defaultDelayMs >= 0 ? 0 : from.deliverySize
  const after = (pauseMs: number, cause: Delayed['cause']): Changing => {
    if (pauseMs === 0) return change(from, waiting(deliveryCount, deliverySize), event)
    const notBeforeMs = Math.ceil(nowMs + pauseMs)
    return change(from, { kind: 'delayed', deliveryCount, deliverySize, cause, notBeforeMs, bytes: 0 }, event)
  }
  if (delayMs >= 0 || keepsAttempt) return after(Math.min(Math.max(0, delayMs), DELAY_MS_MAX), 'worker')
  if (defaultDelayMs >= 0 && !rules.hasOwnBackoff) return after(Math.min(defaultDelayMs, rules.backoffMaxMs), 'worker')
  return after(backoffMs(deliveryCount, rules.backoffMs, rules.backoffMaxMs), 'backoff')
}
