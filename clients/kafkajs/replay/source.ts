// The connection of a replay to the cluster: looks up the range, keeps the partitions fetched, and handles their errors.

import type { Logger, RetryOptions } from 'kafkajs'
import { EARLIEST, LATEST, READ_COMMITTED } from '../../../protocol/constants.ts'
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import { keyOf } from '../../cluster/by-topic.ts'
import { EMPTY_BATCH_OFFSETS, type PartitionBuffer } from '../../cluster/fetch/partition-buffer.ts'
import { LONGEST_WAIT_MS } from '../../cluster/fetch/plan.ts'
import { leaderEpochOf } from '../../cluster/fetch/truncation.ts'
import { pause } from '../../cluster/pause.ts'
import { afterIo, ignore, Latch, pauseMsAfter } from '../../cluster/waiting.ts'
import type { DeletedRange, ResolvedRange } from '../../operations/ranges.ts'
import type { Cluster } from '../cluster.ts'
import { kafkajsErrorOf } from '../errors.ts'
import { Fetcher } from '../fetcher.ts'
import type { Emitter } from '../hooks/internals.ts'
import { withoutRepeats } from '../quiet-logger.ts'
import type { MissingRange } from '../replay-types.ts'
import { ArrivalOrder } from './arrival-order.ts'
import { beyondEndError, listOf, missingError, missingOf, nameOf, replayError, truncatedError } from './errors.ts'
import { Lookups } from './lookups.ts'
import type { Order, OrderOwner, Turn } from './order.ts'
import { PartitionReader } from './partition-reader.ts'
import { lookUpRanges, selectedPartitions } from './range.ts'
import type { Settings } from './settings.ts'
import { TimestampOrder } from './timestamp-order.ts'

const RESPONSE_BYTES = 10 * 1024 * 1024
/** Timers and sockets get a turn after this long, even if the application never waits for I/O. */
const BUSY_MS = 5
/** While a loop is fast, the clock is not read for this many messages, because that would slow it down. */
const UNTIMED_MESSAGES = 15
/** Stalls are measured in ticks, so that the time in which the process was suspended does not count. */
const TICK_MS = 250
const TICKS_PER_METADATA = 20
const THROTTLED_WARNING_MS = 240 * TICK_MS
/** About 5 s, in which a broker can repair a corrupt batch from a replica. */
const FETCH_ATTEMPTS = 25

export interface ClientParts {
  readonly cluster: Cluster
  readonly logger: Logger
  readonly instrumentationEmitter: Emitter
  readonly retry: RetryOptions
}

export class Source implements OrderOwner {
  readonly readers = new Map<string, PartitionReader>()
  readonly missing: MissingRange[] = []
  readonly topicIds: Map<string, string>
  readonly partitionCounts: Map<string, number>
  hasRange = false
  readonly #parts: ClientParts
  readonly #settings: Settings
  readonly #lookups: Lookups
  readonly #order: Order
  readonly #fail: (error: unknown) => void
  /** Consecutive failures at one offset. */
  readonly #failures = new Map<PartitionReader, { offset: number; count: number }>()
  readonly #prepared: Promise<void>
  #fetcher: Fetcher | undefined
  #timer: NodeJS.Timeout | undefined
  #fetched = new Latch()
  #isWanted = false
  #isWaiting = false
  #isClosed = false
  #ticks = 0
  #stalledMs = 0
  #throttledMs = 0
  #busySinceMs = 0
  #untimed = 0

  /** `fail` gets the errors that no call of `next` throws. */
  constructor(parts: ClientParts, settings: Settings, fail: (error: unknown) => void) {
    this.#parts = parts
    this.#settings = settings
    this.#fail = fail
    this.topicIds = new Map(settings.resumed?.topicIds)
    this.partitionCounts = new Map(settings.resumed?.partitionCounts)
    this.#lookups = new Lookups(parts.cluster, parts.retry, parts.logger.namespace('Replay'))
    this.#order =
      settings.order === 'timestamp' ? new TimestampOrder(this, settings.maxBufferedBytes) : new ArrivalOrder(this)
    this.#prepared = this.#prepare().catch(fail)
  }

