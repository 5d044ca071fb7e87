// The five operations on the state of a share partition, in the form that the persister, the request handlers and the
// coordinator pass to each other.

import type { StateWrite } from '../../../../protocol/cluster/share-state.ts'
import { ErrorCode, errorMessage } from '../../../../protocol/errors.ts'
import type { LeaderEpoch } from '../../../../protocol/types.ts'
import type { Initialization, SharePartitionKey, StateResult } from '../../../coordination/share-persister.ts'

/** `fields` are the per-partition fields of the operation's request. */
export type Operation =
  | { readonly kind: 'initialize'; readonly fields: Initialization }
  | { readonly kind: 'read'; readonly fields: { readonly leaderEpoch: LeaderEpoch } }
  | { readonly kind: 'write'; readonly fields: StateWrite }
  | { readonly kind: 'delete' | 'summary'; readonly fields?: undefined }

/** Has the fields of all five responses. */
export interface OperationResult extends StateResult, StateWrite {}

/** A successful result that carries no state. */
export const DONE: OperationResult = {
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: -1,
  deliveryCompleteCount: -1,
  stateBatches: []
}

export function failure(errorCode: number, why: string = errorMessage(errorCode)): OperationResult {
  return { ...DONE, errorCode, errorMessage: why }
}

/** The text whose hash selects the partition of __share_group_state. It is also the key in FindCoordinator. */
export function coordinatorKeyOf({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`
}

export function isCoordinatorKey(text: string): boolean {
  return /.:[\w-]{22}:\d{1,10}$/s.test(text)
}
