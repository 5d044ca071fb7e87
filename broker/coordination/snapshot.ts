// A snapshot is a copy of the state of one partition of a coordinator's topic. A snapshot lets the coordinator start
// without reading the whole log. The copy is written in parts. The state can change meanwhile, so the parts may show
// the state at different times after `offset`. This does no harm: after loading, every record since `offset` is applied
// to the copy, and each record replaces the whole value of its key. The parts may already show the effects of
// uncommitted records. So the snapshot's header is written last, when these records are committed. A snapshot is only a
// cache. It is ignored if it does not match the log exactly.
import type { LeaderEpoch, Offset, TimestampMs, Uuid } from '../../protocol/types.ts'
import { expiryMs, latestMs } from '../../storage/files/storage-clock.ts'
import type { CoordinatorClock, CoordinatorLog, Snapshots, StoredState } from './ports.ts'

interface Head {
  readonly format: number
  /** The snapshot is ignored if this id has changed, which means that the topic was deleted and created again. */
  readonly topicId: Uuid
  /** The offset of the first record that must be applied after loading. */
  readonly offset: Offset
  /** The snapshot is valid only if the log contains this offset, and if the record before this offset has this
   *  epoch. */
  readonly endOffset: Offset
  readonly leaderEpoch: LeaderEpoch
  /** The time when writing the snapshot began. All records that are applied after loading are newer. */
  readonly writtenMs: TimestampMs
  readonly stamp: string
  /** Two sets of chunks are used alternately. The last complete snapshot is therefore kept until the next one is
   *  complete. */
  readonly slot: number
  readonly chunks: number
}

interface Chunk {
  readonly stamp: string
  readonly entries: readonly unknown[]
}

export interface Loaded {
  /** The offset of the first record that must be applied after loading. */
  readonly offset: Offset
  /** The loaded state may already contain the effects of later records, up to this offset in this epoch. */
  readonly endOffset: Offset
  readonly leaderEpoch: LeaderEpoch
}

const FORMAT = 3
const DROPPED = 0
/**
 * Snapshots older than this are ignored. The value is half of the default tombstone retention (delete.retention.ms),
 * which leaves a margin for clock skew.
 */
const MAX_AGE_MS = 12 * 3_600_000

export interface SnapshotPlace {
  readonly snapshots: Snapshots
  readonly log: CoordinatorLog
  readonly clock: CoordinatorClock
  /** Each partition has its own key. */
  readonly key: string
}

/** Loads a snapshot into an empty state. Returns null if no snapshot matches the log. After a null result, the state
 *  may contain a partly loaded snapshot. */
export async function readSnapshot(place: SnapshotPlace, state: StoredState): Promise<Loaded | null> {
  const { snapshots, log, clock, key } = place
  const head = (await snapshots.get(key)) as Head | undefined
  if (head?.format !== FORMAT || head.topicId !== log.topicId) return null
  if (head.offset < log.logStartOffset || head.endOffset > log.logEndOffset) return null
  if (!log.holds(head.endOffset, head.leaderEpoch)) return null
  // An old snapshot could restore deleted entries, because the cleaner may have removed the tombstones of these entries
  // from the log.
  const ageMs = latestMs(clock) - head.writtenMs
  const maxAgeMs = Math.min(MAX_AGE_MS, log.deleteRetentionMs / 2)
  if (log.logEndOffset > head.offset && (ageMs < 0 || ageMs >= maxAgeMs)) return null
  for (let i = 0; i < head.chunks; i++) {
    const chunk = (await snapshots.get(chunkKey(key, head.slot, i))) as Chunk | undefined
    if (chunk?.stamp !== head.stamp) return null
    state.unpack(chunk.entries)
    if (i % 4 === 3) await new Promise<void>(resolve => clock.endOfTurn(resolve))
  }
  return { offset: head.offset, endOffset: head.endOffset, leaderEpoch: head.leaderEpoch }
}

/** Makes the next start read the whole log. */
export async function dropSnapshot({ snapshots, key }: SnapshotPlace): Promise<void> {
  const head = (await snapshots.get(key)) as Head | undefined
  if (head?.format === FORMAT) await snapshots.put(key, { ...head, format: DROPPED })
}

export interface SnapshotTask {
  /** The offset up to which records are applied, and the leader epoch of the last applied record. */
  applied(): { offset: Offset; leaderEpoch: LeaderEpoch }
  isCurrent(): boolean
}

/** Returns false if the snapshot was abandoned, because the leadership has ended. */
export async function writeSnapshot(place: SnapshotPlace, state: StoredState, task: SnapshotTask): Promise<boolean> {
  const { snapshots, log, clock, key } = place
  const start = Math.min(task.applied().offset, log.highWatermark)
  const writtenMs = expiryMs(clock)
  const stamp = `${start}-${clock.nowMs()}-${log.leaderEpoch}`
  const last = (await snapshots.get(key)) as Head | undefined
  const slot = last?.slot === 0 ? 1 : 0
  let chunks = 0
  for (const entries of state.pack()) {
    if (!task.isCurrent()) return false
    await snapshots.put(chunkKey(key, slot, chunks++), { stamp, entries } satisfies Chunk)
    await new Promise<void>(resolve => clock.endOfTurn(resolve))
  }
  const { offset: endOffset, leaderEpoch } = task.applied()
  await untilCommitted(log, endOffset)
  if (!task.isCurrent()) return false
  await snapshots.put(key, {
    format: FORMAT,
    topicId: log.topicId,
    offset: start,
    endOffset,
    leaderEpoch,
    writtenMs,
    stamp,
    slot,
    chunks
  } satisfies Head)
  return true
}

/** Resolves when all records below `offset` are committed. */
export function untilCommitted(log: CoordinatorLog, offset: Offset): Promise<void> {
  if (log.highWatermark >= offset) return Promise.resolve()
  return new Promise(resolve => {
    const stop = log.onHighWatermark(() => {
      if (log.highWatermark < offset) return
      stop()
      resolve()
    })
  })
}

function chunkKey(key: string, slot: number, index: number): string {
  return `${key}/${slot}/${index}`
}
