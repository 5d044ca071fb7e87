// Memory for responses that are being read or sent. Consumers, followers and controllers have separate shares, so
// consumers that do not read their responses only delay other consumers, and never replication or the quorum. A
// response is never refused, only made smaller or delayed.
import assert from 'node:assert/strict'
import type { Clock } from '../runtime/clock.ts'
import { type Holder, Share, StallWatch } from './share.ts'

/** A response of up to this size is always allowed, even if memory is short. The socket buffer accepts this many bytes
 *  even if the peer does not read, so the memory is soon free again. */
const SMALL_ANSWER_BYTES = 64 * 1024
/** Responses may exceed their memory limit by this much in total. Beyond that, the next large response has to wait. */
const ANSWERS_OVER_BYTES = 32 * 1024 * 1024
/** While any response waits for memory, all unsent responses are checked at this interval. A connection is closed if
 *  its peer has read nothing since the previous check. */
const SENDING_STALL_MS = 30_000
/** This many bytes of a file span count as one byte. A span takes no memory of this process. It still counts, so that
 *  consumers that stop reading cannot fill the system's socket buffers without limit. */
export const SPAN_BYTES_PER_BYTE = 16
const NOT_READ = 'the peer did not read a response while other responses waited for its memory'

const NEVER = (): void => {}

/** Kind of the peer: clients, following brokers, or peers on the controllers' listener. */
export type PeerKind = 'consumer' | 'follower' | 'controller'

export class ResponseAccount {
  readonly limitBytes: number
  readonly #sending: StallWatch
  readonly #share: Share

  constructor(clock: Clock, limitBytes: number) {
    this.limitBytes = limitBytes
    this.#sending = new StallWatch(clock, SENDING_STALL_MS, NOT_READ, () => this.#share.waiting.size > 0)
    this.#share = new Share(this.#sending, () => this.#fit())
  }

  get usedBytes(): number {
    return this.#share.usedBytes
  }

  get waiting(): number {
    return this.#share.waiting.size
  }

  get abandoned(): number {
    return this.#sending.abandoned
  }

  /** Returns true if another large response may begin at once. */
  get hasRoom(): boolean {
    return this.#share.waiting.size === 0 && this.#fit()
  }

  /** Calls `begin` when there is memory for another large response. Callers are served in FIFO order. The returned
   *  function cancels the wait. */
  whenFit(begin: () => void): () => void {
    const { waiting } = this.#share
    const waiter = this.#share.take(0, begin)
    if (waiter === true) begin()
    else return () => waiting.delete(waiter)
    return NEVER
  }

  #fit(): boolean {
    return this.#share.usedBytes < this.limitBytes + ANSWERS_OVER_BYTES
  }

  /** Returns how many bytes a response may have: at most half of the free memory, so that memory is left for later
   *  responses. */
  shareOf(wanted: number, isFirst: boolean): number {
    const share = Math.floor((this.limitBytes - this.#share.usedBytes) / 2)
    if (share >= SMALL_ANSWER_BYTES) return Math.min(wanted, share)
    return isFirst ? Math.min(wanted, SMALL_ANSWER_BYTES) : 0
  }

  take(bytes: number): void {
    this.#share.usedBytes += bytes
    assert(this.#share.usedBytes >= 0)
    if (bytes < 0) this.#share.grant()
  }

  /** Starts checking a connection for stalls. Called when the connection has response bytes that its peer has not
   *  read. */
  heldBy(holder: Holder): void {
    this.#sending.add(holder)
  }

  letGo(holder: Holder): void {
    this.#sending.delete(holder)
  }
}

/** The memory for one response. It is reserved before the records are read, and returned when the response has been
 *  sent. */
export interface ResponseMemory {
  /** Returns how many of the wanted bytes may be read, and reserves that much until `settle` is called. The result is
   *  never 0 if `isFirst` is true. */
  ask(wanted: number, isFirst: boolean): number
  /** Corrects the reservation to the bytes that were read. */
  settle(asked: number, read: number): void
  /** Returns the whole reservation. */
  clear(): void
}

/** Used for requests without a connection. Nothing is limited. */
export const WITHOUT_ACCOUNT: ResponseMemory = { ask: wanted => wanted, settle() {}, clear() {} }

/** The reservation of one response. */
export class ResponseReservation implements ResponseMemory {
  readonly answers: ResponseAccount
  bytes = 0

  constructor(answers: ResponseAccount) {
    this.answers = answers
  }

  ask(wanted: number, isFirst: boolean): number {
    const asked = this.answers.shareOf(wanted, isFirst)
    this.#add(asked)
    return asked
  }

  settle(asked: number, read: number): void {
    this.#add(read - asked)
  }

  clear(): void {
    this.#add(-this.bytes)
  }

  #add(bytes: number): void {
    if (bytes === 0) return
    this.bytes += bytes
    this.answers.take(bytes)
  }
}
