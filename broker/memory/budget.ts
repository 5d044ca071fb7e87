// Limits the memory for requests and responses of all connections: partly received frames, requests in progress, and
// responses that are not sent yet. If memory is short, the broker stops reading from connections that have a request in
// progress, and sends smaller responses. Responses that are being written, and one small request for each connection,
// never wait for memory, because finishing them frees memory. So every request is handled eventually. A peer that has
// stopped sending or reading is disconnected if other connections are waiting for the memory that it holds.
import assert from 'node:assert/strict'
import type { Clock } from '../runtime/clock.ts'
import { type PeerKind, ResponseAccount } from './responses.ts'
import { type Holder, Share, StallWatch, type Waiter } from './share.ts'

/** Frames up to this size need no reservation, since they arrive in one or two reads. */
export const SMALL_FRAME_BYTES = 64 * 1024
/** While any frame waits for memory, all partly received frames are checked at this interval. A connection is closed if
 *  its frame has not grown since the previous check. */
const RECEIVING_STALL_MS = 10_000

/** Requests and responses get at least this much memory, even if the settings leave less. */
const LEAST_BYTES = 16 * 1024 * 1024

export interface BudgetOptions {
  readonly clock: Clock
  /** Limit for everything, including `cacheBytes`. */
  readonly limitBytes: number
  readonly cacheBytes: number
  readonly maxFrameBytes: number
}

export interface Account {
  readonly name: string
  readonly usedBytes: number
  readonly limitBytes: number
}

export class MemoryBudget {
  // Of the memory that is left after `cacheBytes`, half is for large requests, a quarter for responses to clients, an
  // eighth for small requests, and an eighth for responses to followers. Responses on the controller listener are
  // small, so they have a limit but no reserved share.
  readonly #largeLimit: number
  readonly #smallLimit: number
  /** The part of `#largeLimit` that is kept for medium requests, so that very large requests cannot block them. A
   *  request above this size counts as very large. */
  readonly #mediumShare: number
  readonly #receiving: StallWatch
  readonly #giants: Share
  readonly #mediums: Share
  readonly answers: Readonly<Record<PeerKind, ResponseAccount>>
  #smallBytes = 0

  constructor(o: BudgetOptions) {
    const restBytes = Math.max(o.limitBytes - o.cacheBytes, LEAST_BYTES)
    this.#mediumShare = restBytes / 16
    this.#largeLimit = Math.max(restBytes / 2, o.maxFrameBytes + this.#mediumShare)
    this.#smallLimit = restBytes / 8
    this.answers = {
      consumer: new ResponseAccount(o.clock, restBytes / 4),
      follower: new ResponseAccount(o.clock, restBytes / 8),
      controller: new ResponseAccount(o.clock, restBytes / 32)
    }
    const isFrameWaiting = (): boolean => this.#giants.waiting.size + this.#mediums.waiting.size > 0
    this.#receiving = new StallWatch(o.clock, RECEIVING_STALL_MS, HALF_A_FRAME, isFrameWaiting)
    this.#giants = new Share(this.#receiving, bytes => this.#giantFits(bytes))
    this.#mediums = new Share(this.#receiving, bytes => this.#mediumFits(bytes))
  }

  #giantFits(bytes: number): boolean {
    const others = Math.max(this.#mediums.usedBytes, this.#mediumShare)
    return this.#giants.usedBytes + bytes + others <= this.#largeLimit
  }

