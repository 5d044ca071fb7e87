// Counts the memory that one connection uses: for the frame being received, for requests in progress, and for responses
// that the peer has not read. All of this memory is returned exactly once, however the connection ends.

import { type MemoryBudget, type RequestReservation, SMALL_FRAME_BYTES } from './budget.ts'
import { type ResponseAccount, type ResponseReservation, SPAN_BYTES_PER_BYTE } from './responses.ts'
import type { Holder } from './share.ts'

/** If a connection has fewer unsent bytes than this, they are not counted. They need little memory, and the broker is
 *  not notified when a write this small completes. */
const UNCOUNTED_BYTES = 64 * 1024

export interface ConnectionMemoryOptions {
  readonly budget: MemoryBudget
  /** Received bytes of the current frame. */
  readonly bufferedBytes: () => number
  /** Response bytes that the operating system has not accepted yet. */
  readonly unsentBytes: () => number
  /** The part of the unsent bytes that is in spans of files. */
  readonly unsentSpanBytes: () => number
  /** True unless the broker has paused reading because this connection has too many requests in progress. */
  readonly isRead: () => boolean
  readonly resume: () => void
  readonly abandon: (reason: string) => void
}

export class ConnectionMemory {
  readonly #o: ConnectionMemoryOptions
  /** Reservation of the partly received frame. */
  #front: RequestReservation | null = null
  #answerBytes = 0
  /** The memory account to which the unsent bytes are charged. Clients, followers and controllers have separate
   *  accounts. The connection uses the account of its latest response. */
  #answers: ResponseAccount
  #isHoldingAnswer = false
  #isClosed = false
  readonly #receiver: Holder
  readonly #sender: Holder

  constructor(o: ConnectionMemoryOptions) {
    this.#o = o
    const { abandon } = o
    this.#answers = o.budget.answers.consumer
    // A connection counts as stalled if `movedBytes` stays the same. While the broker itself pauses reading,
    // `movedBytes` is NaN, which never equals an earlier value.
    this.#receiver = {
      get movedBytes() {
        return o.isRead() ? o.bufferedBytes() : Number.NaN
      },
      abandon
    }
    this.#sender = {
      get movedBytes() {
        return o.unsentBytes()
      },
      abandon
    }
  }

  /** True while the current frame waits for memory. Nothing more is received during this time. */
  get isWaiting(): boolean {
    return this.#front?.isWaiting === true
  }

  /** Returns true if the rest of a partly received frame of this size may be received now. */
  hasRoom(size: number): boolean {
    if (size <= SMALL_FRAME_BYTES) return true
    this.#front ??= this.#o.budget.takeFrame(size, this.#receiver, this.#o.resume)
    return !this.#front.isWaiting
  }

  /** Counts a whole frame as a request in progress. Returns the frame's reservation, or null if the frame is small and
   *  needs no reservation. */
  taken(bytes: number): RequestReservation | null {
    const room = this.#front
    this.#front = null
    room?.received()
    if (bytes > SMALL_FRAME_BYTES) return room ?? this.#o.budget.chargeFrame(bytes)
    room?.giveBack()
    this.#o.budget.takeSmall(bytes)
    return null
  }

  /** Called when the request is answered. */
  answered(bytes: number, room: RequestReservation | null): void {
    if (room !== null) room.giveBack()
    else this.#o.budget.giveSmall(bytes)
  }

  /** Releases the reservation of the partly received frame, if there is one. */
  passed(): void {
    if (this.#front === null) return
    this.#front.giveBack()
    this.#front = null
  }

  /** Called when a response is passed to the stream. From now on the response's memory counts as unsent bytes of this
   *  connection. */
  sending(lease: ResponseReservation): void {
    if (this.#isClosed) {
      lease.clear()
      return
    }
    if (lease.answers !== this.#answers) {
      const bytes = this.#answerBytes
      this.#count(0)
      this.#answers = lease.answers
      this.#count(bytes)
    }
    this.#answerBytes += lease.bytes
  }

  /** Called when all responses have been passed to the stream. */
  sent(): void {
    const unsent = this.#o.unsentBytes()
    const spans = this.#o.unsentSpanBytes()
    this.#count(unsent < UNCOUNTED_BYTES ? 0 : unsent - spans + Math.ceil(spans / SPAN_BYTES_PER_BYTE))
  }

  close(): void {
    this.#isClosed = true
    this.passed()
    this.#count(0)
  }

  #count(bytes: number): void {
    const answers = this.#answers
    if (bytes > 0 !== this.#isHoldingAnswer) {
      this.#isHoldingAnswer = bytes > 0
      if (this.#isHoldingAnswer) answers.heldBy(this.#sender)
      else answers.letGo(this.#sender)
    }
    const more = bytes - this.#answerBytes
    if (more === 0) return
    this.#answerBytes = bytes
    answers.take(more)
  }
}
