// Memory for large requests. The whole size of a request is reserved before most of it is read, so a request that has
// memory can always be completed. Slow senders may fill the main pool and then wait for each other. Beside that pool
// there are reserves, only for requests whose first bytes have arrived fast. A sender that turns slow in a reserve is
// disconnected if others wait for that reserve. In the main pool, a slow sender is disconnected only if it has stalled,
// or if a fast request is too large for the reserves.
import assert from 'node:assert/strict'
import type { Clock } from '../../runtime/clock.ts'
import { type Holder, type Progress, ProgressWatch, STALLED_MS } from './progress-watch.ts'
import { overdueMs, type Waiter, WaitingLine } from './waiting-line.ts'

/** Each kind has its own reserve. Produce and Fetch requests ('records') return their memory when they are asked to.
 *  Other requests, such as JoinGroup, may keep it for minutes. */
export type RequestKind = 'records' | 'other' | 'controller'

const LEAST_RESERVE_BYTES = 4 * 1024 * 1024
/** While fast requests are overdue, a peer in the main pool counts as stalled after this time. */
const STALLED_UNDER_PRESSURE_MS = 3000
/** The default request.timeout.ms of clients. A request that takes longer has probably been given up. */
const HOPELESS_MS = 30_000
const STALLED = 'a large request stopped arriving while other requests waited for its memory'
const UNREAD = 'the peer did not read its responses while other requests waited for the memory of its requests'
const SLOW = 'a large request arrived slowly while faster requests waited for its memory'

/** A connection, as the holder of memory for large requests. */
export interface Receiver extends Holder {
  /** The reservation of the request that is arriving. */
  front(): RequestReservation | null
  /** Returns the memory of complete requests that only wait for something. */
  releaseWaiting(): void
}

/** A request that has begun to arrive. */
export interface Arrival {
  readonly bytes: number
  readonly kind: RequestKind
  /** Whether the first bytes have arrived fast. */
  readonly isFast: boolean
  readonly wasFast: boolean
  /** Called when the request has got its memory after a wait. */
  readonly granted: () => void
}

class Pool {
  readonly limitBytes: number
  /** Only a request that would take more than half of this share may go beyond it. */
  readonly #shareBytes: number
  readonly line = new WaitingLine<Pending>()
  usedBytes = 0

  constructor(shareBytes: number, largestBytes = 0) {
    this.#shareBytes = shareBytes
    this.limitBytes = Math.max(shareBytes, largestBytes)
  }

  readonly fits = ({ bytes }: { readonly bytes: number }): boolean => bytes <= this.freeBytesFor(bytes)

  freeBytesFor(bytes: number): number {
    return (2 * bytes > this.#shareBytes ? this.limitBytes : this.#shareBytes) - this.usedBytes
  }

  isFreeFor(arrival: Arrival): boolean {
    return this.line.all.length === 0 && this.fits(arrival)
  }
}

/** A request that waits for the main pool, and for a reserve if it may use one. */
interface Pending extends Arrival, Waiter {
  readonly reservation: RequestReservation
  readonly reserve: Pool | null
}

/** The memory for one large request, from before most of it is read until it is answered. */
export class RequestReservation {
  readonly bytes: number
  /** Null while the request waits, and after the memory was returned. */
  pool: Pool | null = null
  pending: Pending | null = null

  constructor(bytes: number) {
    this.bytes = bytes
  }

  get isWaiting(): boolean {
    return this.pending !== null
  }
}

export interface RequestAccountOptions {
  readonly clock: Clock
  /** Exceeded if the largest request and the reserves need more. */
  readonly limitBytes: number
  readonly maxFrameBytes: number
  readonly receivers: () => Iterable<Receiver>
}

export class RequestAccount {
  readonly limitBytes: number
  usedBytes = 0
  readonly #o: RequestAccountOptions
  readonly #main: Pool
  readonly #reserves: Readonly<Record<RequestKind, Pool>>
  readonly #watch: ProgressWatch<Receiver>
  /** The request for which connections are being closed. It gets their memory, whoever's turn it is. */
  #preferred: Pending | null = null

