// What the broker that takes a snapshot asks of every broker. A step begins only when all brokers have ended the one before.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { LeaderEpoch } from '../../../../protocol/types.ts'
import type { Kind } from '../stored/folders.ts'
import type { CurrentSnapshot } from '../stored/sign-of-life.ts'
import type { SnapshotDocument } from '../stored/snapshots.ts'

/** `checked`: first makes sure that the store has the packs of the last snapshot. `full`: uses none of them, and replaces
 *  damaged copies. */
export type SnapshotMode = 'quick' | 'checked' | 'full'

export type SnapshotStep =
  | { readonly kind: 'check-copies' }
  /** Uploads large tails as segments. Fails if a hold would be in vain. */
  | { readonly kind: 'prepare' }
  /** Holds back commits, and waits for the markers of earlier ones. */
  | { readonly kind: 'hold'; readonly limitMs: number }
  | { readonly kind: 'offsets' }
  | { readonly kind: 'ends' }
  | { readonly kind: 'release' }
  /** `isFull`: without any pack of an earlier snapshot. */
  | { readonly kind: 'save'; readonly number: number; readonly claim: string; readonly isFull: boolean }
  /** `whole` is the snapshot that has what the brokers have saved; null after a failure. */
  | { readonly kind: 'end'; readonly whole: CurrentSnapshot | null }

/** `take` goes to the first broker, and asks it for a whole snapshot. */
export type SnapshotRequest =
  (SnapshotStep & { readonly cutId: string }) | { readonly kind: 'take'; readonly mode: SnapshotMode }

/** What each request waits for, in messages. */
export const WAITS_FOR: Readonly<Record<SnapshotRequest['kind'], string>> = {
  take: 'the snapshot',
  'check-copies': 'the check of the uploaded segments',
  prepare: 'the upload of segments',
  hold: 'the markers of committed transactions',
  offsets: 'the offsets of the groups',
  ends: 'the log end offsets',
  release: 'the release of transaction commits',
  save: 'the upload of the latest records',
  end: 'the end of the snapshot'
}

export interface Prepared {
  readonly uploadMs: number
}

/** The partitions for which a broker has spoken, by `resourceOf`. */
export type Leaderships = Record<string, readonly [LeaderEpoch, Kind | null]>

export interface Released {
  /** False if a commit was let through before this step. */
  readonly hasHeld: boolean
  readonly leaderships: Leaderships
}

export type SavedSections = Omit<SnapshotDocument, 'cluster'>

export function notNow(why: string): MoldauError {
  return new MoldauError('ERR_REQUEST_FAILED', why)
}
