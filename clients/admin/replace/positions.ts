// Decides where a group continues in one partition of the staged topic. It never passes a record that it has not
// committed, and repeats as few as one offset allows.
import type { Offset } from '../../../protocol/types.ts'

export interface Standing {
  /** Where the copied records begin. */
  readonly base: Offset
  /** The first copied record that the group has not committed in the present topic, or the end. */
  readonly firstUnread: Offset
  /** Its offset in the staged topic. */
  readonly staged: Offset | undefined
  /** Whether it has yet to read records below `base`. */
  readonly isBehind: boolean
  /** Its offset in the present topic, if that has the same records as the staged topic below `end`. */
  readonly shared: { readonly offset: Offset; readonly end: Offset } | null
}

export interface Continuation {
  /** Undefined if the group's reset policy applies. */
  readonly offset: Offset | undefined
  /** The number of copied records that it has committed, and reads again. */
  readonly repeated: number
}

export function continuationOf({ base, firstUnread, staged, isBehind, shared }: Standing): Continuation {
  if (shared !== null) return { offset: shared.offset < shared.end ? shared.offset : firstUnread, repeated: 0 }
  if (isBehind) return { offset: staged, repeated: staged === undefined ? 0 : firstUnread - base }
  return { offset: firstUnread, repeated: 0 }
}
