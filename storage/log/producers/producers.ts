// The state of idempotent producers in one log (KIP-98). The state contains the last five batches of each producer. So
// if a producer sends a batch again, the response has the original offsets. A batch with a gap in the sequence numbers
// is refused. `check` only checks a batch; `update` adds the batch once the offsets are assigned. The rules are those
// of Kafka's ProducerAppendInfo.java and ProducerStateEntry.java. Kafka's snapshot files contain only the last batch of
// each producer. The four earlier batches come from a second file (producer-snapshots.ts) or from the log (storage/log/older-search.ts).
// If memory is short, states are packed until their producers write again (producer-memory.ts).
import { EPOCH_PER_TRANSACTION, type Marker, readMarker } from '../../../protocol/cluster/marker.ts'
import {
  encodeEntries,
  entriesIn,
  entryBytesOf,
  type ProducerEntry,
  snapshotOfEntries
} from '../../../protocol/cluster/producer-snapshot.ts'
import { REMEMBERED_BATCHES } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import {
  baseOffset,
  baseSequence,
  isControl,
  isTransactional,
  lastOffsetDelta,
  lastSequence,
  maxTimestamp,
  NO_SEQUENCE,
  producerEpoch,
  producerId,
  sequenceAfter
} from '../../../protocol/records/batch.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { AbortedTransaction } from '../segments/aborted-index.ts'
import { PackedProducers } from './packed-producers.ts'
import type { LogProducers, ProducerMemory } from './producer-memory.ts'

interface Ended {
  readonly firstOffset: Offset
  readonly markerOffset: Offset
}

/** The transactions of one log that limit its last stable offset: those without a marker, and those whose marker is not
 *  below the high watermark yet (ProducerStateManager.java). */
export class OpenTransactions {
  /** The first offset of each transaction without a marker, in ascending order. */
  readonly #open = new Set<Offset>()
  /** Transactions that have a marker, sorted by both first offset and marker offset. A transaction nested inside
   *  another one is omitted, because the outer one already limits the last stable offset. */
  readonly #ended: Ended[] = []

  /** The first offset of the earliest transaction without a marker. */
  get firstUndecidedOffset(): Offset | undefined {
    return this.#open.size === 0 ? undefined : this.#open.values().next().value
  }

  /** Transactions must be added in the order of their first offsets. */
  begin(firstOffset: Offset): void {
    this.#open.add(firstOffset)
  }