  async #prepare(): Promise<void> {
    await this.#learn()
    const { cluster } = this.#parts
    if (this.#isWanted) cluster.connectAhead(selectedPartitions(cluster, this.#settings), ['fetch'])
    const { ranges, deleted } = await lookUpRanges(this.#parts, this.#lookups, this.#settings)
    this.#skip(deleted)
    for (const range of ranges) this.#add(range)
    this.hasRange = true
    // A replay that is never iterated must not keep the process alive.
    if (!this.#isWanted) await cluster.disconnect()
  }

  #add(range: ResolvedRange): void {
    const { times, resumed, follow = false } = this.#settings
    const { cluster } = this.#parts
    if (!this.partitionCounts.has(range.topic))
      this.partitionCounts.set(range.topic, cluster.partitionsOf(range.topic).length)
    const reader = new PartitionReader(
      { ...range, leaderEpoch: leaderEpochOf(cluster, range) },
      times,
      resumed?.partitions.get(keyOf(range)),
      follow
    )
    this.readers.set(keyOf(range), reader)
    this.#order.add(reader)
  }

  async #start(): Promise<void> {
    this.#isWanted = true
    await this.#prepared
    const { cluster, logger, instrumentationEmitter: emitter } = this.#parts
    const { topics, maxBufferedBytes } = this.#settings
    if (!topics.every(each => cluster.knows(each))) await this.#learn()
    if (this.#isClosed) return
    const order = this.#order
    this.#fetcher = new Fetcher({
      cluster,
      logger: withoutRepeats(logger.namespace('Replay')),
      emitter,
      isolationLevel: READ_COMMITTED,
      topicIds: topics.every(each => cluster.topicIdOf(each) !== undefined) ? this.topicIds : undefined,
      rackId: '',
      minBytes: 1,
      maxBytes: RESPONSE_BYTES,
      maxWaitMs: LONGEST_WAIT_MS,
      maxBufferedBytes,
      fillsResponses: order instanceof ArrivalOrder,
      get maxBytesPerPartition() {
        return order.maxBytesPerPartition
      },
      onFetched: this.#onFetched,
      onFailure: this.#fail
    })
    this.#assign()
    cluster.onMetadata.add(() => this.#onMetadata())
    this.#timer = setInterval(() => this.#tick(), TICK_MS)
  }

