// The decisions of the transaction coordinator (TransactionCoordinator.scala; KIP-98, KIP-360, KIP-890). Each function
// gets the newest state of one transactional id and changes nothing.
import { EPOCH_PER_TRANSACTION } from '../../protocol/cluster/marker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import { isPrepared, NO_PARTITIONS, type PartitionSet, type Producer, type Transaction } from './transaction.ts'

/**
 * The highest epoch that a client gets. The next epoch, the largest int16, is reserved for the markers that fence a
 * producer with this epoch.
 */
export const LAST_EPOCH = 32_766

export interface Facts {
  readonly nowMs: TimestampMs
  /** The finalised transaction.version. */
  readonly level: number
  /** An unused producer id. Null unless the previous decision for this request was 'needs-producer-id'. */
  readonly freshProducerId: number | null
}

export type Decision =
  /** The request succeeds when `next` is committed. If `next` is the current state, nothing is written. */
  | { readonly kind: 'accept'; readonly next: Transaction }
  | { readonly kind: 'refuse'; readonly errorCode: number }
  /** `next` is a prepared transaction. The request is decided again when that transaction's markers are written. */
  | { readonly kind: 'wait'; readonly next: Transaction }
  | { readonly kind: 'needs-producer-id' }

export interface InitRequest {
  readonly timeoutMs: number
  /**
   * The id and epoch of a running producer that asks for a new epoch (KIP-360). Null for a producer that is starting.
   */
  readonly expected: Producer | null
}

export interface AddRequest extends Producer {
  readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[]
  readonly clientVersion: number
}

export interface EndRequest extends Producer {
  readonly commits: boolean
  readonly clientVersion: number
}

const accept = (next: Transaction): Decision => ({ kind: 'accept', next })
const wait = (next: Transaction): Decision => ({ kind: 'wait', next })
const NEEDS_PRODUCER_ID: Decision = { kind: 'needs-producer-id' }
const FENCED: Decision = { kind: 'refuse', errorCode: ErrorCode.PRODUCER_FENCED }
const UNKNOWN_PRODUCER: Decision = { kind: 'refuse', errorCode: ErrorCode.INVALID_PRODUCER_ID_MAPPING }
const WRONG_STATE: Decision = { kind: 'refuse', errorCode: ErrorCode.INVALID_TXN_STATE }

export function decideInit(current: Transaction | undefined, request: InitRequest, facts: Facts): Decision {
  const { expected, timeoutMs } = request
  const { freshProducerId } = facts
  const empty = (producerId: number, producerEpoch: number, previousProducerId: number, lastEpoch: number): Decision =>
    accept({
      producerId,
      producerEpoch,
      state: 'Empty',
      previousProducerId,
      nextProducerId: -1,
      lastEpoch,
      timeoutMs,
      partitions: NO_PARTITIONS,
      startMs: -1,
      updatedMs: facts.nowMs,
      clientVersion: 0
    })
  if (current === undefined) return freshProducerId === null ? NEEDS_PRODUCER_ID : empty(freshProducerId, 0, -1, -1)
  const { producerId, producerEpoch, previousProducerId, lastEpoch } = current
  if (expected !== null && expected.producerId !== producerId && !isBeforeRotation(current, expected)) return FENCED
  if (isPrepared(current)) return wait(current)
  if (expected !== null && !isSame(current, expected)) {
    // The previous epoch is accepted as a retry only if no transaction is ongoing. Otherwise a producer with an old
    // epoch could abort the transaction of its successor.
    const isRepeated = expected.producerEpoch === lastEpoch && current.state !== 'Ongoing'
    return isRepeated ? empty(producerId, producerEpoch, previousProducerId, lastEpoch) : FENCED
  }
  if (current.state === 'Ongoing') {
    const fence = decideFence(current, facts)
    return fence.kind === 'accept' ? wait(fence.next) : fence
  }
  const last = expected === null ? -1 : producerEpoch
  if (producerEpoch < LAST_EPOCH) return empty(producerId, producerEpoch + 1, -1, last)
  if (freshProducerId === null) return NEEDS_PRODUCER_ID
  return empty(freshProducerId, 0, expected === null ? -1 : producerId, last)
}

/**
 * Aborts an ongoing transaction on the coordinator's own initiative. The markers get the next epoch, so that partitions
 * refuse further records from the transaction's producer.
 */
export function decideFence(current: Transaction, facts: Facts): Decision {
  if (facts.level >= EPOCH_PER_TRANSACTION) return prepareWithNextEpoch(current, false, facts)
  return accept({ ...prepare(current, false, facts), producerEpoch: current.producerEpoch + 1, lastEpoch: -1 })
}

/** Accepts a producer that may write now. The caller checks whether the requested partitions are in the transaction. */
export function decideVerify(current: Transaction | undefined, producer: Producer): Decision {
  if (current === undefined) return UNKNOWN_PRODUCER
  if (isPrepared(current) && isSame(nextProducerOf(current), producer)) return wait(current)
  if (producer.producerId !== current.producerId) return UNKNOWN_PRODUCER
  if (producer.producerEpoch !== current.producerEpoch || producer.producerEpoch > LAST_EPOCH) return FENCED
  return accept(current)
}

