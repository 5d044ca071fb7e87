// What the leader of a partition may append. metadata/write-rules.ts computes the rules, and most topics have none.
import { ErrorCode } from '../protocol/errors.ts'
import type { LeaderEpoch } from '../protocol/types.ts'

export interface WriteRules {
  /** Set if the log is a copy of another one. An append would take an offset that belongs to the original. */
  readonly readOnlyReason: string | null
  /** Set while producers have to wait. Open transactions may finish, so that the log reaches a stable end. */
  readonly pauseReason: string | null
  /** False if the records come from another topic, which has accepted their contents. */
  readonly checksContents: boolean
  /** The epoch in which the topic took over its name from another one, or -1. Sequence numbers from earlier epochs are
   *  not checked, because the producers may have continued them in the other topic. */
  readonly takeoverEpoch: LeaderEpoch
}

export const USUAL_RULES: WriteRules = {
  readOnlyReason: null,
  pauseReason: null,
  checksContents: true,
  takeoverEpoch: -1
}

/** A 'continuation' is a batch of a coordinator, or of a transaction that is open in the partition. */
export type AppendKind = 'new' | 'continuation'

export interface WriteRefusal {
  readonly errorCode: number
  readonly errorMessage: string
}

/** Null accepts the append. Producers retry during a pause, and give up on a read-only partition. */
export function writeRefusal({ readOnlyReason, pauseReason }: WriteRules, kind: AppendKind): WriteRefusal | null {
  if (readOnlyReason !== null) return { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: readOnlyReason }
  if (pauseReason !== null && kind === 'new') {
    return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, errorMessage: pauseReason }
  }
  return null
}
