// Memory for responses that are being read or sent. Consumers, followers and controllers have separate accounts, so
// consumers that do not read never delay replication or the quorum. When memory is short, responses become smaller, and
// a small response never waits. Only a batch that cannot be cut or sent from its file has to wait for memory. Peers that
// do not read are disconnected if such a batch is overdue, or if responses whose size the broker cannot choose, such as
// Metadata, exceed the limit.
import assert from 'node:assert/strict'
import type { Clock } from '../../runtime/clock.ts'
import { type Holder, type Progress, ProgressWatch, SOON_MS, STALLED_MS } from './progress-watch.ts'
import { overdueMs, type Waiter, WaitingLine } from './waiting-line.ts'

/** A response of up to this size is always allowed, even if memory is short. The socket buffer accepts this many bytes
 *  even if the peer does not read, so the memory is soon free again. */
export const SMALL_ANSWER_BYTES = 64 * 1024
/** Responses that cannot be made smaller may exceed the limit by this much in total. */
const ANSWERS_OVER_BYTES = 32 * 1024 * 1024
/** While responses are made smaller, a peer that has read nothing for this long is disconnected. It is the default
 *  request.timeout.ms of clients. */
const UNREAD_MS = 30_000
/** This many bytes of a file span count as one byte. A span takes no memory of this process. It still makes other
 *  responses smaller, so that consumers that stop reading do not fill the system's socket buffers. */
export const SPAN_BYTES_PER_BYTE = 16
const NOT_READ = 'the peer did not read a response while other responses needed its memory'

/** Kind of the peer: clients, following brokers, or peers on the controllers' listener. */
export type PeerKind = 'consumer' | 'follower' | 'controller'

interface Pending extends Waiter {
  readonly granted: () => void
}

export class ResponseAccount {
  readonly limitBytes: number
  usedBytes = 0
  /** What the unsent file spans count for. */
  spanBytes = 0
  /** Other records in the slabs that unread responses keep in use (protocol/memory-pool.ts). */
  pinnedBytes = 0
  readonly #clock: Clock
  readonly #mostBytes: number
  readonly #line = new WaitingLine<Pending>()
  readonly #watch: ProgressWatch
  #isCutting = false

  constructor(clock: Clock, limitBytes: number, senders: () => Iterable<Holder>) {
    this.#clock = clock
    this.limitBytes = limitBytes
    this.#mostBytes = limitBytes + ANSWERS_OVER_BYTES
    this.#watch = new ProgressWatch({
      clock,
      holders: senders,
      isShort: () => this.isShort || this.waiting > 0,
      onLook: (slow, nowMs) => this.#makeRoom(slow, nowMs)
    })
  }

  get waiting(): number {
    return this.#line.all.length
  }

  get abandoned(): number {
    return this.#watch.abandoned
  }

  /** The most that a response should take: half of the free memory, so that memory is left for later responses. */
  get #share(): number {
    return Math.floor((this.limitBytes - this.usedBytes - this.spanBytes) / 2)
  }

  /** True if only small responses are made. */
  get isShort(): boolean {
    return this.#share < SMALL_ANSWER_BYTES
  }

  /** Returns how many bytes a response may have. */
  shareOf(wanted: number, isFirst: boolean): number {
    if (!this.isShort) return Math.min(wanted, this.#share)
    this.#watch.start()
    return isFirst ? Math.min(wanted, SMALL_ANSWER_BYTES) : 0
  }

  /** Whether a response of this size, which cannot be made smaller, may be read now. */
  admits(bytes: number): boolean {
    return bytes <= SMALL_ANSWER_BYTES || (this.waiting === 0 && this.#fits({ bytes }))
  }

  readonly #fits = ({ bytes }: { readonly bytes: number }): boolean =>
    this.usedBytes + bytes <= this.#mostBytes || this.usedBytes <= this.limitBytes

  /** Takes the bytes when they are free, and then calls `granted`. The returned function ends the wait. */
  whenFree(bytes: number, wasFast: boolean, granted: () => void): () => void {
    const pending = { bytes, wasFast, granted, sinceMs: this.#clock.monotonicMs() }
    this.#line.add(pending)
    this.#watch.start()
    this.#serve()
    return () => {
      this.#line.delete(pending)
      this.#serve()
    }
  }

  take(bytes: number): void {
    this.usedBytes += bytes
    assert(this.usedBytes >= 0)
    if (bytes < 0 && this.waiting > 0) this.#serve()
    if (bytes < 0 || this.usedBytes <= this.#mostBytes) return
    this.#watch.start()
    if (this.usedBytes > 2 * this.#mostBytes) this.#cutSoon()
  }

  #serve(): void {
    this.#line.serve(this.#fits, ({ bytes, granted }) => {
      this.usedBytes += bytes
      granted()
    })
  }

  /** Far above the limit, there is no time to watch who reads. */
  #cutSoon(): void {
    if (this.#isCutting) return
    this.#isCutting = true
    this.#clock.endOfTurn(() => {
      this.#isCutting = false
      this.#closeDownTo(1.5 * this.#mostBytes, this.#watch.ranked())
    })
  }

  /** The largest response does not count, because a single response of any size must be possible. */
  #closeDownTo(bytes: number, holders: readonly Progress[]): void {
    if (this.usedBytes <= bytes) return
    const largest = this.#watch.ranked().reduce((most, each) => Math.max(most, each.holder.heldBytes()), 0)
    const large = holders.filter(each => each.holder.heldBytes() >= SMALL_ANSWER_BYTES)
    this.#watch.close(large, NOT_READ, () => this.usedBytes - largest > bytes)
  }

  #makeRoom(slow: readonly Progress[], nowMs: number): void {
    const unread = slow.filter(each => each.stillMs >= UNREAD_MS)
    this.#watch.close(unread, NOT_READ, () => this.isShort)
    const still = slow.filter(each => each.stillMs > 0)
    this.#closeDownTo(this.#mostBytes, still)
    const { next, all } = this.#line
    if (next === undefined || all[0] === undefined) return
    const stillMs = Math.min(overdueMs(next), SOON_MS)
    const waitedMs = nowMs - all[0].sinceMs
    if (waitedMs < stillMs) return
    // Peers that do read are spared as long as possible. Closing a peer that holds little would not help.
    const closable = slow.filter(
      each => each.holder.heldBytes() >= SMALL_ANSWER_BYTES && (each.stillMs >= stillMs || waitedMs >= STALLED_MS)
    )
    this.#watch.close(closable, NOT_READ, () => this.waiting > 0)
  }
}

