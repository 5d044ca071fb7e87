// One partition of a replay: selects the messages of the range, and tracks how far the application has taken them.
import type { KafkaMessage } from 'kafkajs'
import { PartitionBuffer } from '../../cluster/fetch/partition-buffer.ts'
import { isWithin, type ResolvedRange, type Times } from '../../operations/ranges.ts'
import { type Coverage, isCovered, startFor, withScan } from './coverage.ts'

export class PartitionReader {
  readonly buffer: PartitionBuffer
  readonly from: number
  /** Infinite if the replay follows new records. */
  readonly to: number
  /** The offset after the decoded records. */
  decodedTo: number
  readonly #initialEnd: number
  readonly #times: Times
  readonly #covered: Coverage
  #messages: KafkaMessage[] = []
  #index = 0
  #firstLater: number

  constructor(
    range: ResolvedRange & { readonly leaderEpoch: number },
    times: Times,
    covered: Coverage | undefined,
    follows: boolean
  ) {
    this.from = range.from
    this.to = follows ? Number.POSITIVE_INFINITY : range.to
    this.decodedTo = range.from
    this.#initialEnd = range.to
    this.#times = times
    this.#covered = covered ?? { offset: range.from, scans: [] }
    this.buffer = new PartitionBuffer(range)
    this.buffer.moveTo(range.from)
    this.buffer.fetchEnd = this.to
    this.buffer.skipped = range.skipped
    const offset = Math.max(range.to, startFor(this.#covered, Number.NEGATIVE_INFINITY))
    this.buffer.required = { offset, leaderEpoch: range.leaderEpoch }
    // The skipped records may be later ones.
    const gap = range.laterFrom < range.to ? range.skipped.find(each => each.to > range.laterFrom) : undefined
    this.#firstLater = Math.max(range.from, range.laterFrom, gap?.from ?? Number.POSITIVE_INFINITY)
  }

  /** The epoch of a leader whose log had everything that is covered. */
  get leaderEpoch(): number {
    return Math.max(this.buffer.required!.leaderEpoch, this.buffer.checkedEpoch)
  }

  /** The end of what is known to be readable. */
  get end(): number {
    return Math.min(this.to, Math.max(this.#initialEnd, this.buffer.lastStableOffset, this.decodedTo))
  }

  /** The number of decoded messages that have not been taken. */
  get count(): number {
    return this.#messages.length - this.#index
  }

  /** The offset of the next message for the application. */
  get offset(): number {
    return this.count > 0 ? Number(this.#messages[this.#index]!.offset) : this.decodedTo
  }

  get coverage(): Coverage {
    return withScan(this.#covered, { offset: this.offset, before: this.#times.before }, this.#firstLater)
  }

  timestampAt(index: number): number {
    return Number(this.#messages[this.#index + index]!.timestamp)
  }

  /** Takes the committed messages up to `endOffset`, after all earlier ones have been taken. */
  accept(messages: KafkaMessage[], endOffset: number): void {
    const { since, before } = this.#times
    const hasTimes = Number.isFinite(since) || Number.isFinite(before) || this.#covered.scans.length > 0
    const hasOthers = endOffset > this.to || Number(messages[0]?.offset) < this.decodedTo
    this.#messages = hasTimes || hasOthers ? messages.filter(each => this.#selects(each)) : messages
    this.#index = 0
    this.decodedTo = Math.min(endOffset, this.to)
  }

  #selects(message: KafkaMessage): boolean {
    const offset = Number(message.offset)
    const timestamp = Number(message.timestamp)
    if (offset < this.decodedTo || offset >= this.to) return false
    if (timestamp >= this.#times.before) this.#firstLater = Math.min(this.#firstLater, offset)
    return isWithin(this.#times, timestamp) && !isCovered(this.#covered, offset, timestamp)
  }

  take(): KafkaMessage {
    const message = this.#messages[this.#index++]!
    // The messages keep a whole response in memory.
    if (this.count === 0) {
      this.#messages = []
      this.#index = 0
    }
    return message
  }
}
