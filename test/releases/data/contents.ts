// The contents of the archives, as far as both the tests and the writers need them. Released archives cannot change, so
// these values cannot change either.
import { SMALL } from '../settings.ts'
import { range } from './records.ts'

/** The committed offsets in the topic `payments`. Offset 3 is aborted, and 2, 4 and 6 are transaction markers. */
export const PAYMENTS = [0, 1, 5]

/** The size of each record in the topic `large`. */
export const LARGE_BYTES = 100_000

/** The topic `history` has many small segments. The topic `large` has one segment that consists of two objects. */
export const TIERED = { historyStart: 5, uploadedEnd: 200, historyEnd: 210, largeEnd: 100, menu: 'm'.repeat(5000) }

/** The partitions of the topics `small` and `medium` in journal-overlapping.tgz. */
export const JOURNAL_PARTITIONS = range(0, 8)
export const JOURNAL_FILE = 'data/unreplayed-journal/journal-a'
/** The size of a record identifies its partition. */
export const bytesIn = (topic: string, partition: number): number => (topic === 'medium' ? 40_000 : 20) + partition

export interface JournalFacts {
  /** The number of acknowledged records in each partition. */
  readonly acknowledged: Record<string, number>
  /** The byte range of a commit that was not yet fsynced, and the log end offsets before that commit. */
  readonly open: { readonly at: number; readonly upto: number; readonly before: Record<string, number> }
}

export interface DeletedTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: number
  readonly deletedMs: number
  readonly deletedBy: object
}

/** The state of the cluster at a backup snapshot. The lists contain the offsets in the topic of that name. */
export interface Snapshot {
  readonly events: readonly number[]
  readonly history: readonly number[]
  readonly payments: readonly number[]
  /** This topic was deleted after the first snapshot. */
  readonly gone?: readonly number[]
  readonly prices: Readonly<Record<string, string>>
  /** The committed offset of the group `billing` in `events`. */
  readonly billing: number
}

/** The last transaction in `payments` was open at the first snapshot. */
export const SNAPSHOTS = [
  {
    events: range(0, 20),
    history: range(0, 20),
    payments: [0, 1],
    gone: range(0, 9),
    prices: { tea: '4', cake: '3', soup: '6' },
    billing: 7
  },
  { events: range(0, 40), history: range(0, 40), payments: PAYMENTS, prices: { tea: '5', cake: '3' }, billing: 33 },
  { events: range(25, 60), history: range(0, 60), payments: PAYMENTS, prices: { tea: '0', cake: '3' }, billing: 51 }
] as const satisfies readonly Snapshot[]
export const LARGE_IN_SNAPSHOTS = range(0, 50)

/** The settings of the standby in mirror.tgz. */
export const WITH_MIRROR_SECRET = { ...SMALL, 'moldau.mirror.secret': 'the secret of the standby' }

/** The committed offsets after the transactions of PAYMENTS were written twice. */
export const PAYMENTS_TWICE = [...PAYMENTS, 7, 8, 12]

/** The topic `wide` of journal-large.tgz. The number of its partition is added to the size of a record. */
export const WIDE = { partitions: 64, records: 36, bytes: 30_000 }

/** The topic `events` of shutdown.tgz has two segments, and records before and after its last checkpoint. */
export const EVENTS = { start: 7, checkpointed: 40, end: 60, bytes: 30_000 }

/** The topic `history` of time-bounds.tgz is tiered in segments of five records. The record at the offset `late` has the
 *  timestamp of that at `lateAs`. */
export const HISTORY = { start: 10, end: 200, late: 152, lateAs: 31 }

/** A value in dead-letters.tgz whose dead letter exceeds 2,000 bytes, even with gzip. */
export const LARGE_JOB = range(1, 3000)
  .map(n => (n ** 3 % 7919).toString(36))
  .join('')

/** A member in marked-commits.tgz. */
export const STATIC_MEMBER = { groupId: 'static', groupProtocol: 'consumer', groupInstanceId: 'pod-0' } as const
