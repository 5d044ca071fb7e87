// Decides where a member starts to read a partition that it is assigned.
import assert from 'node:assert'
import { EARLIEST, INFERRED_START, INITIAL_COMMIT, LATEST } from '../../../../protocol/constants.ts'

export interface Stored {
  /** LATEST if the group has none. The `resetOffsets()` of stock kafkajs stores EARLIEST. */
  readonly offset: number
  readonly metadata?: string | null
}

/** Where the consumer was when it gave the partition up, if no commit records that. */
export interface Own {
  readonly offset: number
  /** The commit that a seek has departed from. */
  readonly despite?: number | undefined
}

export interface Facts {
  readonly stored: Stored
  readonly own: Own | undefined
  readonly fromBeginning: boolean
  /** True if the partition or its topic was created after the consumer had started. */
  readonly isNew: boolean
  /** The end of the partition when the consumer began to wait for it. */
  readonly earlierEnd: number | undefined
}

export interface Start {
  /** May be EARLIEST or LATEST. */
  readonly offset: number
  /** `provisional` is a start that a member or the broker has stored, and the application has not committed. */
  readonly source: 'own' | 'commit' | 'beginning' | 'provisional' | 'end'
}

export const isProvisional = ({ offset, metadata }: Stored): boolean =>
  offset >= 0 && (metadata === INITIAL_COMMIT || metadata === INFERRED_START)

export const isCommit = (stored: Stored): boolean =>
  (stored.offset >= 0 || stored.offset === EARLIEST) && !isProvisional(stored)

/** Whether the next owner will find this start. In a group without commits, the broker forgets the starts that it has
 *  inferred when the members' sessions end. */
export const isLasting = (stored: Stored, expectsCommit: boolean): boolean =>
  isCommit(stored) || (isProvisional(stored) && (expectsCommit || stored.metadata !== INFERRED_START))

export function startOf({ stored, own, fromBeginning, isNew, earlierEnd }: Facts): Start {
  assert((own?.offset ?? 0) >= 0 && (earlierEnd ?? 0) >= 0, 'a remembered position is an offset')
  const isOverridden = own?.despite !== undefined && (stored.offset === own.despite || stored.offset === EARLIEST)
  if (isCommit(stored) && !isOverridden) return { offset: stored.offset, source: 'commit' }
  if (own !== undefined) return { offset: own.offset, source: 'own' }
  if (fromBeginning) return { offset: EARLIEST, source: 'beginning' }
  if (isProvisional(stored)) return { offset: stored.offset, source: 'provisional' }
  if (isNew) return { offset: EARLIEST, source: 'beginning' }
  return { offset: earlierEnd ?? LATEST, source: 'end' }
}

/** A seek that was applied without a commit. */
export interface Sought {
  readonly offset: number
  /** The committed offset at that time, or the start if there was none. */
  readonly base: number
}

export interface Progress {
  readonly position: number
  readonly sought: Sought | undefined
  /** False if the group has no offset from which the next owner could continue. */
  readonly isStartStored: boolean
  /** An application that commits may drop what it has not committed, and must then get those records again. */
  readonly expectsCommit: boolean
}

/** The `own` of the consumer's next start. Without a seek, a stored start takes precedence: an application that has not
 *  committed yet may be waiting for its first flush. */
export function ownOf({ position, sought, isStartStored, expectsCommit }: Progress): Own | undefined {
  assert(position >= 0, 'the partition has a position')
  const despite = sought?.base
  if (!isStartStored) return { offset: position, despite }
  return sought && { offset: expectsCommit ? sought.offset : position, despite }
}