  #mediumFits(bytes: number): boolean {
    const areGiants = this.#giants.usedBytes > 0 || this.#giants.waiting.size > 0
    return this.#mediums.usedBytes + bytes <= (areGiants ? this.#mediumShare : this.#largeLimit)
  }

  #shareOf(bytes: number): Share {
    return bytes > this.#mediumShare ? this.#giants : this.#mediums
  }

  // Requests.

  /** True if requests exceed their share of the memory. The broker then stops reading from each connection that has a
   *  request in progress. */
  get isTight(): boolean {
    return this.#smallBytes >= this.#smallLimit || this.#mediums.usedBytes > this.#largeLimit
  }

  takeSmall(bytes: number): void {
    this.#smallBytes += bytes
  }

  giveSmall(bytes: number): void {
    this.#smallBytes -= bytes
    assert(this.#smallBytes >= 0)
  }

  /** Reserves the full size of a partly received frame before more of the frame is read. If the memory is not free yet,
   *  `granted` is called later. */
  takeFrame(bytes: number, holder: Holder, granted: () => void): RequestReservation {
    return new RequestReservation(bytes, this.#shareOf(bytes), this.#receiving, holder, granted, this.#given)
  }

  /** Reserves memory for a frame that has arrived completely. */
  chargeFrame(bytes: number): RequestReservation {
    return new RequestReservation(bytes, this.#shareOf(bytes), this.#receiving, null, NEVER, this.#given)
  }

  readonly #given = (): void => {
    // Grant freed memory to very large frames first. While a very large frame holds or waits for memory, medium frames
    // are limited to `#mediumShare`.
    this.#giants.grant()
    this.#mediums.grant()
  }

  // Values for /metrics.

  get accounts(): readonly Account[] {
    const requestBytes = this.#giants.usedBytes + this.#mediums.usedBytes
    return [
      { name: 'large-requests', usedBytes: requestBytes, limitBytes: this.#largeLimit },
      { name: 'small-requests', usedBytes: this.#smallBytes, limitBytes: this.#smallLimit },
      accountOf('answers', this.answers.consumer),
      accountOf('follower-answers', this.answers.follower),
      accountOf('controller-answers', this.answers.controller)
    ]
  }

  get waiting(): number {
    return this.#giants.waiting.size + this.#mediums.waiting.size + this.#ofAnswers(each => each.waiting)
  }

  get abandoned(): number {
    return this.#receiving.abandoned + this.#ofAnswers(each => each.abandoned)
  }

  #ofAnswers(figure: (answers: ResponseAccount) => number): number {
    return Object.values(this.answers).reduce((sum, each) => sum + figure(each), 0)
  }
}

function accountOf(name: string, { usedBytes, limitBytes }: ResponseAccount): Account {
  return { name, usedBytes, limitBytes }
}

const HALF_A_FRAME = 'a large request stopped arriving while other requests waited for its memory'

const NEVER = (): void => {}

/** The memory reserved for one large frame, from before the frame is read until its request is answered. */
export class RequestReservation {
  readonly bytes: number
  readonly #share: Share
  readonly #stalls: StallWatch
  readonly #holder: Holder | null
  readonly #given: () => void
  #waiter: Waiter | null = null
  #isReceived = false

  /** `holder` is null for a frame that has arrived completely. */
  constructor(
    bytes: number,
    share: Share,
    stalls: StallWatch,
    holder: Holder | null,
    granted: () => void,
    given: () => void
  ) {
    this.bytes = bytes
    this.#share = share
    this.#stalls = stalls
    this.#holder = holder
    this.#given = given
    if (holder === null) {
      share.usedBytes += bytes
      return
    }
    const taken = share.take(bytes, () => {
      this.#waiter = null
      if (!this.#isReceived) stalls.add(holder)
      granted()
    })
    if (taken === true) stalls.add(holder)
    else this.#waiter = taken
  }

  get isWaiting(): boolean {
    return this.#waiter !== null
  }

  /** Called when the frame has arrived completely. The connection is then no longer checked for stalls. */
  received(): void {
    this.#isReceived = true
    if (this.#holder !== null) this.#stalls.delete(this.#holder)
  }

  giveBack(): void {
    this.received()
    if (this.#waiter !== null) this.#share.waiting.delete(this.#waiter)
    else this.#share.usedBytes -= this.bytes
    this.#waiter = null
    this.#given()
  }
}
