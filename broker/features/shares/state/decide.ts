// Decides on one operation on a share partition: returns the record to append, if any, and the result
// (ShareCoordinatorShard.java).

import type { StateBatch, StateContent, StateWrite } from '../../../../protocol/cluster/share-state.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { Initialization, SharePartitionKey } from '../../../coordination/share-persister.ts'
import type { Decision } from '../../../runtime/machine.ts'
import { DONE, failure, type Operation, type OperationResult } from './operations.ts'
import { type Change, type ShareState, updated } from './records.ts'
import { rewound } from './rewind.ts'

export interface Facts {
  readonly nowMs: TimestampMs
  /** The offset that the record of this decision gets. */
  readonly offset: Offset
  readonly updatesPerSnapshot: number
}

type Decided = Decision<Change, OperationResult>

/** With this many batches, a snapshot record still fits into the default max.message.bytes. */
export const BATCHES_MAX = 30_000
const HIGHEST_DELIVERY_STATE = 4
const NOT_INITIALIZED = 'the share partition is not initialized'

export function decide(key: SharePartitionKey, state: ShareState | null, operation: Operation, facts: Facts): Decided {
  switch (operation.kind) {
    case 'write':
      return state ? write(state, operation.fields, facts) : invalid(NOT_INITIALIZED)
    case 'read':
      return state ? read(state, operation.fields.leaderEpoch, facts) : invalid(NOT_INITIALIZED)
    case 'initialize':
      return initialize(key, state, operation.fields, facts)
    case 'delete':
      return { records: state ? [{ key, next: null }] : [], response: DONE }
    case 'summary':
      return { records: [], response: state ? resultOf(state) : DONE }
  }
}

function initialize(
  key: SharePartitionKey,
  state: ShareState | null,
  { stateEpoch, startOffset, isRewind }: Initialization,
  facts: Facts
): Decided {
  if (stateEpoch < 0) return invalid('the state epoch is negative')
  if (!isStartOffset(startOffset)) return invalid(`the start offset ${startOffset} is invalid`)
  if (state && stateEpoch < state.stateEpoch) return refused(ErrorCode.FENCED_STATE_EPOCH)
  // A request with the current state epoch is a retry or was delayed. Ignore the request, so that it does not discard
  // what was written since the original request.
  if (stateEpoch === state?.stateEpoch) return { records: [], response: DONE }
  const next: ShareState = {
    key,
    snapshot: { epoch: state ? state.snapshot.epoch + 1 : 0, offset: facts.offset, writtenMs: facts.nowMs },
    updates: 0,
    stateEpoch,
    leaderEpoch: state?.leaderEpoch ?? 0,
    startOffset,
    deliveryCompleteCount: startOffset < 0 ? -1 : 0,
    stateBatches: [],
    ...(isRewind && state && rewound(state, startOffset))
  }
  return { records: [{ key, next }], response: DONE }
}

function read(state: ShareState, leaderEpoch: LeaderEpoch, facts: Facts): Decided {
  if (leaderEpoch < 0) return invalid('the leader epoch is negative')
  if (leaderEpoch < state.leaderEpoch) return refused(ErrorCode.FENCED_LEADER_EPOCH)
  if (leaderEpoch === state.leaderEpoch) return { records: [], response: resultOf(state) }
  const next = updated(state, { ...state, leaderEpoch, stateBatches: [] })
  return { records: [changeTo(next, { stateBatches: [] }, facts)], response: resultOf(next) }
}

function write(state: ShareState, request: StateWrite, facts: Facts): Decided {
  const { leaderEpoch, stateEpoch, startOffset, stateBatches } = request
  if (leaderEpoch < 0 || stateEpoch < 0) return invalid('the leader epoch or the state epoch is negative')
  if (leaderEpoch < state.leaderEpoch) return refused(ErrorCode.FENCED_LEADER_EPOCH)
  // A higher state epoch is fenced too, because a higher epoch can only belong to a deleted group of the same name.
  if (stateEpoch !== state.stateEpoch) return refused(ErrorCode.FENCED_STATE_EPOCH)
  if (!isStartOffset(startOffset)) return invalid(`the start offset ${startOffset} is invalid`)
  if (!stateBatches.every(isValid)) return invalid('a state batch has an invalid range, state or delivery count')
  const next = stateBatches.length > BATCHES_MAX ? null : updated(state, request)
  if (next === null || next.stateBatches.length > BATCHES_MAX) {
    return invalid(`a share partition can have at most ${BATCHES_MAX} state batches`)
  }
  const changed = stateBatches.filter(({ lastOffset }) => lastOffset >= next.startOffset)
  const response = next.pagesVersion ? { ...DONE, pagesVersion: next.pagesVersion } : DONE
  return { records: [changeTo(next, { ...request, stateBatches: changed }, facts)], response }
}

function isStartOffset(offset: Offset): boolean {
  return offset >= -1 && Number.isSafeInteger(offset)
}

function isValid({ firstOffset, lastOffset, deliveryState, deliveryCount }: StateBatch): boolean {
  const isRange = firstOffset >= 0 && lastOffset >= firstOffset && Number.isSafeInteger(lastOffset)
  return isRange && deliveryState >= 0 && deliveryState <= HIGHEST_DELIVERY_STATE && deliveryCount >= 0
}

function changeTo(next: ShareState, changed: StateContent, facts: Facts): Change {
  return next.updates > facts.updatesPerSnapshot ? snapshotOf(next, facts) : { key: next.key, next, changed }
}

export function snapshotOf(state: ShareState, { offset, nowMs }: Facts): Change {
  const snapshot = { epoch: state.snapshot.epoch + 1, offset, writtenMs: nowMs }
  return { key: state.key, next: { ...state, snapshot, updates: 0 } }
}

function resultOf({ key, snapshot, updates, ...state }: ShareState): OperationResult {
  return { ...DONE, ...state }
}

function refused(errorCode: number, why?: string): Decided {
  return { records: [], response: failure(errorCode, why) }
}

function invalid(why: string): Decided {
  return refused(ErrorCode.INVALID_REQUEST, why)
}
