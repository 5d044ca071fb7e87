// What a coordinator remembers about its groups in order to judge them. It is only in memory, and of a fixed size.
import type { Offset, TimestampMs, Uuid } from '../../../protocol/types.ts'
import type { Departure, HandlerFailure, NextRecord } from './facts.ts'
import { Notes } from './notes.ts'

/** Bounds the memory for each kind of observation. */
const NOTES_MAX = 10_000
/** Longer than the five minutes that Kubernetes waits at most before it restarts a container. */
export const DEPARTURE_KEPT_MS = 900_000

/** The owners that went away while `committed` was the group's offset. */
export interface Attempts {
  readonly topic: string
  readonly committed: Offset
  /** `end` is null if this broker has no replica of the partition. */
  readonly departures: readonly { readonly departure: Departure; readonly end: Offset | null }[]
}

/** A member has left an offset that may have been deleted. */
export interface Reset {
  readonly atMs: TimestampMs
  readonly from: Offset
  /** No record for an application lay between `from` and this offset. */
  readonly emptyUntil: Offset
  /** Null until the log start offset is known. */
  readonly start: Offset | null
  /** LATEST or EARLIEST as long as `start` is null. */
  readonly resumedAt: Offset
}

/** What examinations have seen in a partition since the group's position last changed. */
export interface Sighting {
  readonly position: Offset
  readonly ownerId: string | undefined
  /** The wait began between these two times. */
  readonly notBeforeMs: TimestampMs
  readonly seenAtMs: TimestampMs
  readonly records: number
  readonly start: Offset
  /** There is no record for an application between `position` and this offset. */
  readonly emptyUntil: Offset
  readonly next: NextRecord | null
}

/** With the topic's id, notes do not apply to a new topic of the same name. */
export const noteKey = (topicId: Uuid, partition: number): string => `${topicId} ${partition}`

export class Evidence {
  readonly attempts = new Notes<Attempts>(NOTES_MAX)
  readonly resets = new Notes<Reset>(NOTES_MAX)
  readonly sightings = new Notes<Sighting>(2 * NOTES_MAX)
  /** Where a group began a partition without a commit. Unless it is exact, the end when the group got it. */
  readonly beginnings = new Notes<{ readonly offset: Offset; readonly isExact: boolean }>(NOTES_MAX)
  /** Members that have missed a timeout, by member id. */
  readonly late = new Notes<Departure>(NOTES_MAX)
  /** By the id of `MemberFacts`. A note has several texts, so there are fewer. */
  readonly failures = new Notes<readonly HandlerFailure[]>(NOTES_MAX / 10)
  /** The time of the last examination, under the empty key. */
  readonly examined = new Notes<TimestampMs>(NOTES_MAX)

  forget(groupId: string): void {
    const { attempts, resets, sightings, beginnings, late, failures, examined } = this
    for (const notes of [attempts, resets, sightings, beginnings, late, failures, examined]) notes.forget(groupId)
  }
}

/**
 * Whether records were deleted between a committed offset and the log start offset. Many consumers commit the offset of
 * a transaction's marker, so a gap of one counts only if a record was seen there.
 */
export function isOvertaken(committed: Offset, start: Offset, sighting?: Sighting): boolean {
  if (committed < 0) return false
  if (sighting?.position !== committed) return start - committed > 1
  return start - sighting.emptyUntil > (sighting.next?.offset === sighting.emptyUntil ? 0 : 1)
}
