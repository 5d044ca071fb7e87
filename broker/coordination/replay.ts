// Applies a range of log records to a coordinator's state. After each time slice, the event loop can do other work.
import { batchesOf, lastOffset, partitionLeaderEpoch } from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { LeaderEpoch, Offset } from '../../protocol/types.ts'
import type { CoordinatorClock, CoordinatorLog, StoredState } from './ports.ts'

/** What was read from one batch. */
export interface ReplayedBatch {
  readonly leaderEpoch: LeaderEpoch
  readonly endOffset: Offset
  readonly records: number
  /** The number of records of unknown kinds. They are skipped, and stay in the log. */
  readonly unknown: number
}

/** The maximum duration of one slice. */
const SLICE_MS = 8

export interface ReplayTask {
  /** Returns true when another read has replaced this read. This read then applies no more records. */
  isOver(): boolean
  applied(batch: ReplayedBatch): void
}

/** Applies the committed records from `from` to `upto`. */
export async function replay(
  state: StoredState,
  log: CoordinatorLog,
  clock: CoordinatorClock,
  { from, upto }: { readonly from: Offset; readonly upto: Offset },
  task: ReplayTask
): Promise<void> {
  let sliceEndMs = clock.monotonicMs() + SLICE_MS
  for await (const buffer of log.batches(from, upto)) {
    for (const position of batchesOf(buffer)) {
      if (task.isOver()) return
      task.applied(replayBatch(state, buffer, position, from, upto))
      if (clock.monotonicMs() < sliceEndMs) continue
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
      sliceEndMs = clock.monotonicMs() + SLICE_MS
    }
  }
}

function replayBatch(state: StoredState, buffer: Buffer, position: number, from: Offset, upto: Offset): ReplayedBatch {
  const records = [...decodeRecords(buffer, position)].filter(({ offset }) => offset >= from && offset < upto)
  const unknown = records.length === 0 ? 0 : state.replay(records, buffer, position)
  const endOffset = Math.max(from, Math.min(upto, lastOffset(buffer, position) + 1))
  return { leaderEpoch: partitionLeaderEpoch(buffer, position), endOffset, records: records.length, unknown }
}
