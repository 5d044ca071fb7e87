// The sends that have not ended. Each has one deadline, whatever it waits for, and together they have a memory limit.
// Limits that the application sets are hard. The defaults apply only to a producer that makes no progress.
import type { RecordMetadata } from 'kafkajs'
import type { Failure } from '../../kafkajs/errors.ts'
import { kafkajs } from '../../kafkajs/hooks/stock.ts'
import { isMemoryLow } from './free-memory.ts'

/** For the promise and the other objects of a send. */
const SEND_OVERHEAD_BYTES = 256
/** Deadlines are checked at least this often, which also ends the timer of a producer that has become idle. */
const LONGEST_CHECK_MS = 1000
const SHORTEST_CHECK_MS = 20
/** The default memory limit applies after this time without an acknowledgement. */
const STALL_MS = 5000
/** Beyond the default limit, the free memory is measured after each such amount. */
const MEASURED_BYTES = 4 * 1024 * 1024

export interface Limits {
  readonly timeoutMs: number
  readonly maxBytes: number
  readonly isTimeoutHard: boolean
  readonly isSizeHard: boolean
}

interface Listener {
  onRejected(error: unknown): void
  /** Called after sends have missed their deadlines. */
  onExpiry(error: Error): void
}

export interface Settings {
  readonly acks: number
  readonly timeout: number
  readonly compression: number
}

export class Send {
  readonly settings: Settings
  /** On the clock of `OpenSends`. */
  readonly calledMs: number
  readonly outcome: Promise<RecordMetadata[]>
  bytes = 0
  hasEnded = false
  /** A partition of this send that has failed. While it does, the progress of others does not extend the deadline. */
  blockedBy: { readonly isFailing: boolean; readonly progressMs: number } | undefined
  /** Its neighbours among the open sends. */
  earlier: Send | undefined
  later: Send | undefined
  readonly #owner: OpenSends
  #results: RecordMetadata[] | undefined
  #parts = 0
  #openParts = 0
  #error: Error | undefined
  #resolve!: (results: RecordMetadata[]) => void
  #reject!: (error: unknown) => void

  constructor(owner: OpenSends, settings: Settings) {
    this.#owner = owner
    this.calledMs = owner.nowMs()
    this.settings = settings
    this.outcome = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /** A send has one part for each of its partitions, and ends when all of them have ended. */
  expectParts(count: number): void {
    this.#parts = count
    this.#setOpenParts(count)
  }

  /** For an open part that is divided. Returns the index of the new part. */
  addPart(): number {
    this.#openParts++
    return this.#parts++
  }

  #setOpenParts(count: number): void {
    this.#openParts = count
    if (count > 0) return
    if (this.#error !== undefined) {
      this.fail(this.#error)
      return
    }
    this.#owner.remove(this)
    this.#resolve(this.#results ?? [])
  }

  /** There is no result with acks 0. */
  confirmPart(index: number, result: RecordMetadata | undefined): void {
    if (result !== undefined) {
      this.#results ??= new Array(this.#parts)
      this.#results[index] = result
    }
    this.#setOpenParts(this.#openParts - 1)
  }

  failPart(error: Error): void {
    this.#error ??= error
    this.#setOpenParts(this.#openParts - 1)
  }

  fail(error: unknown): void {
    if (this.hasEnded) return
    this.#owner.listener.onRejected(this.#error ?? error)
    this.#owner.remove(this)
    this.#reject(this.#error ?? error)
  }
}

export class OpenSends {
  readonly listener: Listener
  /** The latest error that was retried, to explain a missed deadline. */
  #lastFailure: { error: Failure; ms: number } | undefined
  readonly #limits: Limits
  /** A linked list, in the order of the calls. The replaced tables of a long-lived Set would keep ended sends alive until
   *  a full garbage collection. */
  #first: Send | undefined
  #last: Send | undefined
  #bytes = 0
  #timer: NodeJS.Timeout | undefined
  #checkDueMs = Number.POSITIVE_INFINITY
  #suspendedMs = 0
  /** The time of the last acknowledgement, or the end of the pause that its quota has demanded. */
  #progressMs = 0
  #busySinceMs = 0
  #unmeasuredBytes = Number.POSITIVE_INFINITY
  #isMemoryLow = false

  constructor(limits: Limits, listener: Listener) {
    this.#limits = limits
    this.listener = listener
  }