  constructor(o: RequestAccountOptions) {
    this.#o = o
    this.#reserves = {
      records: new Pool(Math.max(o.limitBytes / 8, LEAST_RESERVE_BYTES)),
      other: new Pool(LEAST_RESERVE_BYTES),
      controller: new Pool(LEAST_RESERVE_BYTES)
    }
    const reserveBytes = Object.values(this.#reserves).reduce((sum, each) => sum + each.limitBytes, 0)
    this.#main = new Pool(Math.max(o.limitBytes - reserveBytes, LEAST_RESERVE_BYTES), o.maxFrameBytes)
    this.limitBytes = this.#main.limitBytes + reserveBytes
    this.#watch = new ProgressWatch({
      clock: o.clock,
      holders: o.receivers,
      isShort: () => this.waiting > 0,
      onLook: (slow, nowMs) => this.#makeRoom(slow, nowMs)
    })
  }

  get waiting(): number {
    return this.#main.line.all.length
  }

  get abandoned(): number {
    return this.#watch.abandoned
  }

  /** Reserves memory for a request that has begun to arrive. The reservation may have to wait. */
  reserve(arrival: Arrival): RequestReservation {
    const reservation = new RequestReservation(arrival.bytes)
    if (this.#main.isFreeFor(arrival)) return this.#put(reservation, this.#main)
    const ofKind = this.#reserves[arrival.kind]
    const reserve = arrival.isFast && arrival.bytes <= ofKind.limitBytes ? ofKind : null
    if (reserve?.isFreeFor(arrival)) return this.#put(reservation, reserve)
    const pending = { ...arrival, reservation, reserve, sinceMs: this.#o.clock.monotonicMs() }
    reservation.pending = pending
    this.#main.line.add(pending)
    reserve?.line.add(pending)
    this.#watch.start()
    this.#serve()
    return reservation
  }

  /** Counts a request that has arrived completely, even beyond the limit. */
  charge(bytes: number): RequestReservation {
    return this.#put(new RequestReservation(bytes), this.#main)
  }

  /** Returns the memory, or ends the wait for it. Further calls do nothing. */
  giveBack(reservation: RequestReservation): void {
    const { pool, pending, bytes } = reservation
    if (pending !== null) this.#endWait(pending)
    if (pool !== null) {
      reservation.pool = null
      pool.usedBytes -= bytes
      this.usedBytes -= bytes
      assert(pool.usedBytes >= 0)
    }
    if (this.waiting > 0) this.#serve()
  }

  /** Closes a connection whose large requests wait until the peer reads earlier responses. */
  abandon(receiver: Receiver): void {
    this.#watch.abandoned++
    receiver.abandon(UNREAD)
  }

  #put(reservation: RequestReservation, pool: Pool): RequestReservation {
    reservation.pool = pool
    pool.usedBytes += reservation.bytes
    this.usedBytes += reservation.bytes
    return reservation
  }

  #endWait(pending: Pending): void {
    pending.reservation.pending = null
    this.#main.line.delete(pending)
    pending.reserve?.line.delete(pending)
  }

  #grant(pending: Pending, pool: Pool): void {
    this.#endWait(pending)
    this.#put(pending.reservation, pool)
    pending.granted()
  }

  #serve(): void {
    if (this.#preferred !== null) return
    for (const pool of [this.#main, ...Object.values(this.#reserves)]) {
      pool.line.serve(pool.fits, pending => this.#grant(pending, pool))
    }
  }

  #makeRoom(slow: readonly Progress<Receiver>[], nowMs: number): void {
    for (const each of this.#o.receivers()) each.releaseWaiting()
    const isOverdue = (each: Pending): boolean => each.isFast && nowMs - each.sinceMs >= overdueMs(each)
    const slowIn = (pool: Pool) => slow.filter(each => each.holder.front()?.pool === pool)
    for (const reserve of Object.values(this.#reserves)) {
      // If slow senders hold only a small part, the reserve is just busy, and one of them may have paused for a moment.
      if (2 * bytesOf(slowIn(reserve)) < reserve.usedBytes) continue
      this.#watch.close(slowIn(reserve), SLOW, () => reserve.line.all.some(isOverdue))
    }
    const overdue = this.#main.line.all.filter(isOverdue)
    const [smallest] = overdue.filter(each => each.reserve === null).sort((one, other) => one.bytes - other.bytes)
    if (smallest !== undefined) this.#makeRoomFor(smallest, slowIn(this.#main), nowMs)
    const stalledMs = overdue.length > 0 ? STALLED_UNDER_PRESSURE_MS : STALLED_MS
    const stalled = slowIn(this.#main).filter(each => each.stillMs >= stalledMs)
    this.#watch.close(stalled, STALLED, () => this.waiting > 0)
  }

  /** Makes room for a fast request that no reserve can take. A request that is at least as large keeps its memory if it
   *  can still finish in time, or two very large requests could disconnect each other for ever. */
  #makeRoomFor(pending: Pending, slow: readonly Progress<Receiver>[], nowMs: number): void {
    const closable = slow.filter(({ holder, bytes, sinceMs }) => {
      const isHopeless = holder.leftBytes() * (nowMs - sinceMs) > bytes * HOPELESS_MS
      return holder.heldBytes() < pending.bytes || (isHopeless && nowMs - sinceMs >= overdueMs(pending))
    })
    const main = this.#main
    if (pending.bytes > main.freeBytesFor(pending.bytes) + bytesOf(closable)) return
    this.#preferred = pending
    this.#watch.close(closable, SLOW, () => !main.fits(pending))
    this.#preferred = null
    if (pending.reservation.isWaiting && main.fits(pending)) this.#grant(pending, main)
    this.#serve()
  }
}

function bytesOf(holders: readonly Progress[]): number {
  return holders.reduce((sum, each) => sum + each.holder.heldBytes(), 0)
}
