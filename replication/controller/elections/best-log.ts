// Which replica an unclean election takes: the one whose log has the highest last leader epoch, and among those the
// highest end offset (compare the unclean recovery of KIP-966). The answers of the replicas only order the candidates, so
// a wrong or missing answer can cost records, but cannot break an invariant of election.ts.
import { LOST_DIRECTORY } from '../../../protocol/constants.ts'
import type { BrokerId, LeaderEpoch, Offset } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { directoryOf, isDirectoryOnline, type Partition } from '../../metadata/partition.ts'
import { isActive } from '../decision.ts'

export interface LogEnd {
  /** The leader epoch of the last record; -1 if the broker cannot tell it. */
  readonly lastEpoch: LeaderEpoch
  /** UNREADABLE if the broker has no log that it could lead with. */
  readonly endOffset: Offset
  /** Apache Kafka reports none. */
  readonly details?: LogDetails | undefined
}

export interface LogDetails {
  readonly startOffset: Offset
  /** A lower bound: after a crash it comes from the last checkpoint. */
  readonly highWatermark: Offset
  /** The newest leader epochs that have records, in ascending order. */
  readonly epochs: readonly { readonly epoch: LeaderEpoch; readonly startOffset: Offset }[]
  /** This process has been in the in-sync set with this log. */
  readonly wasInSync: boolean
  /** The log is open, but some of its records cannot be read. */
  readonly isDamaged: boolean
}

export const UNREADABLE = -1
/** An election usually waits this long for answers, and then goes on with those that it has. */
export const ANSWERS_MS = 5000

/** What the brokers have said about their logs of one partition. An answer holds only for the process that gave it. */
export type Answers = ReadonlyMap<BrokerId, LogEnd & { readonly brokerEpoch: number }>

/** A replica that has not answered may have records, so it goes before one that is known to have none. */
const Rank = { HAS_RECORDS: 0, UNKNOWN: 1, EMPTY: 2, UNREADABLE: 3 } as const

/** Returns all replicas, the best first. Among equals the last known leader goes first, then the assignment decides. */
export function bestFirst(image: MetadataImage, partition: Partition, answers: Answers): BrokerId[] {
  const { replicas, lastKnownElr } = partition
  const logs = replicas.map(id => {
    const log = logOf(image, partition, answers, id)
    return { id, rank: rankOf(log), lastEpoch: log?.lastEpoch ?? -1, endOffset: log?.endOffset ?? -1 }
  })
  // Apache Kafka tells only the end offset.
  const hasEpochs = logs.every(each => each.rank !== Rank.HAS_RECORDS || each.lastEpoch >= 0)
  logs.sort(
    (a, b) =>
      a.rank - b.rank ||
      (hasEpochs && a.rank === Rank.HAS_RECORDS ? b.lastEpoch - a.lastEpoch : 0) ||
      b.endOffset - a.endOffset ||
      Number(lastKnownElr.includes(b.id)) - Number(lastKnownElr.includes(a.id))
  )
  return logs.map(each => each.id)
}

/** Whether the broker is live and has not said where its log ends. */
export function isAwaited(image: MetadataImage, partition: Partition, answers: Answers, id: BrokerId): boolean {
  const isLive = partition.replicas.includes(id) && isActive(image.brokers.get(id))
  return isLive && logOf(image, partition, answers, id) === undefined
}

/** Whether waiting could still change the choice. With `isPatient`, a partition whose live replicas are all empty also
 *  waits for its other brokers: after an outage, the broker with an empty disk is the first to be back. */
export function isWorthWaiting(
  image: MetadataImage,
  partition: Partition,
  answers: Answers,
  isPatient: boolean
): boolean {
  const { replicas } = partition
  const live = replicas.filter(id => isActive(image.brokers.get(id)))
  const awaitsAbsent = isPatient && live.length < replicas.length
  if (live.length <= 1 && !awaitsAbsent) return false
  if (live.some(id => isAwaited(image, partition, answers, id))) return true
  return awaitsAbsent && live.every(id => rankOf(logOf(image, partition, answers, id)) !== Rank.HAS_RECORDS)
}

export function logOf(image: MetadataImage, partition: Partition, answers: Answers, id: BrokerId): LogEnd | undefined {
  const broker = image.brokers.get(id)
  if (directoryOf(partition, id) === LOST_DIRECTORY) return { lastEpoch: -1, endOffset: 0 }
  if (!isDirectoryOnline(partition, id, broker?.logDirs ?? [])) return { lastEpoch: -1, endOffset: UNREADABLE }
  const answer = answers.get(id)
  return answer?.brokerEpoch === broker?.brokerEpoch ? answer : undefined
}

function rankOf(log: LogEnd | undefined): number {
  if (log === undefined) return Rank.UNKNOWN
  if (log.endOffset > 0) return Rank.HAS_RECORDS
  return log.endOffset === 0 ? Rank.EMPTY : Rank.UNREADABLE
}
