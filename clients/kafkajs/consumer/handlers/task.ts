// Gives the next batch of one partition to `eachMessage` or `eachBatch`, and advances the partition's position.
import type { Batch, EachBatchHandler, EachMessageHandler, KafkaMessage, Logger } from 'kafkajs'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { errorText } from '../../../cluster/error-text.ts'
import { afterIo } from '../../../cluster/waiting.ts'
import { type Decoded, read } from '../../decoding/read.ts'
import type { Failure } from '../../errors.ts'
import { errorOf } from '../../errors.ts'
import { PlainBatch } from '../../hooks/internals.ts'
import { kafkajs } from '../../hooks/stock.ts'
import type { Selection } from '../controls.ts'
import type { AssignedPartition } from '../group/assigned-partition.ts'
import type { Generation } from '../group/generation.ts'
import { requiresRejoin } from '../group/membership.ts'
import type { Positions } from '../group/positions.ts'
import type { RunSettings } from '../settings.ts'

/** `eachMessage` gets its records in portions of about this many, so that few decoded messages are alive at a time. */
const MESSAGES_PER_TASK = 1000
/** Handlers that await no I/O would block timers and sockets for as long as there are buffered records. */
const YIELD_MS = 8
/** Reading the clock after each message would cost a fast handler a sixth of its throughput. So the number of messages
 *  between two readings doubles up to this limit, for as long as they take less than `FAST_MS` together. */
const MAX_STRIDE = 16
const FAST_MS = 0.2

export interface TaskOwner {
  readonly settings: RunSettings
  readonly logger: Logger
  /** False once the application has called stop(). */
  readonly isRunning: boolean
  readonly positions: Pick<Positions, 'areResolvedByHandler'>
  /** When a task last let the event loop run. */
  yieldedMs: number
  progressAt: number | null
  setPaused(selections: Selection[], isPaused: boolean): void
  update(partition: AssignedPartition): void
}

export interface HandlerFailure {
  readonly error: Failure
  /** The offsets of the messages that may have caused it: all that the handler has got and not resolved. */
  readonly offsets: number[]
}

/** The messages that a limit has left over, so that a large record batch is decoded only once. */
export const rests = new WeakMap<AssignedPartition, { position: number; seeks: number; decoded: Decoded }>()

export class Task {
  readonly generation: Generation
  readonly partition: AssignedPartition
  hasCalledHandler = false
  /** True while the task waits for the coordinator before or after a call of the handler. */
  isWaiting = false
  /** What the handler has paused. */
  readonly paused: Selection[] = []
  readonly #owner: TaskOwner
  #hasEnded = false
  #hasResolved = false
  /** True if `isRunning()` has returned false, or `heartbeat()` has rejected. */
  #isToldToStop = false
  #progressMs = performance.now()
  #notedPosition = -1
  #stampedPosition: number

  constructor(owner: TaskOwner, generation: Generation, partition: AssignedPartition) {
    this.#owner = owner
    this.generation = generation
    this.partition = partition
    this.#stampedPosition = partition.position
  }