export function decideAdd(current: Transaction | undefined, request: AddRequest, { nowMs }: Facts): Decision {
  const verified = decideVerify(current, request)
  if (verified.kind !== 'accept') return verified
  const { next: before } = verified
  const isOngoing = before.state === 'Ongoing'
  const partitions = withPartitions(isOngoing ? before.partitions : NO_PARTITIONS, request.topics)
  if (isOngoing && partitions === before.partitions) return verified
  return accept({
    ...before,
    state: 'Ongoing',
    previousProducerId: -1,
    partitions,
    startMs: isOngoing ? before.startMs : nowMs,
    updatedMs: nowMs,
    clientVersion: request.clientVersion
  })
}

export function decideEnd(current: Transaction | undefined, request: EndRequest, facts: Facts): Decision {
  if (current === undefined) return UNKNOWN_PRODUCER
  if (request.clientVersion >= EPOCH_PER_TRANSACTION) return decideEndWithNextEpoch(current, request, facts)
  if (request.producerId !== current.producerId) return UNKNOWN_PRODUCER
  if (request.producerEpoch !== current.producerEpoch) return FENCED
  if (current.state === 'Ongoing') return accept(prepare(current, request.commits, facts))
  const repeated = decideRepeatedEnd(current, request.commits)
  // The request looks like a retry. But if this coordinator is stale (replaced without noticing), the request may be
  // about a later transaction with the same epoch. Writing the state again confirms the leadership, because a stale
  // coordinator cannot commit a record.
  return repeated.kind === 'accept' ? accept({ ...current }) : repeated
}

function decideEndWithNextEpoch(current: Transaction, request: EndRequest, facts: Facts): Decision {
  const { state } = current
  const isRotated = isBeforeRotation(current, request) && current.producerEpoch === 0
  // EndTxn is answered before the markers are written, so the producer may already be ending its next transaction. The
  // EndTxn request for the next transaction waits until the previous transaction is complete.
  if (isPrepared(current) && isSame(nextProducerOf(current), request)) return wait(current)
  if (request.producerId !== current.producerId && !isRotated) return UNKNOWN_PRODUCER
  if (isRotated || request.producerEpoch === current.producerEpoch - 1) {
    return state === 'Ongoing' || state === 'Empty' ? FENCED : decideRepeatedEnd(current, request.commits)
  }
  if (request.producerEpoch !== current.producerEpoch || request.producerEpoch > LAST_EPOCH) return FENCED
  // Without an ongoing transaction, a commit is refused but an abort is accepted, because a producer cannot know
  // whether a failed write has begun a transaction.
  if (state !== 'Ongoing' && request.commits) return WRONG_STATE
  return prepareWithNextEpoch(current, request.commits, facts)
}

function decideRepeatedEnd(current: Transaction, commits: boolean): Decision {
  if (current.state === (commits ? 'CompleteCommit' : 'CompleteAbort')) return accept(current)
  return current.state === (commits ? 'PrepareCommit' : 'PrepareAbort') ? wait(current) : WRONG_STATE
}

function prepare(current: Transaction, commits: boolean, { nowMs }: Facts): Transaction {
  return {
    ...current,
    state: commits ? 'PrepareCommit' : 'PrepareAbort',
    previousProducerId: -1,
    startMs: current.state === 'Ongoing' ? current.startMs : nowMs,
    updatedMs: nowMs,
    clientVersion: 0
  }
}

function prepareWithNextEpoch(current: Transaction, commits: boolean, facts: Facts): Decision {
  const nextProducerId = current.producerEpoch < LAST_EPOCH ? -1 : facts.freshProducerId
  if (nextProducerId === null) return NEEDS_PRODUCER_ID
  return accept({
    ...prepare(current, commits, facts),
    producerEpoch: current.producerEpoch + 1,
    nextProducerId,
    lastEpoch: current.producerEpoch,
    clientVersion: EPOCH_PER_TRANSACTION
  })
}

/** The state of a prepared transaction when all its markers are written. */
export function completed(prepared: Transaction, nowMs: TimestampMs): Transaction {
  const { producerId, producerEpoch } = nextProducerOf(prepared)
  return {
    ...prepared,
    producerId,
    producerEpoch,
    state: prepared.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    previousProducerId: producerId === prepared.producerId ? -1 : prepared.producerId,
    nextProducerId: -1,
    partitions: NO_PARTITIONS,
    updatedMs: nowMs
  }
}

/** The id and the epoch with which the producer continues. */
export function nextProducerOf({ producerId, producerEpoch, nextProducerId }: Transaction): Producer {
  return nextProducerId < 0 ? { producerId, producerEpoch } : { producerId: nextProducerId, producerEpoch: 0 }
}

function isSame(one: Producer, other: Producer): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch
}

/**
 * Whether the request uses the previous producer id and that id's last epoch. A producer id is replaced when its epochs
 * run out.
 */
function isBeforeRotation({ previousProducerId }: Transaction, { producerId, producerEpoch }: Producer): boolean {
  return producerId >= 0 && producerId === previousProducerId && producerEpoch >= LAST_EPOCH
}

/** Returns `before` itself if `before` already contains all the partitions. */
function withPartitions(before: PartitionSet, topics: AddRequest['topics']): PartitionSet {
  const changed = new Map<string, Set<number>>()
  for (const { name, partitions } of topics) {
    const known = before.get(name)
    for (const index of partitions) {
      if (!known?.has(index)) changed.set(name, (changed.get(name) ?? new Set(known)).add(index))
    }
  }
  return changed.size === 0 ? before : new Map([...before, ...changed])
}