  #assign(): void {
    this.#fetcher!.assign(Array.from(this.readers.values(), each => each.buffer))
  }

  readonly #onFetched = ({ key }: PartitionBuffer): void => {
    this.#order.onFetched(this.readers.get(key)!)
    this.#fetched.open()
  }

  /** Asked before each message. If true, the message must come from `next`. */
  mustYield(): boolean {
    if (this.#untimed-- > 0) return false
    if (performance.now() > this.#busySinceMs + BUSY_MS) return true
    this.#untimed = UNTIMED_MESSAGES
    return false
  }

  /** Undefined at the end. */
  async next(current: Turn | undefined): Promise<Turn | undefined> {
    if (!this.#isWanted) await this.#start()
    while (!this.#isClosed) {
      if (performance.now() > this.#busySinceMs + BUSY_MS) {
        await new Promise<void>(resolve => afterIo(resolve))
        this.#busySinceMs = performance.now()
      }
      if (current?.count) return current
      if (this.#fetched.isOpen) this.#fetched = new Latch()
      const turn = await this.#order.next()
      if (turn === undefined && !(await this.#waitForResponse())) break
      if (turn !== undefined) this.#stalledMs = this.#throttledMs = 0
      if (turn?.count) return turn
    }
    return undefined
  }

  /** False if the range has been read. */
  async #waitForResponse(): Promise<boolean> {
    if (this.#isClosed || (!this.#settings.follow && this.#awaited().length === 0)) return false
    this.#isWaiting = true
    await this.#fetched.opened
    this.#isWaiting = false
    return true
  }

  #awaited(): PartitionReader[] {
    return [...this.readers.values()].filter(each => each.count === 0 && each.decodedTo < each.end)
  }

  #tick(): void {
    if (++this.#ticks % TICKS_PER_METADATA === 0 && this.#settings.follow) this.#parts.cluster.refresh().catch(ignore)
    const awaited = this.#isWaiting ? this.#awaited() : []
    if (awaited.length === 0 || this.#fetcher!.isReceiving) return
    if (this.#fetcher!.isThrottled) this.#noteThrottled()
    else this.#stalledMs += TICK_MS
    if (this.#stalledMs < this.#settings.stallTimeout + TICK_MS) return
    const list = listOf(awaited.map(each => `${nameOf(each.buffer)}, offset ${each.decodedTo}`))
    const message = `No broker has delivered these records within ${this.#settings.stallTimeout} ms (stallTimeout): ${list}`
    const isHidden = ({ buffer, decodedTo }: PartitionReader) =>
      buffer.lastStableOffset <= decodedTo && decodedTo < buffer.highWatermark
    const advice = awaited.some(isHidden)
      ? ". A transaction is open; to end before it, set openTransactions: 'stop'"
      : ''
    this.#fail(replayError('ERR_REPLAY_STALLED', message + advice))
  }

  /** Under Apache Kafka's rule, other readers with the same quota can win every turn, and a batch above the quota's window
   *  never arrives. */
  #noteThrottled(): void {
    this.#throttledMs += TICK_MS
    if (this.#throttledMs % THROTTLED_WARNING_MS !== 0) return
    const message = `A fetch quota has delayed the next records for ${this.#throttledMs} ms`
    this.#parts.logger.namespace('Replay').warn(message, { topics: this.#settings.topics })
  }

  async #learn(): Promise<void> {
    await this.#lookups.learn(this.#settings.topics)
    const change = this.#changeOfIds()
    if (change !== undefined) throw change
  }

  /** Notes the ids that are new. Brokers before Apache Kafka 2.8 have none. */
  #changeOfIds(): Error | undefined {
    for (const topic of this.#settings.topics) {
      const id = this.#parts.cluster.topicIdOf(topic)
      if (id === undefined) continue
      const known = this.topicIds.get(topic) ?? id
      this.topicIds.set(topic, known)
      if (known === id) continue
      const message = `The offsets belong to another topic named ${topic}: its id was ${known}, and is ${id}`
      return replayError('ERR_REPLAY_LOG_CHANGED', message)
    }
    return undefined
  }

  #onMetadata(): void {
    const refusal = this.#lookups.refusalOf(this.#settings.topics) ?? this.#changeOfIds()
    if (refusal !== undefined) this.#fail(refusal)
    if (this.#isClosed || !this.#settings.follow) return
    const added = selectedPartitions(this.#parts.cluster, this.#settings).filter(each => !this.readers.has(keyOf(each)))
    for (const each of added) this.#add({ ...each, from: 0, to: 0, stableTo: 0, laterFrom: 0, skipped: [] })
    if (added.length > 0) this.#assign()
  }

  wake(reader: PartitionReader): void {
    this.#fetcher!.wake(reader.buffer)
  }

  async recover(reader: PartitionReader): Promise<void> {
    const { buffer } = reader
    const { truncatedAt } = buffer.failure!
    const failure = kafkajsErrorOf(buffer.failure)
    const offset = buffer.fetchOffset!
    if (truncatedAt !== undefined) throw truncatedError(buffer, truncatedAt)
    const isOutOfRange = failure.type === 'OFFSET_OUT_OF_RANGE'
    const start = isOutOfRange ? await this.#startOf(buffer, offset) : offset
    if (start > offset) {
      const to = Math.min(start, reader.to, offset + EMPTY_BATCH_OFFSETS)
      this.#skip([{ topic: buffer.topic, partition: buffer.partition, from: offset, to, certain: true }])
      buffer.append(emptyBatch(offset, to, -1), null)
    } else {
      const earlier = this.#failures.get(reader)
      const count = earlier?.offset === offset ? earlier.count + 1 : 1
      if (count > FETCH_ATTEMPTS || !(failure.retriable || isOutOfRange)) throw failure
      this.#failures.set(reader, { offset, count })
      await pause(pauseMsAfter(count))
    }
    buffer.failure = undefined
    this.#onFetched(buffer)
    this.wake(reader)
  }

  /** Throws if `offset` is beyond the other end of the log. */
  async #startOf(buffer: PartitionBuffer, offset: number): Promise<number> {
    const [end] = await this.#lookups.offsetsAt([buffer], LATEST)
    if (end! < offset) throw beyondEndError(buffer, offset, end!)
    const [start] = await this.#lookups.offsetsAt([buffer], EARLIEST)
    return start!
  }

  #skip(deleted: DeletedRange[]): void {
    const { allowMissing } = this.#settings
    const refused = deleted.filter(each => (each.certain ? allowMissing !== true : !allowMissing))
    if (refused.length > 0) throw missingError(refused)
    for (const each of deleted) this.missing.push(missingOf(each))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#fetcher?.close()
    this.#fetched.open()
    this.#parts.cluster.close()
  }
}
