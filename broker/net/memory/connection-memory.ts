// Counts the memory that one connection uses: for the frame being received, for requests in progress, and for responses
// that the peer has not read. All of this memory is returned exactly once, however the connection ends.

import { type Holders, type MemoryBudget, SMALL_FRAME_BYTES } from './budget.ts'
import { type Holder, SOON_MS } from './progress-watch.ts'
import type { Receiver, RequestKind, RequestReservation } from './requests.ts'
import { type ResponseAccount, type ResponseReservation, SMALL_ANSWER_BYTES, SPAN_BYTES_PER_BYTE } from './responses.ts'

const PRODUCE = 0
const FETCH = 1
/** A large frame gets its reservation when this much of it has arrived. So announcing a size claims nothing, and the
 *  speed of the sender is known. */
export const FIRST_BYTES = 32 * 1024
/** The first bytes count as fast if they take at most this time, which allows for a few round trips of TCP's slow
 *  start, or if the whole frame would take at most FAST_FRAME_MS at their speed. */
const FAST_FIRST_MS = 250
const FAST_FRAME_MS = 2000

/** The two directions of a connection. */
export interface Traffic {
  readonly reader: {
    /** Received bytes that are not in a complete request yet. */
    readonly bufferedBytes: number
    /** The bytes that the current frame still lacks. */
    readonly missingBytes: number
    readonly receivedBytes: number
  }
  readonly outlet: {
    /** Response bytes that the operating system has not accepted yet, and the part of them that is in files. */
    readonly unsentBytes: number
    readonly unsentSpanBytes: number
    readonly sentBytes: number
    /** The memory of these responses, and of other records in the same slabs. */
    readonly heldBytes: number
    readonly pinnedBytes: number
    /** True if sending waits for a later turn of the event loop. */
    readonly isLate: boolean
  }
}

export interface ConnectionMemoryOptions extends Traffic {
  readonly budget: MemoryBudget
  readonly isController: boolean
  readonly isOfNode: () => boolean
  readonly nowMs: () => number
  /** True if reading waits for a later turn of the event loop. */
  readonly isLate: () => boolean
  readonly resume: () => void
  readonly releaseWaiting: () => void
  readonly abandon: (reason: string) => void
}

export class ConnectionMemory implements Holders {
  readonly buffer: Holder
  readonly receiver: Receiver
  readonly sender: Holder
  /** The account to which the unsent bytes are charged: that of the connection's latest Fetch response. */
  answers: ResponseAccount
  /** Bytes of finished responses that wait for the response to an earlier request. */
  queuedBytes = 0
  readonly #o: ConnectionMemoryOptions
  /** Reservation of the partly received frame. */
  #front: RequestReservation | null = null
  /** When the current large frame began to arrive, or was granted its memory. -1 if there is no such frame. */
  #frontSinceMs = -1
  #wasFast = false
  #bufferedBytes = 0
  #answerBytes = 0
  #spanBytes = 0
  #pinnedBytes = 0
  #isClosed = false