/** The memory for one response. It is reserved before the records are read, and returned when the response has been
 *  sent. */
export interface ResponseMemory {
  /** True if a batch was not read because `exceed` has refused it. */
  readonly isLacking: boolean
  /** True after `waitIfLacking`, until the memory is there. */
  readonly isWaiting: boolean
  /** Returns how many of the wanted bytes may be read, and reserves that much until `settle` is called. The result is
   *  never 0 if `isFirst` is true. */
  ask(wanted: number, isFirst: boolean): number
  /** Whether a batch of this size leaves enough memory for other responses. */
  isPlenty(bytes: number): boolean
  /** Raises a reservation of `asked` bytes to the size of a larger batch. Returns false if the memory is not free. */
  exceed(asked: number, bytes: number): boolean
  /** Called when the request begins to wait. If it lacks memory, it is woken when `exceed` will succeed. */
  waitIfLacking(request: { wake(): void }): void
  /** Corrects the reservation to the bytes that were read. */
  settle(asked: number, read: number): void
  /** Returns the reservation of all records that were read. */
  clear(): void
}

/** Used for requests without a connection. Nothing is limited. */
export const WITHOUT_ACCOUNT: ResponseMemory = {
  isLacking: false,
  isWaiting: false,
  ask: wanted => wanted,
  isPlenty: () => true,
  exceed: () => true,
  waitIfLacking() {},
  settle() {},
  clear() {}
}

/** The reservation of one response. */
export class ResponseReservation implements ResponseMemory {
  readonly answers: ResponseAccount
  bytes = 0
  isWaiting = false
  readonly #wasFast: boolean
  #lackingBytes = 0
  /** Memory that was granted after a wait, for the next call of `exceed`. */
  #grantedBytes = 0
  #endWait: (() => void) | null = null

  constructor(answers: ResponseAccount, wasFast = false) {
    this.answers = answers
    this.#wasFast = wasFast
  }

  get isLacking(): boolean {
    return this.#lackingBytes > 0
  }

  ask(wanted: number, isFirst: boolean): number {
    const asked = this.answers.shareOf(wanted, isFirst)
    this.#add(asked)
    return asked
  }

  isPlenty(bytes: number): boolean {
    return this.answers.shareOf(bytes, true) >= bytes
  }

  exceed(asked: number, bytes: number): boolean {
    if (this.#grantedBytes < bytes && !this.answers.admits(bytes)) {
      this.#lackingBytes = bytes
      return false
    }
    this.#add(bytes - asked)
    this.stopWaiting()
    return true
  }

  waitIfLacking(request: { wake(): void }): void {
    const bytes = this.#lackingBytes
    this.#lackingBytes = 0
    if (bytes > 0 && this.isWaiting) return
    if (bytes > 0 && this.#grantedBytes >= bytes) {
      request.wake()
      return
    }
    this.stopWaiting()
    if (bytes === 0) return
    this.isWaiting = true
    this.#endWait = this.answers.whenFree(bytes, this.#wasFast, () => {
      this.isWaiting = false
      this.#grantedBytes = bytes
      request.wake()
    })
  }

  /** Ends a wait for memory, and returns memory that was granted and not used. */
  stopWaiting(): void {
    this.#lackingBytes = 0
    const endWait = this.#endWait
    const granted = this.#grantedBytes
    if (endWait === null) return
    this.#endWait = null
    this.#grantedBytes = 0
    this.isWaiting = false
    endWait()
    this.answers.take(-granted)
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
