// Decides which moves run at the same time, without any I/O. Only a few large moves run at once, so that each finishes
// soon and stopping the run discards little copied data. Also limits the room for copies that nobody has asked for.
import type { BrokerId } from './types.ts'

export interface ScheduledMove {
  readonly leader: BrokerId
  readonly from: readonly BrokerId[]
  readonly to: readonly BrokerId[]
  readonly bytes: number
  /** The bytes appended per second. */
  readonly bytesIn: number
}

/** The throttle in bytes per second, unless one is given. */
export const DEFAULT_MOVE_RATE = 50 * 1024 ** 2

/** The maximum number of concurrent moves. It limits how many logs the brokers open at once, and the length of
 *  moldau.balance.partitions. */
export const MOVES_MAX = 50
/** Limits the total size of the concurrent moves from and to one broker. The limit is the number of bytes that the
 *  throttle allows in this many seconds, clamped to the byte bounds below. A single move may exceed the limit. */
const TOGETHER_SECONDS = 3
const TOGETHER_BYTES_MIN = 1024 ** 2
const TOGETHER_BYTES_MAX = 1024 ** 3
/** The fraction of the throttle rate that newly produced records may use. If they used the whole rate, a new replica
 *  would never catch up. */
const NEW_RECORDS_SHARE = 0.5

/** Copies that nobody has asked for leave this share of a disk for new records. */
const KEPT_FREE_SHARE = 1 / 3

export interface DirectorySpace {
  /** The free space above the reserve. */
  readonly spareBytes: number
  /** The size of the replicas in the directory. */
  readonly storedBytes: number
}

/** How much the controller may still copy to a broker by itself. The share is that of the space which logs can have, so
 *  a large disk that other files have mostly filled still takes small topics. The broker may put a copy into any of the
 *  directories, so the one with the least room counts. */
export function roomForCopies(directories: readonly DirectorySpace[]): number {
  const rooms = directories.map(each => each.spareBytes - (each.spareBytes + each.storedBytes) * KEPT_FREE_SHARE)
  return rooms.length === 0 ? 0 : Math.max(0, Math.floor(Math.min(...rooms)))
}

export function addedBy({ from, to }: ScheduledMove): readonly BrokerId[] {
  return to.filter(id => !from.includes(id))
}

/** Chooses which of the waiting moves can start now. */
export function nextMoves<Move extends ScheduledMove>(
  waiting: Iterable<Move>,
  running: readonly Move[],
  rate: number
): Move[] {
  const bytesMax = Math.min(TOGETHER_BYTES_MAX, Math.max(TOGETHER_BYTES_MIN, rate * TOGETHER_SECONDS))
  const used = new Map<BrokerId, number>()
  const shareOf = (move: Move): number =>
    Math.max(move.bytes / bytesMax, move.bytesIn / Math.max(1, rate * NEW_RECORDS_SHARE))
  const brokersOf = (move: Move): BrokerId[] => addedBy(move).flatMap(id => [id, move.leader])
  const count = (move: Move): void => {
    for (const id of brokersOf(move)) used.set(id, (used.get(id) ?? 0) + shareOf(move))
  }
  for (const move of running) count(move)
  const next: Move[] = []
  for (const move of waiting) {
    if (running.length + next.length >= MOVES_MAX) break
    const share = shareOf(move) * addedBy(move).length
    if (brokersOf(move).some(id => used.has(id) && (used.get(id) ?? 0) + share > 1)) continue
    count(move)
    next.push(move)
  }
  return next
}
