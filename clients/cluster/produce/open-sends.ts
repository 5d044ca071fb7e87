// The sends that have not ended. Each has one deadline, whatever it waits for, and together they have a memory limit.
// Limits that the application sets are hard. The defaults apply only to a producer that makes no progress.
import { MoldauError } from '../../../protocol/failure.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { Latch } from '../waiting.ts'
import type { Limits } from './context.ts'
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

export type PartitionResponse = ResponseOf<typeof produce>['responses'][number]['partitionResponses'][number]

export interface Settings {
  readonly acks: number
  readonly timeout: number
  readonly compression: number
}

/** `cause` is the last error that was retried, if any. */
export class MissedDeadline extends MoldauError {
  readonly timeoutMs: number

  constructor(timeoutMs: number, cause: Error | undefined) {
    super('ERR_TIMEOUT', `no acknowledgement within ${timeoutMs} ms${cause ? `: ${cause.message}` : ''}`, { cause })
    this.timeoutMs = timeoutMs
  }
}

/** An interface extends this class to receive the outcome. */
export abstract class Send {
  readonly settings: Settings
  /** On the clock of `OpenSends`. */
  readonly calledMs: number
  reservedBytes = 0
  hasEnded = false
  /** Its neighbours among the open sends. */
  earlier: Send | undefined
  later: Send | undefined
  /** Opens when this send and all earlier ones have ended. */
  drained: Latch | undefined
  protected partCount = 0
  readonly #owner: OpenSends
  #openParts = 0
  #error: Error | undefined

  constructor(owner: OpenSends, settings: Settings) {
    this.#owner = owner
    this.calledMs = owner.nowMs()
    this.settings = settings
    owner.add(this)
  }

  /** Called for each part, except with acks 0. `offset` is that of its first record. */
  onStored?(index: number, topic: string, response: PartitionResponse, offset: number): void
  protected abstract onSuccess(): void
  protected abstract onFailure(error: unknown): void

  /** A send has one part for each of its partitions, and ends when all of them have ended. */
  expectParts(count: number): void {
    this.partCount = this.#openParts = count
    if (count === 0) this.#end()
  }

  /** For an open part that is divided. Returns the index of the new part. */
  addPart(): number {
    this.#openParts++
    return this.partCount++
  }

  endPart(error?: Error): void {
    this.#error ??= error
    if (--this.#openParts === 0) this.#end()
  }

  #end(): void {
    if (this.#error !== undefined) this.fail(this.#error)
    else if (this.#owner.remove(this)) this.onSuccess()
  }

  fail(error: unknown): void {
    if (this.#owner.remove(this)) this.onFailure(this.#error ?? error)
  }
}

export class OpenSends {
  /** The latest error that was retried, to explain a missed deadline. */
  #lastFailure: { error: Error; ms: number } | undefined
  readonly #limits: Limits
  readonly #onExpiry: (error: Error) => void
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
  /** When a large request was last taken to be on its way. */
  #transferMs = 0
  #busySinceMs = 0
  #unmeasuredBytes = Number.POSITIVE_INFINITY
  #isMemoryLow = false

  /** `onExpiry` is called after sends have missed their deadlines. */
  constructor(limits: Limits, onExpiry: (error: Error) => void) {
    this.#limits = limits
    this.#onExpiry = onExpiry
  }

  /** Without a hard timeout, this clock stops while the check is overdue: the process is then suspended or blocked. */
  nowMs(): number {
    if (this.#limits.isTimeoutHard) return performance.now()
    return Math.min(performance.now() - this.#suspendedMs, this.#checkDueMs)
  }

  noteProgress(throttleMs: number): void {
    this.#progressMs = Math.max(this.#progressMs, this.nowMs() + throttleMs)
  }

  noteTransfer(): void {
    this.#transferMs = this.nowMs()
  }

  add(send: Send): void {
    if (this.#last === undefined) {
      this.#first = send
      this.#busySinceMs = send.calledMs
    } else this.#last.later = send
    send.earlier = this.#last
    this.#last = send
    if (this.#timer === undefined) this.#checkIn(this.#limits.timeoutMs)
  }

  /** Returns an error if the send exceeds the limit. A send of any size is accepted if it is the only one. */
  reserve(send: Send, messageBytes: number): Error | undefined {
    const bytes = messageBytes + SEND_OVERHEAD_BYTES
    const { maxBytes } = this.#limits
    if (this.#bytes > 0 && this.#bytes + bytes > maxBytes && !this.#mayExceedLimit(send, bytes)) {
      return new MoldauError(
        'ERR_LIMIT',
        `The producer's buffer is full: ${this.#bytes} bytes wait for acknowledgement, and maxBufferedBytes is ${maxBytes}. Nothing of this send was written`
      )
    }
    send.reservedBytes = bytes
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

  /** Returns false if the send had ended before. */
  remove(send: Send): boolean {
    if (send.hasEnded) return false
    send.hasEnded = true
    this.#bytes -= send.reservedBytes
    const { earlier, later } = send
    if (earlier === undefined) this.#first = later
    else earlier.later = later
    if (later === undefined) this.#last = earlier
    else later.earlier = earlier
    send.earlier = send.later = undefined
    if (send.drained !== undefined) void this.#drainedUpTo(earlier).then(() => send.drained!.open())
    return true
  }

  /** In the order of their calls. */
  *all(): Generator<Send> {
    for (let send = this.#first; send !== undefined; send = send.later) yield send
  }

  noteFailure(error: Error): void {
    this.#lastFailure = { error, ms: this.nowMs() }
  }

  /** Resolves when the sends that were called until now have ended. */
  async idle(): Promise<void> {
    await this.#drainedUpTo(this.#last)
    if (this.#first === undefined) this.#endTimer()
  }

  async #drainedUpTo(send: Send | undefined): Promise<void> {
    if (send === undefined) return
    send.drained ??= new Latch()
    await send.drained.opened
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
    const isStalled = isTimeoutHard || Math.max(this.#progressMs, this.#transferMs) <= expiredMs
    let error: Error | undefined
    while (isStalled && this.#first !== undefined && this.#first.calledMs <= expiredMs) {
      const last = this.#lastFailure
      error ??= new MissedDeadline(timeoutMs, last && last.ms >= this.#first.calledMs ? last.error : undefined)
      this.#first.fail(error)
    }
    if (this.#first !== undefined && this.#timer === undefined)
      this.#checkIn(isTimeoutHard ? Math.ceil(this.#first.calledMs - expiredMs) : LONGEST_CHECK_MS)
    if (error !== undefined) this.#onExpiry(error)
  }
}