  /** When the handler was last seen to advance the position or call `heartbeat()`. */
  get progressMs(): number {
    if (this.partition.position !== this.#notedPosition) this.#noteProgress()
    return this.#progressMs
  }

  /** Updates the time of the partition's last progress. Too slow for each message. */
  stampProgress(): void {
    if (this.partition.position === this.#stampedPosition) return
    this.#stampedPosition = this.partition.position
    this.partition.progressAt = Date.now()
    this.#owner.progressAt = this.partition.progressAt
  }

  get #mayContinue(): boolean {
    const { isPaused, seek, revokedMs } = this.partition
    return !this.generation.isEnding && !isPaused && seek === undefined && revokedMs === undefined
  }

  /** The batch has at most `limit` messages. Rejects only for errors that are not the handler's. */
  async run(limit: number): Promise<HandlerFailure | undefined> {
    const { partition } = this
    const { emitter, eachMessage, eachBatch, maxBytesPerPartition } = this.#owner.settings
    // Applications size their batches with either limit of a fetch.
    const maxBytes = Math.min(maxBytesPerPartition, this.#owner.settings.maxBytes)
    const maxMessages = eachMessage ? MESSAGES_PER_TASK : limit
    if (this.generation.heartbeats.mayHaveExpired) await this.#yield()
    // A commit of the starting position, or a renewed one, must not follow an offset that the handler commits in a transaction.
    if (partition.uncommittedStart === partition.position || partition.isRenewing)
      await this.#waitFor(this.generation.commits.idle())
    const rest = rests.get(partition)
    rests.delete(partition)
    const isRestNext = rest?.position === partition.position && rest.seeks === partition.seeks
    const decoded = await (isRestNext
      ? rest.decoded
      : read(partition.buffer, partition.position, { maxBytes, maxMessages }))
    if (!this.#mayContinue) return undefined
    if (decoded.rawMessages.length === 0) {
      partition.position = decoded.endOffset
      return undefined
    }
    const batch = batchOf(partition, truncated(decoded, limit))
    const lastOffset = Number(batch.messages.at(-1)?.offset)
    // A shorter rest is decoded again, together with the following records.
    if (decoded.messages.length >= 2 * limit)
      rests.set(partition, { position: lastOffset + 1, seeks: partition.seeks, decoded: restOf(decoded, limit) })
    const summary = summaryOf(batch)
    const startMs = Date.now()
    emitter.emit('consumer.start_batch_process', summary)
    let failure: HandlerFailure | undefined
    this.hasCalledHandler = !batch.isEmpty()
    if (this.hasCalledHandler) partition.deliveredTo = lastOffset + 1
    if (batch.isEmpty()) partition.position = decoded.endOffset
    else if (eachMessage) failure = await this.#eachMessage(eachMessage, batch.messages)
    else if (eachBatch) failure = await this.#eachBatch(eachBatch, batch)
    this.#hasEnded = true
    if (!failure) emitter.emit('consumer.end_batch_process', { ...summary, duration: Date.now() - startMs })
    if (partition.position <= lastOffset || partition.seek) partition.buffer.clearIfModified()
    if (this.#noteProgress()) await this.#yield()
    return failure
  }

  /** Returns true if it is time to yield. */
  #noteProgress(): boolean {
    this.#notedPosition = this.partition.position
    this.#progressMs = performance.now()
    return this.#progressMs > this.#owner.yieldedMs + YIELD_MS
  }

  async #yield(): Promise<void> {
    const { heartbeats, fail } = this.generation
    await new Promise<void>(afterIo)
    if (heartbeats.mayHaveExpired) await this.#waitFor(heartbeats.sendIfDue().catch(fail))
    else this.#owner.yieldedMs = performance.now()
  }

  async #waitFor(request: Promise<unknown>): Promise<void> {
    this.isWaiting = true
    try {
      await request
    } finally {
      this.isWaiting = false
      this.#noteProgress()
    }
  }

  readonly heartbeat = async (): Promise<void> => {
    this.#noteProgress()
    try {
      if (!this.#hasEnded) await this.generation.checkMembership(this.partition, this.#hasResolved)
    } catch (error) {
      this.#isToldToStop = true
      throw error
    }
  }

  readonly #pause = (): (() => void) => {
    const selection = { topic: this.partition.topic, partitions: [this.partition.partition] }
    this.paused.push(selection)
    this.#owner.setPaused([selection], true)
    return () => this.#owner.setPaused([selection], false)
  }

  async #eachMessage(handler: EachMessageHandler, messages: KafkaMessage[]): Promise<HandlerFailure | undefined> {
    const { topic, partition } = this.partition
    const { commits } = this.generation
    const { autoCommit, autoCommitInterval, autoCommitThreshold } = this.#owner.settings
    const mayCommit = autoCommit && Number.isFinite(Math.min(autoCommitInterval, autoCommitThreshold))
    // Parsing each offset is slow.
    const firstOffset = Number(messages[0]!.offset)
    const hasGaps = Number(messages.at(-1)!.offset) - firstOffset >= messages.length
    let stride = 1
    for (let index = 0; index < messages.length && this.#mayContinue; index++) {
      const message = messages[index]!
      const offset = hasGaps ? Number(message.offset) : firstOffset + index
      try {
        await handler({ topic, partition, message, heartbeat: this.heartbeat, pause: this.#pause })
      } catch (error) {
        return { error: this.#report('eachMessage', error, String(offset)), offsets: [offset] }
      }
      this.partition.position = offset + 1
      this.partition.hasManualCommit = false
      if (index % stride === 0) {
        const previousMs = this.#progressMs
        if (this.#noteProgress()) await this.#yield()
        stride = this.#progressMs - previousMs < FAST_MS ? Math.min(2 * stride, MAX_STRIDE) : 1
      }
      if (mayCommit && commits.isDue && !this.generation.isEnding) await this.#waitFor(commits.commitPositions())
    }
    return undefined
  }

  readonly #isRunning = (): boolean => {
    this.#isToldToStop ||= !this.#owner.isRunning
    return this.#owner.isRunning
  }

  /** After a stop, a pause or a rebalance, a return does not show that the batch is finished. The exception is a handler
   *  that neither resolves offsets nor was told to stop: it would repeat a finished batch at each of them. */
  get #mayHaveLeftEarly(): boolean {
    const isInterrupted = !this.#mayContinue || this.paused.length > 0
    return this.#isToldToStop || (isInterrupted && this.#owner.positions.areResolvedByHandler)
  }

  async #eachBatch(handler: EachBatchHandler, batch: Batch): Promise<HandlerFailure | undefined> {
    const { partition, generation } = this
    const { seeks } = partition
    // The handler may change its array.
    const messages = [...batch.messages]
    const lastVisible = Number(messages.at(-1)!.offset)
    const endOffset = Number(batch.lastOffset()) + 1
    const isStale = (): boolean => partition.seeks !== seeks
    const resolveOffset = (given: string): void => {
      const offset = Number(BigInt(String(given)))
      if (this.#hasEnded && isStale()) return
      this.#hasResolved = true
      this.#owner.positions.areResolvedByHandler = true
      // Only transaction markers and aborted records follow the last message.
      partition.position = offset === lastVisible ? endOffset : Math.max(0, offset + 1)
      if (this.#hasEnded) this.#owner.update(partition)
    }
    try {
      await handler({
        batch,
        resolveOffset,
        heartbeat: this.heartbeat,
        pause: this.#pause,
        commitOffsetsIfNecessary: async offsets => {
          if (!generation.owns(partition)) throw errorOf(ErrorCode.ILLEGAL_GENERATION)
          if (offsets || generation.commits.isDue) await generation.commit(offsets?.topics)
        },
        uncommittedOffsets: () => generation.commits.uncommitted(),
        isRunning: this.#isRunning,
        isStale
      })
      if (this.#owner.settings.eachBatchAutoResolve && !isStale() && !this.#mayHaveLeftEarly)
        partition.position = endOffset
      return undefined
    } catch (error) {
      const offsets = messages.map(each => Number(each.offset)).filter(each => each >= partition.position)
      return { error: this.#report('eachBatch', error, batch.firstOffset()), offsets }
    }
  }

  #report(handler: string, thrown: unknown, offset: string | null): Failure {
    const { topic, partition } = this.partition
    const error = (thrown ?? new Error(`The handler threw ${thrown}`)) as Failure
    // A rebalance that the handler's heartbeat() or commit has met is no fault.
    if (thrown instanceof kafkajs.KafkaJSError && requiresRejoin(thrown)) return error
    const log = (shown: unknown): void =>
      this.#owner.logger.error(`Error when calling ${handler}`, {
        topic,
        partition,
        offset,
        stack: error.stack,
        error: shown
      })
    try {
      log(error)
    } catch {
      // The default logger writes JSON, and the error of an HTTP client refers to its socket, and that to itself.
      log(errorText(error))
    }
    return error
  }
}

/** An object of kafkajs's class. The messages bypass its constructor, which filters them with BigInt arithmetic. */
function batchOf({ topic, partition, position, buffer }: AssignedPartition, decoded: Decoded): Batch {
  const { rawMessages, messagesWithinOffset, messages } = decoded
  const empty = { partition, highWatermark: String(buffer.highWatermark), messages: [] }
  return Object.assign(new PlainBatch(topic, String(position), empty), { rawMessages, messagesWithinOffset, messages })
}

function truncated(decoded: Decoded, limit: number): Decoded {
  if (decoded.messages.length <= limit) return decoded
  const messages = decoded.messages.slice(0, limit)
  return { ...decoded, messagesWithinOffset: [...messages], messages }
}

function restOf(decoded: Decoded, limit: number): Decoded {
  const { messages, messagesWithinOffset: within } = decoded
  return {
    ...decoded,
    messages: messages.slice(limit),
    messagesWithinOffset: within.slice(within.indexOf(messages[limit]!))
  }
}

/** The payload of the batch events. */
function summaryOf(batch: Batch): object {
  const { topic, partition, highWatermark } = batch
  return {
    topic,
    partition,
    highWatermark,
    offsetLag: batch.offsetLag(),
    offsetLagLow: batch.offsetLagLow(),
    batchSize: batch.messages.length,
    firstOffset: batch.firstOffset(),
    lastOffset: batch.lastOffset()
  }
}
