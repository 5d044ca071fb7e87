// The sends that have not ended. Each has one deadline, whatever it waits for, and together they have a memory limit.
import type { RecordMetadata } from 'kafkajs'
import { type Failure, kafkajs } from '../internals.ts'

/** For the promise and the other objects of a send. */
const SEND_OVERHEAD_BYTES = 256
/** Deadlines are checked at least this often, which also ends the timer of a producer that has become idle. */
const LONGEST_CHECK_MS = 1000
const SHORTEST_CHECK_MS = 20

export interface Limits {
  readonly timeoutMs: number
  readonly maxBytes: number
}

export interface Settings {
  readonly acks: number
  readonly timeout: number
  readonly compression: number
}

export class Send {
  readonly id: number
  readonly settings: Settings
  readonly calledMs = performance.now()
  readonly outcome: Promise<RecordMetadata[]>
  bytes = 0
  hasEnded = false
  readonly #owner: OpenSends
  readonly #results: RecordMetadata[] = []
  #parts = 0
  #openParts = 0
  #error: Error | undefined
  #resolve!: (results: RecordMetadata[]) => void
  #reject!: (error: unknown) => void

  constructor(owner: OpenSends, id: number, settings: Settings) {
    this.#owner = owner
    this.id = id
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
    this.#owner.remove(this)
    if (this.#error === undefined) this.#resolve(this.#results)
    else this.#reject(this.#error)
  }

  /** There is no result with acks 0. */
  confirmPart(index: number, result: RecordMetadata | undefined): void {
    if (result !== undefined) this.#results[index] = result
    this.#setOpenParts(this.#openParts - 1)
  }

  failPart(error: Error): void {
    this.#error ??= error
    this.#setOpenParts(this.#openParts - 1)
  }

  fail(error: unknown): void {
    this.#owner.remove(this)
    this.#reject(this.#error ?? error)
  }
}

export class OpenSends {
  /** The latest error that was retried, to explain a missed deadline. */
  #lastFailure: { error: Failure; ms: number } | undefined
  readonly #limits: Limits
  readonly #onExpiry: (error: Error) => void
  /** In the order of their deadlines. */
  readonly #sends = new Set<Send>()
  #bytes = 0
  #nextId = 0
  #timer: NodeJS.Timeout | undefined

  constructor(limits: Limits, onExpiry: (error: Error) => void) {
    this.#limits = limits
    this.#onExpiry = onExpiry
  }

  add(settings: Settings): Send {
    const send = new Send(this, this.#nextId++, settings)
    this.#sends.add(send)
    if (this.#timer === undefined) this.#checkIn(this.#limits.timeoutMs)
    return send
  }

  /** Returns an error if the send exceeds the limit. A send of any size is accepted if it is the only one. */
  reserve(send: Send, messageBytes: number): Error | undefined {
    const bytes = messageBytes + SEND_OVERHEAD_BYTES
    const { maxBytes } = this.#limits
    if (this.#bytes > 0 && this.#bytes + bytes > maxBytes) {
      return new kafkajs.KafkaJSError(
        `The producer's buffer is full: ${this.#bytes} bytes wait for acknowledgement, and maxBufferedBytes is ${maxBytes}. Nothing of this send was written`
      )
    }
    send.bytes = bytes
    this.#bytes += bytes
    return undefined
  }

  remove(send: Send): void {
    if (this.#sends.delete(send)) this.#bytes -= send.bytes
    send.hasEnded = true
  }

  noteFailure(error: Failure): void {
    this.#lastFailure = { error, ms: performance.now() }
  }

  /** Resolves when the sends that were called until now have ended. */
  async idle(): Promise<PromiseSettledResult<unknown>[]> {
    const outcomes = await Promise.allSettled(Array.from(this.#sends, each => each.outcome))
    if (this.#sends.size === 0) {
      clearTimeout(this.#timer)
      this.#timer = undefined
    }
    return outcomes
  }

  #checkIn(ms: number): void {
    this.#timer = setTimeout(() => this.#expire(), Math.min(Math.max(ms, SHORTEST_CHECK_MS), LONGEST_CHECK_MS))
  }

  #expire(): void {
    this.#timer = undefined
    const nowMs = performance.now()
    let error: Error | undefined
    for (const send of this.#sends) {
      const leftMs = send.calledMs + this.#limits.timeoutMs - nowMs
      if (leftMs > 0) {
        this.#checkIn(Math.ceil(leftMs))
        break
      }
      error ??= this.#timeoutOf(send)
      send.fail(error)
    }
    if (error !== undefined) this.#onExpiry(error)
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