  end(firstOffset: Offset, markerOffset: Offset): void {
    this.#open.delete(firstOffset)
    while ((this.#ended.at(-1)?.firstOffset ?? -1) > firstOffset) this.#ended.pop()
    this.#ended.push({ firstOffset, markerOffset })
  }

  /** Returns the last stable offset, and forgets the transactions that have ended below the high watermark. */
  stableOffset(highWatermark: Offset): Offset {
    const ended = this.#ended
    let count = 0
    while (count < ended.length && ended[count]!.markerOffset < highWatermark) count++
    if (count > 0) ended.splice(0, count)
    return Math.min(highWatermark, this.firstUndecidedOffset ?? highWatermark, ended[0]?.firstOffset ?? highWatermark)
  }
}

/** Determines which checks a batch needs. client: all. coordinator: only the epoch, since these batches have no
 *  sequence numbers. replication and quorum: none, since the leader has already checked the batches. */
export type AppendOrigin = 'client' | 'coordinator' | 'quorum' | 'replication'

export interface ProducerBatch {
  readonly lastSequence: number
  readonly lastOffset: Offset
  readonly offsetDelta: number
  readonly timestamp: TimestampMs
}

export interface ProducerState {
  readonly producerId: number
  producerEpoch: number
  /** The producer's most recent batches: at most five, oldest first, all of its current epoch. */
  readonly batches: ProducerBatch[]
  /** True if the state was loaded from a snapshot. The log may then contain older batches that are missing in
   *  `batches`. */
  mayLackBatches: boolean
  coordinatorEpoch: number
  lastTimestamp: TimestampMs
  /** First offset of the open transaction, -1 if there is none. */
  currentTxnFirstOffset: Offset
}

export type ProducerVerdict =
  | { readonly kind: 'ok' }
  | {
      readonly kind: 'duplicate'
      readonly baseOffset: Offset
      readonly lastOffset: Offset
      readonly timestamp: TimestampMs
    }
  | { readonly kind: 'refused'; readonly errorCode: number; readonly errorMessage: string }

const NO_EPOCH = -1
const OK: ProducerVerdict = { kind: 'ok' }

export interface ProducerOptions {
  /** producer.id.expiration.ms */
  readonly producerIdExpirationMs: number
  /** Without it, the states have no limit. */
  readonly producerMemory?: ProducerMemory | undefined
}

export class ProducerStates implements LogProducers {
  readonly #states = new Map<number, ProducerState>()
  /** Null until the first transaction, because most logs never have one. */
  #transactions: OpenTransactions | null = null
  /** Null until the first state is packed. */
  #packed: PackedProducers | null = null
  readonly #expirationMs: number
  #memory: ProducerMemory | undefined
  /** What `#memory` has counted for this log. */
  #countedStates = 0
  #countedPackedBytes = 0

  constructor(o: ProducerOptions) {
    this.#expirationMs = o.producerIdExpirationMs
    this.#memory = o.producerMemory
  }

  get size(): number {
    return this.#states.size + (this.#packed?.size ?? 0)
  }

  /** A packed state stays packed, and the result is a copy. */
  get(id: number): ProducerState | undefined {
    const state = this.#states.get(id)
    const entry = state === undefined ? this.#packed?.get(id) : undefined
    return entry === undefined ? state : stateFrom(entry)
  }

  /** All producers, for DescribeProducers. */
  *all(): Iterable<ProducerState> {
    yield* this.#states.values()
    for (const block of this.#packed?.encoded ?? []) for (const entry of entriesIn(block)) yield stateFrom(entry)
  }

  /** The states that are not packed. They include all with an open transaction, and all with more than one batch. */
  unpacked(): Iterable<ProducerState> {
    return this.#states.values()
  }

  /** The first offset of the earliest open transaction. */
  get firstUndecidedOffset(): Offset | undefined {
    return this.#transactions?.firstUndecidedOffset
  }

  /** The last stable offset: the first offset of the earliest transaction that has no marker below the high watermark,
   *  or the high watermark itself if there is no such transaction. */
  stableOffset(highWatermark: Offset): Offset {
    return this.#transactions === null ? highWatermark : this.#transactions.stableOffset(highWatermark)
  }

  /** Whether the batch may be appended, or was appended before. */
  check(buffer: Buffer, at: number, origin: AppendOrigin, ignoresSequence = false): ProducerVerdict {
    const id = producerId(buffer, at)
    if (id < 0 || origin === 'replication' || origin === 'quorum') return OK
    const state = this.#used(id)
    if (state === undefined) {
      const reason = origin === 'client' ? this.#memory?.refusalOfNew(this) : null
      return reason ? refused(ErrorCode.POLICY_VIOLATION, reason) : OK
    }
    const epoch = producerEpoch(buffer, at)
    if (origin === 'client' && epoch === state.producerEpoch && !ignoresSequence) {
      const duplicate = findDuplicate(state, baseSequence(buffer, at), lastSequence(buffer, at))
      if (duplicate !== undefined) return duplicate
    }
    if (epoch < state.producerEpoch) {
      return refused(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        `producer ${id} sent the old epoch ${epoch}; its current epoch is ${state.producerEpoch}`
      )
    }
    if (origin !== 'client') return OK
    const verdict = ignoresSequence ? OK : checkSequence(state, epoch, buffer, at)
    if (verdict !== OK || state.currentTxnFirstOffset < 0 || isTransactional(buffer, at)) return verdict
    return refused(ErrorCode.INVALID_TXN_STATE, `producer ${id} sent a batch outside of its open transaction`)
  }

  /** Returns the error code with which the leader refuses a marker, or NONE. */
  checkMarker(marker: Marker): number {
    if (marker.producerId < 0 || marker.producerEpoch < 0) return ErrorCode.INVALID_REQUEST
    const state = this.get(marker.producerId)
    if (state === undefined) return ErrorCode.NONE
    // With transaction version 2, each marker bumps the producer epoch. So a marker with the same epoch as the open
    // transaction is a late retry for the previous transaction, and must not end the open transaction (KIP-1228).
    const needsHigherEpoch = marker.transactionVersion >= EPOCH_PER_TRANSACTION && state.currentTxnFirstOffset >= 0
    if (marker.producerEpoch < state.producerEpoch + (needsHigherEpoch ? 1 : 0)) return ErrorCode.INVALID_PRODUCER_EPOCH
    return marker.coordinatorEpoch < state.coordinatorEpoch ? ErrorCode.TRANSACTION_COORDINATOR_FENCED : ErrorCode.NONE
  }

  /** Adds a batch to its producer's state. The batch must already have its offsets. Ignores batches without a producer
   *  id. If the batch aborts a transaction, returns the entry for the index of aborted transactions. */
  update(buffer: Buffer, at: number): AbortedTransaction | null {
    const id = producerId(buffer, at)
    if (id < 0) return null
    if (isControl(buffer, at)) return this.#updateByMarker(id, buffer, at)
    const state = this.#stateOf(id)
    enterEpoch(state, producerEpoch(buffer, at))
    if (state.batches.length === REMEMBERED_BATCHES) state.batches.shift()
    const batch = batchAt(buffer, at)
    state.batches.push(batch)
    state.lastTimestamp = batch.timestamp
    if (isTransactional(buffer, at) && state.currentTxnFirstOffset < 0) this.#begin(state, baseOffset(buffer, at))
    return null
  }

  #begin(state: ProducerState, firstOffset: Offset): void {
    state.currentTxnFirstOffset = firstOffset
    this.#transactions ??= new OpenTransactions()
    this.#transactions.begin(firstOffset)
  }

  /** A marker ends the transaction of its producer. */
  #updateByMarker(id: number, buffer: Buffer, at: number): AbortedTransaction | null {
    const marker = readMarker(buffer, at)
    if (marker === null) return null
    const state = this.#stateOf(id)
    const firstOffset = state.currentTxnFirstOffset
    enterEpoch(state, producerEpoch(buffer, at))
    state.coordinatorEpoch = marker.coordinatorEpoch
    state.lastTimestamp = marker.timestamp
    state.currentTxnFirstOffset = -1
    if (firstOffset < 0) return null
    const lastOffset = baseOffset(buffer, at)
    this.#transactions?.end(firstOffset, lastOffset)
    if (marker.commits) return null
    return { producerId: id, firstOffset, lastOffset, lastStableOffset: this.firstUndecidedOffset ?? lastOffset + 1 }
  }

  #stateOf(id: number): ProducerState {
    return (
      this.#used(id) ??
      this.#add({
        producerId: id,
        producerEpoch: NO_EPOCH,
        batches: [],
        mayLackBatches: false,
        coordinatorEpoch: -1,
        lastTimestamp: -1,
        currentTxnFirstOffset: -1
      })
    )
  }

  /** Returns the state of a producer that is writing, and unpacks it if necessary. */
  #used(id: number): ProducerState | undefined {
    const state = this.#states.get(id)
    const entry = state === undefined ? this.#packed?.take(id) : undefined
    return entry === undefined ? state : this.#add(stateFrom(entry))
  }

  #add(state: ProducerState): ProducerState {
    this.#memory?.makeRoom(this, this.#states.size)
    this.#states.set(state.producerId, state)
    this.#count()
    return state
  }

  #count(): void {
    const packedBytes = this.#packed?.bytes ?? 0
    this.#memory?.changed(this.#states.size - this.#countedStates, packedBytes - this.#countedPackedBytes)
    this.#countedStates = this.#states.size
    this.#countedPackedBytes = packedBytes
  }

  get oldestPackedMs(): number {
    return this.#packed?.oldestMs ?? Number.POSITIVE_INFINITY
  }

  packOlderHalf(nowMs: number): void {
    const idle = [...this.#states.values()].filter(each => each.currentTxnFirstOffset < 0).map(entryOf)
    const older = idle.sort((a, b) => a.lastOffset - b.lastOffset).slice(0, Math.ceil(idle.length / 2))
    for (const { producerId } of older) this.#states.delete(producerId)
    this.#packed ??= new PackedProducers()
    this.#packed.add(older, nowMs)
    this.#count()
  }

  forgetOldest(): void {
    this.#packed?.removeOldestBlock()
    this.#count()
  }

  /** Removes producers that were inactive for producer.id.expiration.ms, unless they have an open transaction. */
  expire(nowMs: TimestampMs, expirationMs = this.#expirationMs): void {
    for (const state of this.#states.values()) {
      if (state.currentTxnFirstOffset >= 0 || nowMs - state.lastTimestamp < expirationMs) continue
      this.#states.delete(state.producerId)
    }
    this.expirePacked(nowMs, expirationMs)
  }

  expirePacked(nowMs: TimestampMs, expirationMs: number): void {
    this.#packed?.removeWhere(({ timestamp }) => nowMs - timestamp >= expirationMs)
    this.#count()
  }

  clear(): void {
    this.#states.clear()
    this.#packed = null
    this.#transactions = null
    this.#count()
  }

  /** Called when the log is closed. The states stay readable, but do not count towards the limits. */
  release(): void {
    this.#memory?.changed(-this.#countedStates, -this.#countedPackedBytes)
    this.#memory?.remove(this)
    this.#memory = undefined
  }

  /** The content of a `.snapshot` file, which holds only the last batch of each producer, as in Kafka. The packed states
   *  come first, so that they are the first to be packed again when the file is read. */
  takeSnapshot(): Buffer {
    return snapshotOfEntries([...(this.#packed?.encoded ?? []), encodeEntries(Array.from(this.unpacked(), entryOf))])
  }

  /** Replaces the whole state by a snapshot. Throws ERR_MALFORMED and changes nothing if the snapshot is invalid. A
   *  snapshot with batches at or beyond `offset` counts as invalid, because it must belong to another log. The entries
   *  are decoded one at a time, because all of them may not fit on the heap. */
  readSnapshot(bytes: Buffer, offset: Offset): void {
    const entries = entryBytesOf(bytes)
    for (const entry of entriesIn(entries)) {
      if (entry.lastOffset >= offset) throw notOfThisLog(entry.lastOffset, offset)
    }
    this.clear()
    const open: ProducerState[] = []
    for (const entry of entriesIn(entries)) {
      const state = this.#add(stateFrom(entry))
      if (state.currentTxnFirstOffset >= 0) open.push(state)
    }
    open.sort((a, b) => a.currentTxnFirstOffset - b.currentTxnFirstOffset)
    for (const state of open) this.#begin(state, state.currentTxnFirstOffset)
  }

  /** Called for a refused batch. Returns the producer's state if it may lack some of the last five batches; the refused
   *  batch could then still be a duplicate. Returns null if the state is complete. */
  lackingOf(buffer: Buffer, at: number): ProducerState | null {
    const state = this.#states.get(producerId(buffer, at))
    if (state === undefined || state.producerEpoch !== producerEpoch(buffer, at)) return null
    return lacksBatches(state) ? state : null
  }
}

function entryOf(state: ProducerState): ProducerEntry {
  const last = state.batches.at(-1)
  return {
    producerId: state.producerId,
    epoch: state.producerEpoch,
    lastSequence: last?.lastSequence ?? NO_SEQUENCE,
    lastOffset: last?.lastOffset ?? -1,
    offsetDelta: last?.offsetDelta ?? 0,
    timestamp: state.lastTimestamp,
    coordinatorEpoch: state.coordinatorEpoch,
    currentTxnFirstOffset: state.currentTxnFirstOffset
  }
}

function stateFrom(entry: ProducerEntry): ProducerState {
  const { lastSequence, lastOffset, offsetDelta, timestamp } = entry
  return {
    producerId: entry.producerId,
    producerEpoch: entry.epoch,
    batches: lastOffset >= 0 ? [{ lastSequence, lastOffset, offsetDelta, timestamp }] : [],
    mayLackBatches: true,
    coordinatorEpoch: entry.coordinatorEpoch,
    lastTimestamp: timestamp,
    currentTxnFirstOffset: Math.max(-1, entry.currentTxnFirstOffset)
  }
}

export function batchAt(buffer: Buffer, at: number): ProducerBatch {
  const offsetDelta = lastOffsetDelta(buffer, at)
  const lastOffset = baseOffset(buffer, at) + offsetDelta
  return { lastSequence: lastSequence(buffer, at), lastOffset, offsetDelta, timestamp: maxTimestamp(buffer, at) }
}

/** Whether `batches` may lack a batch that the producer sent before the oldest known one. If the oldest known batch
 *  begins with sequence number 0, it is the first batch of its producer epoch, and none is missing. */
export function lacksBatches({ mayLackBatches, batches }: ProducerState): boolean {
  const [oldest] = batches
  if (!mayLackBatches || oldest === undefined || batches.length >= REMEMBERED_BATCHES) return false
  return oldest.lastSequence >= 0 && oldest.lastSequence !== sequenceAfter(0, oldest.offsetDelta)
}

/** Inserts `batch` before the producer's oldest known batch. Returns false and inserts nothing if `batch` is not the
 *  direct predecessor of that batch, or if the producer's state is already complete. */
export function prependBatch(state: ProducerState, batch: ProducerBatch): boolean {
  const [oldest] = state.batches
  if (oldest === undefined || !lacksBatches(state)) return false
  const isBefore = batch.lastOffset < oldest.lastOffset - oldest.offsetDelta
  if (!isBefore || sequenceAfter(batch.lastSequence, oldest.offsetDelta + 1) !== oldest.lastSequence) return false
  state.batches.unshift(batch)
  return true
}

function notOfThisLog(lastOffset: Offset, offset: Offset): MoldauError {
  return new MoldauError(
    'ERR_MALFORMED',
    `a producer snapshot should cover only offsets below ${offset}, but contains offset ${lastOffset}`
  )
}

function refused(errorCode: number, errorMessage: string): ProducerVerdict {
  return { kind: 'refused', errorCode, errorMessage }
}

function enterEpoch(state: ProducerState, epoch: number): void {
  if (state.producerEpoch === epoch) return
  state.producerEpoch = epoch
  state.batches.length = 0
}

export function hasSequences(batch: ProducerBatch, first: number, last: number): boolean {
  return batch.lastSequence === last && sequenceAfter(first, batch.offsetDelta) === last
}

/** Finds the newest batch with exactly these first and last sequence numbers. */
function findDuplicate(state: ProducerState, first: number, last: number): ProducerVerdict | undefined {
  const batch = state.batches.findLast(known => hasSequences(known, first, last))
  if (batch === undefined) return undefined
  const { lastOffset, offsetDelta, timestamp } = batch
  return { kind: 'duplicate', baseOffset: lastOffset - offsetDelta, lastOffset, timestamp }
}

function checkSequence(state: ProducerState, epoch: number, buffer: Buffer, at: number): ProducerVerdict {
  const first = baseSequence(buffer, at)
  const id = state.producerId
  if (epoch !== state.producerEpoch) {
    // A new epoch must begin with sequence 0. An unknown producer is exempt, because retention may have deleted that
    // producer's earlier batches.
    if (first === 0 || state.producerEpoch === NO_EPOCH) return OK
    const errorMessage = `producer ${id} begins its epoch ${epoch} with sequence ${first}, not 0`
    return refused(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, errorMessage)
  }
  const last = state.batches[state.batches.length - 1]?.lastSequence ?? NO_SEQUENCE
  if (first === sequenceAfter(last, 1)) return OK
  return refused(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, `producer ${id} sent sequence ${first} after ${last}`)
}
