// Decides where a group continues in one partition of the staged topic. It never passes a record that it may not have read.
import type { Offset } from '../../../protocol/types.ts'

export interface Offsets {
  readonly from: Offset
  /** Exclusive. */
  readonly to: Offset
}

/** A group in a partition that has lost records to retention or a trim. */
export interface Trimmed {
  /** Its last offset in a snapshot that the start of the log had not overtaken. */
  readonly certain: Offset
  readonly recoveredStart: Offset
  readonly presentStart: Offset
  /** Its first commit at or after `presentStart`, or else its last commit. */
  readonly resumed: Offset
}

/** A consumer whose records are deleted jumps ahead, by default to the end. For example, a group that was at 40 before a
 *  trim to 100, and has committed 110 next, may have missed 40 to 109. */
export function possiblyMissed({ certain, recoveredStart, presentStart, resumed }: Trimmed): Offsets | null {
  const from = Math.max(certain, recoveredStart)
  return from < presentStart && from < resumed ? { from, to: resumed } : null
}

export interface Continuation {
  readonly offset: Offset
  /** What it has read already, and would meet again. */
  readonly finished: Offsets | null
}

/** `current` corresponds to the group's offset in the present topic, and `missed` lies before that. */
export function continuationOf(current: Offset, missed: Offsets | null): Continuation {
  if (missed === null || missed.from >= Math.min(missed.to, current)) return { offset: current, finished: null }
  return { offset: missed.from, finished: missed.to < current ? { from: missed.to, to: current } : null }
}