  /** Without a hard timeout, this clock stops while the check is overdue: the process is then suspended or blocked. */
  nowMs(): number {
    if (this.#limits.isTimeoutHard) return performance.now()
    return Math.min(performance.now() - this.#suspendedMs, this.#checkDueMs)
  }

  noteProgress(throttleMs: number): void {
    this.#progressMs = Math.max(this.#progressMs, this.nowMs() + throttleMs)
  }

  add(settings: Settings): Send {
    const send = new Send(this, settings)
    if (this.#last === undefined) {
      this.#first = send
      this.#busySinceMs = send.calledMs
    } else this.#last.later = send
    send.earlier = this.#last
    this.#last = send
    if (this.#timer === undefined) this.#checkIn(this.#limits.timeoutMs)
    return send
  }

  /** Returns an error if the send exceeds the limit. A send of any size is accepted if it is the only one. */
  reserve(send: Send, messageBytes: number): Error | undefined {
    const bytes = messageBytes + SEND_OVERHEAD_BYTES
    const { maxBytes } = this.#limits
    if (this.#bytes > 0 && this.#bytes + bytes > maxBytes && !this.#mayExceedLimit(send, bytes)) {
      return new kafkajs.KafkaJSError(
        `The producer's buffer is full: ${this.#bytes} bytes wait for acknowledgement, and maxBufferedBytes is ${maxBytes}. Nothing of this send was written`
      )
    }
    send.bytes = bytes
    this.#bytes += bytes
    return undefined
  }

  #mayExceedLimit({ calledMs }: Send, bytes: number): boolean {
    const stalledMs = Math.min(calledMs, this.#checkDueMs) - Math.max(this.#progressMs, this.#busySinceMs)
    if (this.#limits.isSizeHard || stalledMs > STALL_MS) return false
    this.#unmeasuredBytes += bytes
    if (this.#unmeasuredBytes >= MEASURED_BYTES) {
      this.#unmeasuredBytes = 0
      this.#isMemoryLow = isMemoryLow(this.#bytes + bytes)
    }
    return !this.#isMemoryLow
  }

  remove(send: Send): void {
    if (send.hasEnded) return
    send.hasEnded = true
    this.#bytes -= send.bytes
    const { earlier, later } = send
    if (earlier === undefined) this.#first = later
    else earlier.later = later
    if (later === undefined) this.#last = earlier
    else later.earlier = earlier
    send.earlier = send.later = undefined
  }

  /** The caller may remove the send that it has just got. */
  *#all(): Generator<Send> {
    for (let send = this.#first; send !== undefined; ) {
      const { later } = send
      yield send
      send = later
    }
  }

  noteFailure(error: Failure): void {
    this.#lastFailure = { error, ms: this.nowMs() }
  }

  /** Resolves when the sends that were called until now have ended. */
  async idle(): Promise<void> {
    await Promise.allSettled(Array.from(this.#all(), each => each.outcome))
    if (this.#first === undefined) this.#endTimer()
  }

  get isEmpty(): boolean {
    return this.#first === undefined
  }

  #checkIn(ms: number): void {
    const boundedMs = Math.min(Math.max(ms, SHORTEST_CHECK_MS), LONGEST_CHECK_MS)
    this.#checkDueMs = this.nowMs() + boundedMs
    this.#timer = setTimeout(() => this.#expire(), boundedMs)
  }

  #endTimer(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#suspendedMs = performance.now() - this.nowMs()
    this.#checkDueMs = Number.POSITIVE_INFINITY
  }

  #expire(): void {
    this.#endTimer()
    const { timeoutMs, isTimeoutHard } = this.#limits
    const expiredMs = this.nowMs() - timeoutMs
    let nextMs = LONGEST_CHECK_MS
    let error: Error | undefined
    for (const send of this.#all()) {
      if (send.calledMs > expiredMs) {
        if (isTimeoutHard) nextMs = Math.ceil(send.calledMs - expiredMs)
        break
      }
      const { blockedBy } = send
      const progressMs = blockedBy?.isFailing ? Math.min(blockedBy.progressMs, this.#progressMs) : this.#progressMs
      if (!isTimeoutHard && progressMs > expiredMs) continue
      error ??= this.#timeoutOf(send)
      send.fail(error)
    }
    if (this.#first !== undefined) this.#checkIn(nextMs)
    if (error !== undefined) this.listener.onExpiry(error)
  }

  /** Of the class with which kafkajs ends a send in an outage, so that applications treat both alike. */
  #timeoutOf({ calledMs }: Send): Error {
    const last = this.#lastFailure
    const reason = last !== undefined && last.ms >= calledMs ? `. The last error was: ${last.error.message}` : ''
    const timeout = new kafkajs.KafkaJSRequestTimeoutError(
      `The send was not acknowledged within the deliveryTimeout of ${this.#limits.timeoutMs} ms${reason}`
    )
    return new kafkajs.KafkaJSNumberOfRetriesExceeded(timeout, { retryCount: 0, retryTime: 0 })
  }
}
