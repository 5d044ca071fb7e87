// One client connection. Requests are handled as they arrive. Responses are sent in the order of their requests, and
// all responses that are ready in one turn of the event loop are sent in one write. If a peer does not read its
// responses or exceeds its share of the memory, the broker stops reading from this peer until the peer has caught up.
// Other connections are not affected.
import { MoldauError } from '../../protocol/failure.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { isLater, Later } from '../runtime/later.ts'
import { waitersFor } from '../runtime/waiters.ts'
import type { Admission } from './admission.ts'
import { DeferredQueue } from './deferred-queue.ts'
import { isDescribing, NONE_YET } from './describe-turns.ts'
import { FrameReader } from './frames.ts'
import type { MemoryBudget } from './memory/budget.ts'
import { ConnectionMemory } from './memory/connection-memory.ts'
import { SMALL_ANSWER_BYTES } from './memory/responses.ts'
import type { ByteStream } from './network.ts'
import { Outlet } from './outlet.ts'
import { PeerState } from './peer-state.ts'
import type { Role } from './roles.ts'
import { type Answer, abandon, DeferredRequest, DONE, memoryOf, type Response, type Slot } from './slot.ts'
import { GREEDY_BYTES_MAX, REQUEST_COST_BYTES, type TurnLimits, type TurnWork, USUAL_IN_FLIGHT } from './turn-work.ts'

/** The API key of Produce. Produce frames are received into pooled memory, which is not reused while the log still
 *  needs the batches in it. */
const PRODUCE = 0
/** Limits of one connection. The broker stops reading from a connection that reaches them. */
const MAX_PENDING_REQUESTS = 256
const MAX_PENDING_BYTES = 32 * 1024 * 1024
const MAX_UNSENT_BYTES = 4 * 1024 * 1024
/** A connection counts as greedy until this many requests in a row had few others in progress. */
const USUAL_REQUESTS = 64
/** How long the broker waits after a half-close for the peer to close its side, before closing the socket fully. Go
 *  clients read only while they wait for a response, so they do not notice a half-close. After the full close, their
 *  next request fails at once, and they switch to another broker. */
const CLOSE_MS = 250

/** Handles one frame: returns the bytes of the response, null for none, or a promise. A failure closes the connection
 *  after the responses to earlier requests. */
export type OnFrame = (frame: Buffer, connection: Connection) => Answer | DeferredRequest

export interface ConnectionOptions {
  readonly id: number
  readonly listenerName: string
  readonly isController: boolean
  readonly maxFrameBytes: number
  readonly budget: MemoryBudget
  readonly admission: Admission
  readonly turns: Readonly<Record<Role, TurnLimits>>
  readonly onFrame: OnFrame
  /** Called when the connection has something to send. `flush` has to be called at the end of the turn. */
  readonly scheduleFlush: (connection: Connection) => void
  readonly onClosed: (connection: Connection, error: Error | null) => void
  readonly nowMs: () => number
  readonly after: Clock['after']
}

export class Connection extends PeerState {
  readonly id: number
  readonly listenerName: string
  readonly canSendFiles: boolean
  /** The monotonic time at which the connection was accepted. */
  readonly connectedMs: number
  /** True if the connection was closed to free its memory. */
  isAbandoned = false
  #role: Role = 'client'
  #turns: TurnLimits
  readonly #stream: ByteStream
  readonly #options: ConnectionOptions
  readonly #reader: FrameReader
  readonly #memory: ConnectionMemory
  readonly #abort = new AbortController()
  /** Time at which data was last received or sent. */
  #lastActiveMs: number
  #receivedMs: number
  #slots: Slot[] = []
  #pendingBytes = 0
  readonly #deferred: DeferredQueue
  readonly #outlet: Outlet
  #hasFetched = false
  /** Whether the latest Fetch request came after the peer had read the response to the one before. */
  #hasRead = false
  #flushScheduled = false
  #paused = false
  /** The number of calls of `hold` that have not been released. */
  #holdCount = 0
  /** True if the peer half-closed while reading was paused (a TLS socket reports the close even while paused). The
   *  close is handled when reading resumes. */
  #isEndPostponed = false
  /** True if the remaining frames of this connection wait for a later turn of the event loop. */
  #isLate = false
  /** A describing request (describe-turns.ts) that waits for its turn. */
  #lateFrame: Buffer | null = null
  /** The describing request in progress. The next request waits for it, so that the size of its response counts. */
  #describing: Slot | null = null
  #describedBytes = NONE_YET
  /** Above 0 while the connection counts as greedy. */
  #usualLeft = 0
  #draining = false
  #hasEnded = false
  #hasPeerEnded = false
  /** False once this side closes. Later requests are still handled, without a response. */
  #responds = true
  /** True if the connection closes as soon as everything is sent, without waiting for the peer to close its side. */
  #endsSoon = false
  #failure: Error | null = null
  #onDrained: (() => void) | null = null
  /** What the peer had read when other requests last needed the memory of this connection's requests. */
  #sentAtRelease = -1
  /** Limits how long the peer may take to close its side after this side has closed. */
  #closing: Timer | null = null