  constructor(o: ConnectionMemoryOptions) {
    this.#o = o
    const { reader, outlet, budget } = o
    const abandon = (reason: string): void => {
      o.abandon(reason)
      this.close()
    }
    this.answers = o.isController ? budget.answers.controller : budget.answers.consumer
    const receiving = {
      movedBytes: () => reader.receivedBytes,
      // Complete requests may be buffered too, if the peer does not read its responses.
      leftBytes: () => Math.max(1, reader.missingBytes),
      isDelayed: o.isLate,
      abandon
    }
    this.buffer = { ...receiving, heldBytes: () => this.#bufferedBytes }
    this.receiver = {
      ...receiving,
      heldBytes: () => (this.isReceiving ? (this.#front?.bytes ?? 0) : 0),
      front: () => this.#front,
      releaseWaiting: o.releaseWaiting
    }
    this.sender = {
      heldBytes: () => this.#answerBytes || Math.min(this.#spanBytes, 1),
      movedBytes: () => outlet.sentBytes,
      leftBytes: () => outlet.unsentBytes + this.queuedBytes,
      isDelayed: () => outlet.isLate,
      abandon
    }
    budget.connections.add(this)
  }

  // Requests.

  /** True while the current frame waits for memory. Nothing more is received during this time. */
  get isWaiting(): boolean {
    return this.#front?.isWaiting === true
  }

  /** True while the current frame has its memory, and so should be completed soon. */
  get isReceiving(): boolean {
    return this.#front?.isWaiting === false
  }

  /** Returns true if a large frame, of which `arrivedBytes` are there, may be received completely. */
  hasRoom(bytes: number, arrivedBytes: number, apiKey: number): boolean {
    if (this.#front !== null || this.#isClosed) return this.isReceiving
    const nowMs = this.#o.nowMs()
    if (this.#frontSinceMs < 0) this.#frontSinceMs = nowMs
    if (arrivedBytes < FIRST_BYTES) return false
    const tookMs = nowMs - this.#frontSinceMs
    const isFast = tookMs <= FAST_FIRST_MS || tookMs * bytes <= FAST_FRAME_MS * arrivedBytes
    const kind = this.#kindOf(apiKey)
    const wasFast = this.#wasFast
    this.#front = this.#o.budget.requests.reserve({ bytes, kind, isFast, wasFast, granted: this.#granted })
    return this.isReceiving
  }

  #kindOf(apiKey: number): RequestKind {
    if (this.#o.isController || this.#o.isOfNode()) return 'controller'
    return apiKey === PRODUCE || apiKey === FETCH ? 'records' : 'other'
  }

  readonly #granted = (): void => {
    // Memory that is granted during `hasRoom` needs no call, because reading has not been paused.
    if (this.#front === null) return
    this.resumed()
    this.#o.resume()
  }

  /** Called when the broker reads again after a pause, which must not count against the speed of the peer. */
  resumed(): void {
    if (this.#frontSinceMs >= 0) this.#frontSinceMs = this.#o.nowMs()
  }

  /** Called after received bytes were handled. `waitsForPeer`: whether the rest of them stays until the peer sends or
   *  reads more. If it waits for the broker, closing the connection would be wrong, so it is not counted. */
  buffered(waitsForPeer: boolean): void {
    const bytes = waitsForPeer && this.#front === null && !this.#isClosed ? this.#o.reader.bufferedBytes : 0
    if (bytes === this.#bufferedBytes) return
    const more = bytes - this.#bufferedBytes
    this.#bufferedBytes = bytes
    this.#o.budget.takeBuffered(more)
  }

  /** Counts a whole frame as a request in progress. Returns the frame's reservation, or null if the frame is small and
   *  needs no reservation. */
  taken(bytes: number): RequestReservation | null {
    const room = this.isReceiving ? this.#front : null
    if (room !== null) {
      this.#front = null
      this.#wasFast = this.#o.nowMs() - this.#frontSinceMs <= SOON_MS
    }
    this.passed()
    if (bytes > SMALL_FRAME_BYTES) return room ?? this.#o.budget.requests.charge(bytes)
    this.#o.budget.takeSmall(bytes)
    return null
  }

  /** Called when the request is answered. */
  answered(bytes: number, room: RequestReservation | null): void {
    if (room !== null) this.#o.budget.requests.giveBack(room)
    else this.#o.budget.giveSmall(bytes)
  }

  /** Releases the reservation of the partly received frame, if there is one. */
  passed(): void {
    const front = this.#front
    this.#frontSinceMs = -1
    if (front === null) return
    this.#front = null
    this.#o.budget.requests.giveBack(front)
  }

  // Responses.

  /** Called when a response is finished. From now on the response's memory counts as unsent bytes of this
   *  connection. */
  sending(lease: ResponseReservation): void {
    if (this.#isClosed) {
      lease.clear()
      return
    }
    if (lease.answers !== this.answers) {
      const bytes = this.#answerBytes
      this.#count(0, 0, 0)
      this.answers = lease.answers
      this.#count(bytes, 0, 0)
    }
    this.#answerBytes += lease.bytes
  }

  /** Called when all responses have been passed to the stream. */
  sent(): void {
    if (this.#isClosed) return
    const { heldBytes, unsentSpanBytes, pinnedBytes } = this.#o.outlet
    const queuedBytes = this.queuedBytes < SMALL_ANSWER_BYTES ? 0 : this.queuedBytes
    this.#count(heldBytes + queuedBytes, Math.ceil(unsentSpanBytes / SPAN_BYTES_PER_BYTE), pinnedBytes)
  }

  /** Whether a response may keep this many bytes of other records in use. */
  mayPin(bytes: number): boolean {
    return this.answers.pinnedBytes + bytes <= this.answers.limitBytes
  }

  close(): void {
    this.#isClosed = true
    this.#o.budget.connections.delete(this)
    this.passed()
    this.buffered(false)
    this.#count(0, 0, 0)
  }

  #count(bytes: number, spanBytes: number, pinnedBytes: number): void {
    const { answers } = this
    answers.spanBytes += spanBytes - this.#spanBytes
    answers.pinnedBytes += pinnedBytes - this.#pinnedBytes
    this.#spanBytes = spanBytes
    this.#pinnedBytes = pinnedBytes
    const more = bytes - this.#answerBytes
    if (more === 0) return
    this.#answerBytes = bytes
    answers.take(more)
  }
}
