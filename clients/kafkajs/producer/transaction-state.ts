// The state machine of a transactional producer. It does no I/O.
//
// A request whose fate is unknown can still arrive during a later transaction, unless the epoch changes in between.
// With KIP-890, each commit changes it. Otherwise the producer renews its epoch, in two steps:
// 1. It aborts. That proves that it still owns the transactional id: InitProducerId would abort the open transaction of
//    a successor before it compares the epoch.
// 2. It sends InitProducerId with its id and epoch (KIP-360), so that it cannot fence a successor.
//
// A transactional id expires while its producer is idle, which the first write of a transaction reveals. The transaction
// then gets a new producer id in the same two steps, and repeats its writes.
import assert from 'node:assert'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ProducerIdAndEpoch } from '../../cluster/produce/producer-id.ts'
import { errorOf } from '../errors.ts'

export interface State {
  /** 'closing' lasts from commit() or abort() until the coordinator has responded. */
  readonly phase: 'idle' | 'open' | 'closing'
  readonly idAndEpoch: ProducerIdAndEpoch | undefined
  /** The request that must succeed before the next transaction. */
  readonly due: 'none' | 'abort' | 'init'
  /** True if a broker may know of the current transaction. */
  readonly hasWritten: boolean
  /** True once a broker has accepted a request of the current transaction. */
  readonly hasStored: boolean
  /** The producer id with which the current transaction has begun, if that has expired. */
  readonly expired: ProducerIdAndEpoch | undefined
  /** The first failure of a call. The current transaction can then only be aborted. */
  readonly failure: Error | undefined
  /** Final. */
  readonly isFenced: boolean
}

export type Event =
  | { readonly kind: 'initialized'; readonly idAndEpoch: ProducerIdAndEpoch }
  | { readonly kind: 'init-failed' | 'begun' | 'writing' | 'closing' | 'closed' | 'commit-refused' | 'fenced' }
  | { readonly kind: 'stored' | 'expired' | 'replaced'; readonly idAndEpoch: ProducerIdAndEpoch }
  /** A request got no response, or the outcome of an EndTxn is not what was asked for. */
  | { readonly kind: 'doubted' }
  | { readonly kind: 'failed'; readonly error: Error }
  /** The coordinator has no open transaction. After a commit with KIP-890, it names the next producer id. */
  | { readonly kind: 'ended'; readonly next: ProducerIdAndEpoch | undefined }

export const INITIAL: State = {
  phase: 'idle',
  idAndEpoch: undefined,
  due: 'init',
  hasWritten: false,
  hasStored: false,
  expired: undefined,
  failure: undefined,
  isFenced: false
}

export function step(state: State, event: Event): State {
  const { phase, due, failure, isFenced, hasWritten } = state
  switch (event.kind) {
    case 'initialized':
      assert(phase === 'idle' && due === 'init' && !isFenced)
      return { ...state, idAndEpoch: event.idAndEpoch, due: 'none' }
    case 'init-failed':
      return state.idAndEpoch === undefined ? state : { ...state, due: 'abort' }
    case 'begun':
      assert(phase === 'idle' && due === 'none' && !isFenced)
      return { ...state, phase: 'open' }
    case 'writing':
      assert(mayWrite(state))
      return hasWritten ? state : { ...state, hasWritten: true }
    case 'stored':
      // A late response. What it confirms was aborted before the id expired.
      if (event.idAndEpoch === state.expired) return step(state, { kind: 'failed', error: expiredError() })
      return state.hasStored ? state : { ...state, hasStored: true }
    case 'expired':
      assert(mayReplace(state, event.idAndEpoch))
      return { ...state, expired: event.idAndEpoch }
    case 'replaced':
      assert(phase !== 'idle' && state.idAndEpoch === state.expired && !state.hasStored)
      return { ...state, idAndEpoch: event.idAndEpoch }
    case 'failed':
      if (phase === 'idle') return state
      // A failed batch may be stored or on its way, so the next sequence numbers are unknown too.
      return { ...state, failure: failure ?? event.error, due: hasWritten ? 'abort' : due }
    case 'doubted':
      return due === 'none' ? { ...state, due: 'abort' } : state
    case 'closing':
      assert(phase === 'open')
      return { ...state, phase: 'closing' }
    case 'commit-refused':
      assert(phase === 'closing' && failure !== undefined)
      return { ...state, phase: 'open' }
    case 'ended':
      assert(phase !== 'open')
      if (event.next !== undefined) return { ...state, idAndEpoch: event.next, due: 'none' }
      // Only an abort directly before InitProducerId proves the ownership. With KIP-890, each abort is followed by one:
      // a leader that has forgotten the producer accepts only the first sequence number of an epoch.
      return phase === 'idle' || state.idAndEpoch?.transactionVersion === 2 ? { ...state, due: 'init' } : state
    case 'closed':
      assert(phase === 'closing')
      return { ...state, phase: 'idle', hasWritten: false, hasStored: false, expired: undefined, failure: undefined }
    case 'fenced':
      return { ...state, isFenced: true }
  }
}

/** Also true while closing, for the sends that were called before. */
export const mayWrite = ({ phase, failure, isFenced }: State): boolean =>
  phase !== 'idle' && failure === undefined && !isFenced

/** Whether a write that was refused for this expired producer id may be repeated under another. An expiry after an accepted
 *  write has followed the transaction's timeout, and so its abort. */
export function mayReplace(state: State, idAndEpoch: ProducerIdAndEpoch): boolean {
  if (!mayWrite(state)) return false
  return state.expired === undefined
    ? idAndEpoch === state.idAndEpoch && !state.hasStored
    : idAndEpoch === state.expired
}

const expiredError = (): Error => errorOf(ErrorCode.INVALID_PRODUCER_ID_MAPPING)

/** True if this error of an abort says that no transaction is open: none was added, it has ended, or the transactional
 *  id has expired. */
export const isNothingToAbort = (code: unknown): boolean =>
  code === ErrorCode.INVALID_TXN_STATE || code === ErrorCode.INVALID_PRODUCER_ID_MAPPING