  constructor(stream: ByteStream, options: ConnectionOptions) {
    super(stream)
    this.#stream = stream
    this.#options = options
    this.#turns = options.turns.client
    this.#reader = new FrameReader({
      maxBytes: options.maxFrameBytes,
      isPooled: key => key === PRODUCE,
      hasRoom: (size, arrivedBytes, key) => this.#memory.hasRoom(size, arrivedBytes, key)
    })
    this.#deferred = new DeferredQueue(options.budget, (slot, response) => this.#await(slot, response))
    this.#outlet = new Outlet({
      stream,
      turnWork: this.#turns.sendWork,
      onSent: () => this.#onSent(),
      mayPin: bytes => this.#memory.mayPin(bytes)
    })
    this.#memory = new ConnectionMemory({
      budget: options.budget,
      isController: options.isController,
      isOfNode: () => this.isOfNode,
      reader: this.#reader,
      outlet: this.#outlet,
      nowMs: options.nowMs,
      isLate: () => this.#isLate,
      resume: () => this.#work(),
      releaseWaiting: () => this.#releaseWaiting(),
      abandon: reason => this.#abandon(reason)
    })
    this.id = options.id
    this.canSendFiles = stream.descriptor !== undefined
    this.listenerName = options.listenerName
    this.connectedMs = this.#lastActiveMs = this.#receivedMs = options.nowMs()
    stream.setNoDelay(true)
    stream.on('data', chunk => this.receive(chunk))
    stream.on('drain', () => this.#resumeIfPossible())
    stream.on('end', () => this.#onEnd())
    stream.on('error', error => this.destroy(error))
    stream.on('close', () => this.#onClose())
  }

  /** Aborted when the connection has ended or the broker stops. Waiting requests are then dropped or answered at
   *  once. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  get isOfNode(): boolean {
    return this.#role === 'node'
  }

  /** True if a fetch waits for the end of an earlier one. */
  get hasQueuedFetch(): boolean {
    return !this.#deferred.isEmpty
  }

  /** Received and sent. */
  get movedBytes(): number {
    return this.#reader.receivedBytes + this.#outlet.sentBytes
  }

  /** Counts the sockets that the broker opens for this client. */
  get sockets(): Pick<Admission, 'takeOutgoing' | 'giveOutgoing'> {
    return this.#options.admission
  }

  setRole(role: Role): void {
    this.#role = role
    this.#turns = this.#options.turns[role]
    this.#outlet.turnWork = this.#turns.sendWork
  }

  /** True once either side has closed. */
  get isClosing(): boolean {
    return this.#hasPeerEnded || this.#hasEnded || !this.#responds
  }

  /** The monotonic time at which data was received last. */
  get receivedMs(): number {
    return this.#receivedMs
  }

  /** True if nothing was received or sent for `idleMs`, and no request is in progress. Unread responses are ignored. */
  isIdle(idleMs: number): boolean {
    const isWaiting = this.#slots.length > 0 && !this.#draining
    return !isWaiting && this.#options.nowMs() - this.#lastActiveMs >= idleMs
  }

  /** Pauses request handling until the returned function is called. Call that function only once. Responses to earlier
   *  requests are still sent. */
  hold(): () => void {
    this.#holdCount++
    return () => {
      this.#holdCount--
      this.#schedule()
    }
  }

  /** Lets a peer with Nagle's algorithm send its next request before it has a response. False if that is not possible. */
  quickAck(): boolean {
    return this.#stream.quickAck?.() ?? false
  }

  /** Changes the maximum size of later requests. */
  limitFrames(maxBytes: number): void {
    this.#reader.maxBytes = maxBytes
  }

  /** Sends every finished response in one write. */
  flush(): void {
    this.#flushScheduled = false
    if (this.#stream.destroyed) return
    this.#send()
    this.#memory.sent()
    this.#work()
    this.#endIfDrained()
  }

  #send(): void {
    if (this.#outlet.isEmpty) return
    this.#lastActiveMs = this.#options.nowMs()
    this.#outlet.flush()
  }

  /** Closes the connection at once with the given reason (null without an error). */
  destroy(error: Error | null): void {
    this.#failure ??= error
    this.#stream.destroy()
  }

  /** Ends with a reset, so that the operating system drops the unsent bytes too. */
  #abandon(reason: string): void {
    this.#failure ??= new MoldauError('ERR_CLOSED', reason)
    this.isAbandoned = true
    this.#stream.resetAndDestroy()
    this.#stream.destroy()
  }

  /** Called while other requests wait for memory. Frees the memory of this connection's large requests that only wait:
   *  Produce requests drop their batches, and fetches are answered at once. */
  #releaseWaiting(): void {
    let hasFetch = false
    for (const { done, room, holds, releasable } of [...this.#slots]) {
      if (done || !room?.pool) continue
      if (releasable?.release()) this.#options.budget.requests.giveBack(room)
      hasFetch ||= holds !== null
    }
    if (hasFetch) waitersFor(this.signal).endWaits()
    const sentBytes = hasFetch && this.#isUnread(0) ? this.#outlet.sentBytes : -1
    if (sentBytes >= 0 && sentBytes === this.#sentAtRelease)
      this.#options.budget.requests.abandon(this.#memory.receiver)
    this.#sentAtRelease = sentBytes
  }

  /** Accepts no more requests, answers the requests in progress, and closes. Resolves when the socket is closed. */
  drain(): Promise<void> {
    this.#stopTaking()
    return new Promise(resolve => {
      if (this.#stream.destroyed) return resolve()
      this.#onDrained = resolve
      this.#endIfDrained()
    })
  }

  /** Answers the requests in progress, such as a change of the own password. But a queued fetch would read later records. */
  revoke(): void {
    this.isRevoked = null
    if (this.#deferred.isEmpty) void this.drain()
    else this.destroy(null)
  }

  /** Closes this side without answering the requests in progress. */
  endResponses(): void {
    this.#responds = false
    this.#endIfDrained()
  }

  #stopTaking(): void {
    this.#draining = true
    this.#reader.close()
    this.#lateFrame = null
    this.#memory.passed()
    this.#memory.buffered(false)
    // Keep reading and discard the data, because a paused socket would not notice that its peer has closed.
    this.#stream.resume()
    this.#abort.abort()
  }

  receive(chunk: Buffer): void {
    if (this.#draining) return
    this.#lastActiveMs = this.#receivedMs = this.#options.nowMs()
    this.#reader.push(chunk)
    this.#work(chunk.length)
  }

  /** Handles received frames until this connection, or all connections together, have reached a limit. */
  #work(receivedBytes = 0): void {
    const { turnWork, greedyWork, describeTurns } = this.#turns
    const lateFrame = this.#lateFrame
    let isOver = this.#isLate
    try {
      while (!isOver && !this.#draining && !this.#stream.destroyed && !this.#isFull()) {
        const frame = this.#takeLateFrame() ?? this.#reader.next()
        if (frame === null) break
        const describes = isDescribing(frame)
        if (describes && frame !== lateFrame && !describeTurns.mayTake(this.#describedBytes)) {
          this.#describeLater(frame)
          break
        }
        this.#take(frame, describes)
        isOver = !turnWork.spend(REQUEST_COST_BYTES)
        if (greedyWork.took(this.#isGreedy(frame))) continue
        isOver = true
        this.#postpone(greedyWork)
      }
      this.#reader.keep()
    } catch (error) {
      // The frame is invalid. Earlier requests still get their responses.
      this.#slots.push({ ...DONE, failure: error as Error })
      this.#stopTaking()
      this.#releaseInOrder()
      return
    }
    if (isOver || (receivedBytes > 0 && !turnWork.spend(receivedBytes))) this.#postpone(turnWork)
    this.#pauseOrResume()
  }

  /** Called for each request that was taken. */
  #isGreedy(frame: Buffer): boolean {
    if (this.#slots.length > USUAL_IN_FLIGHT) this.#usualLeft = USUAL_REQUESTS
    else if (this.#usualLeft > 0) this.#usualLeft--
    return this.#usualLeft > 0 && frame.length <= GREEDY_BYTES_MAX
  }

  #postpone(work: TurnWork): void {
    if (this.#isLate) return
    this.#isLate = true
    work.later(this.#goOn)
  }

  readonly #goOn = (): void => {
    this.#isLate = false
    if (!this.#stream.destroyed) this.#work()
  }

  #describeLater(frame: Buffer): void {
    this.#lateFrame = frame
    this.#isLate = true
    this.#turns.describeTurns.later(this.#describedBytes, this.#goOn)
  }

  #described(response: Response): void {
    this.#describedBytes = memoryOf(response)
    this.#turns.describeTurns.built(this.#describedBytes)
  }

  #takeLateFrame(): Buffer | null {
    const frame = this.#lateFrame
    this.#lateFrame = null
    return frame
  }

  #take(frame: Buffer, describes: boolean): void {
    this.requestCount++
    this.onNextRequest?.()
    const response = this.#options.onFrame(frame, this)
    const isDeferred = response instanceof DeferredRequest
    const holds = isDeferred ? response.holds : null
    if (!isDeferred && !isLater<Response>(response)) {
      this.#memory.passed()
      if (describes) this.#described(response)
      if (this.#slots.length === 0) this.#queue(response)
      else if (response !== null) this.#slots.push(this.#queued({ ...DONE, buffers: response }))
      return
    }
    const bytes = frame.length
    const room = this.#memory.taken(bytes)
    const slot: Slot = {
      done: false,
      buffers: null,
      failure: null,
      bytes,
      holds,
      room,
      lease: null,
      releasable: null,
      queuedBytes: 0
    }
    this.#slots.push(slot)
    this.#pendingBytes += slot.bytes
    if (describes) this.#describing = slot
    if (isDeferred) {
      this.isOfFollower = response.reader === 'follower'
      this.#hasRead = this.#hasFetched && (this.#slots.length === 1 || this.isOfFollower) && this.#outlet.isEmpty
      this.#deferred.add(slot, response)
      this.#beginNextDeferred()
    } else this.#await(slot, response)
  }

  #await(slot: Slot, response: Answer): void {
    if (!isLater<Response>(response)) {
      this.#answered(slot, response, null)
      return
    }
    if (slot.room !== null && response instanceof Later) slot.releasable = response.releasable
    void response.then(
      buffers => this.#answered(slot, buffers, null),
      error => this.#answered(slot, null, error as Error)
    )
  }

  #beginNextDeferred(): void {
    if (!this.#deferred.isEmpty && !this.#isUnread(0)) this.#deferred.beginNext(this.#hasRead)
  }

  #answered(slot: Slot, buffers: readonly Buffer[] | null, failure: Error | null): void {
    slot.done = true
    slot.buffers = buffers
    slot.failure = failure
    this.#pendingBytes -= slot.bytes
    this.#memory.answered(slot.bytes, slot.room)
    slot.lease?.stopWaiting()
    if (this.#hasEnded || buffers === null) abandon(slot)
    else if (this.#slots[0] !== slot) this.#queued(slot)
    this.#releaseInOrder()
    if (slot !== this.#describing) return
    this.#describing = null
    this.#described(buffers)
    if (this.#paused) this.#work()
  }

  /** Counts the memory of a response that has to wait for an earlier one. */
  #queued(slot: Slot): Slot {
    slot.queuedBytes = memoryOf(slot.buffers)
    this.#memory.queuedBytes += slot.queuedBytes
    if (slot.lease === null && this.#memory.queuedBytes < SMALL_ANSWER_BYTES) return slot
    if (slot.lease !== null) this.#memory.sending(slot.lease)
    slot.lease = null
    this.#memory.sent()
    return slot
  }

  #releaseInOrder(): void {
    if (this.#slots[0]?.done !== true) return
    while (this.#slots[0]?.done === true) {
      const slot = this.#slots.shift() as Slot
      if (slot.failure !== null) {
        this.#endWith(slot.failure)
        return
      }
      this.#memory.queuedBytes -= slot.queuedBytes
      this.#queue(slot.buffers)
      if (slot.lease !== null) this.#memory.sending(slot.lease)
      slot.lease = null
      if (slot.holds === null) continue
      this.#hasFetched = true
      this.#deferred.finished()
      if (!slot.holds.isEmpty) this.#outlet.hold(slot.holds)
    }
    this.#beginNextDeferred()
    if (this.#paused || this.#draining) this.#schedule()
  }

  #endWith(failure: Error): void {
    this.#failure ??= failure
    this.#forget()
    this.#stopTaking()
    this.#endsSoon = true
    this.#send()
    this.#endIfDrained()
  }

  #queue(buffers: readonly Buffer[] | null): void {
    if (!this.#responds) return
    if (buffers === null || this.#stream.destroyed) return
    this.#outlet.queue(buffers)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#flushScheduled) return
    this.#flushScheduled = true
    this.#options.scheduleFlush(this)
  }

  #isFull(): boolean {
    if (this.#holdCount > 0) return true
    // A frame that has its memory is completed in any case, because other connections may be waiting for that memory.
    if (this.#memory.isReceiving) return false
    return (
      (this.#describing !== null && this.#reader.bufferedBytes > 0) ||
      this.#slots.length >= MAX_PENDING_REQUESTS ||
      this.#pendingBytes >= MAX_PENDING_BYTES ||
      this.#isUnread(this.#memory.queuedBytes) ||
      // The reports of a follower, which let Produce requests end, come behind its waiting fetches.
      (this.#slots.length > (this.isOfFollower || this.isOfNode ? USUAL_IN_FLIGHT : 0) && this.#options.budget.isTight)
    )
  }

  /** Whether the peer has to read its responses before it gets more. */
  #isUnread(queuedBytes: number): boolean {
    const bytes = this.#outlet.unsentBytes + queuedBytes
    return bytes >= MAX_UNSENT_BYTES || (bytes >= SMALL_ANSWER_BYTES && this.#memory.answers.isShort)
  }

  #pauseOrResume(): void {
    if (this.#draining) return
    // While only a describing request waits, reading goes on, to notice if its client leaves.
    const isWatching = this.#lateFrame !== null && this.#reader.bufferedBytes === 0
    const full = this.#isFull() || this.#memory.isWaiting || (this.#isLate && !isWatching)
    if (full && !this.#paused) this.#stream.pause()
    else if (!full && this.#paused) {
      this.#memory.resumed()
      this.#stream.resume()
    }
    this.#paused = full
    this.#stream.readsLittle = this.#options.budget.isShort && !this.#memory.isReceiving
    this.#memory.buffered(!full || this.#isUnread(0))
    if (this.#isEndPostponed) this.#onEnd()
  }

  #resumeIfPossible(): void {
    this.#memory.sent()
    this.#beginNextDeferred()
    this.#work()
    this.#endIfDrained()
  }

  #onSent(): void {
    this.#lastActiveMs = this.#options.nowMs()
    if (!this.#stream.destroyed) this.#resumeIfPossible()
  }

  /** Called when the peer has sent its last request. The peer still gets the responses to earlier requests. */
  #onEnd(): void {
    this.#hasPeerEnded = true
    this.#isEndPostponed = this.#paused && !this.#draining
    if (this.#isEndPostponed) return
    this.#lateFrame = null
    if (this.#slots.length === 0 && this.#outlet.isEmpty) this.#stream.end()
    else this.#stopTaking()
  }

  #endIfDrained(): void {
    if (!this.#responds && this.#outlet.isEmpty) this.#stream.end()
    if (!this.#draining || this.#slots.length > 0 || !this.#outlet.isEmpty) return
    if (this.#endsSoon) this.#stream.destroySoon()
    else {
      this.#stream.end()
      this.#closing ??= this.#options.after(CLOSE_MS, () => this.#close())
    }
  }

  #close(): void {
    // Do not close while bytes are unsent, because the peer may still be reading a response.
    if (this.#stream.writableLength === 0) this.#stream.destroy()
    else this.#closing = this.#options.after(CLOSE_MS, () => this.#close())
  }

  /** Drops all requests and responses. Requests in progress free their memory when they are done. */
  #forget(): void {
    this.#hasEnded = true
    for (const each of this.#slots) if (each.done) abandon(each)
    this.#slots = []
    this.#memory.queuedBytes = 0
    // Deferred requests that have not started get no response, so free their memory now.
    for (const slot of this.#deferred.clear()) this.#memory.answered(slot.bytes, slot.room)
  }

  #onClose(): void {
    this.#closing?.cancel()
    this.#reader.close()
    this.#forget()
    this.#outlet.close()
    this.#memory.close()
    this.#abort.abort()
    this.#onDrained?.()
    this.#options.onClosed(this, this.#failure)
  }
}
