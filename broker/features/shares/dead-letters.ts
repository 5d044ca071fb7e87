// Writes the dead letters of one share partition. A record is finished only after its dead letter is committed. After a
// failure the record stays in the window, and the write is retried indefinitely.
import { backoffMs } from '../../../protocol/backoff.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import { abortFinderOf, isObsolete, SEARCH_BYTES } from './batches.ts'
import { batchOfLetters, type Letter, withOriginals } from './dead-letter-records.ts'
import type { DeadLetterTopics, Destination } from './dead-letter-topics.ts'
import { expiredLetters, finisherOf, firstUnlocked } from './expired-records.ts'
import { keysIn } from './keys.ts'
import type { ShareLogger, ShareParts } from './parts.ts'
import type { ShareSettings } from './settings.ts'
import { deadLettered } from './window/expiry.ts'
import type { Range } from './window/status.ts'
import type { Window } from './window/window.ts'

const LETTERS_MAX = 500
const FIRST_PAUSE_MS = 1000
const PAUSE_MS_MAX = 30_000

export interface DeadLetterOptions {
  readonly onLoss: (window: Window, records: number, lastOffset: Offset) => void
  readonly parts: ShareParts
  readonly groupId: string
  readonly partition: Partition
  readonly deadLetterTopics: DeadLetterTopics
  readonly settings: () => ShareSettings
  readonly logger: ShareLogger
  readonly onChange: () => void
}

export class DeadLetters {
  /** The number of attempts that have failed. */
  failures = 0
  /** Retention waits to delete the records below this offset, so the unfinished ones become dead letters. */
  expiredEnd: () => Offset = () => 0
  /** Gets the size of each batch of such dead letters. */
  onExpired: (bytes: number) => void = () => {}
  /** Records below this offset must not be delivered, because their dead letters are being written. */
  withheldEnd: Offset = 0
  readonly #o: DeadLetterOptions
  #failuresInRow = 0
  #pause: Timer | null = null
  #isSending = false
  #isClosed = false

  constructor(options: DeadLetterOptions) {
    this.#o = options
  }

  /** Starts an attempt to write dead letters if any records are waiting for their dead letter. */
  send(window: Window): void {
    if (this.#isSending || this.#pause !== null) return
    if (this.#hasExpired(window)) void this.#attempt(window)
    else if (window.summary.archiving === 0) window.deadLetterFault = null
    else if (this.#failedLetters(window).length > 0) void this.#attempt(window)
  }

  endPause(): void {
    this.#pause?.cancel()
    this.#pause = null
  }

  close(): void {
    this.#isClosed = true
    this.endPause()
  }

  async #attempt(window: Window): Promise<void> {
    const { parts, settings, logger, onChange } = this.#o
    const { deadLetterTopic } = settings()
    this.#isSending = true
    const reason = await this.#sendAll(window).catch(error => {
      if (!isFailure(error)) throw error
      return error.message
    })
    this.#isSending = false
    this.withheldEnd = 0
    if (this.#isClosed) return
    window.deadLetterFault = reason === null ? null : `${deadLetterTopic}: ${reason}`
    this.#failuresInRow = reason === null ? 0 : this.#failuresInRow + 1
    if (reason !== null) {
      this.failures++
      logger.warn({ deadLetterTopic, reason, records: window.summary.archiving }, 'dead-letters-not-written')
      this.#pause = parts.dataClock.after(backoffMs(this.#failuresInRow, FIRST_PAUSE_MS, PAUSE_MS_MAX), () => {
        this.#pause = null
        onChange()
      })
    }
    onChange()
  }

  /** Returns the reason for a failure, or null. */
  async #sendAll(window: Window): Promise<string | null> {
    const { partition, deadLetterTopics, settings } = this.#o
    const destination = await deadLetterTopics.destination(settings().deadLetterTopic, partition.topicPartition)
    if (typeof destination === 'string') return destination
    const failure = await this.#write(destination, this.#failedLetters(window), written => {
      for (const { offset } of written) deadLettered(window, offset)
    })
    return failure ?? (this.#hasExpired(window) ? await this.#sendExpired(window, destination) : null)
  }

  #hasExpired(window: Window): boolean {
    const end = this.expiredEnd()
    return end > 0 && this.#o.settings().hasDeadLetters && firstUnlocked(window) < end
  }

  /** Handles as many expired records as one read covers. */
  async #sendExpired(window: Window, destination: Destination): Promise<string | null> {
    const { parts, partition, settings } = this.#o
    const from = firstUnlocked(window)
    if (from < partition.logStartOffset) return null
    const options = { upto: partition.lastStableOffset, maxBytes: SEARCH_BYTES, minOneMessage: true }
    const read = await parts.tiering.reads.readEitherTier(partition, from, options)
    if (this.#isClosed || isObsolete(partition, from, read)) return null
    const keys = keysIn(read.records, from, settings().isReadCommitted ? abortFinderOf(partition, from, read) : null)
    if (keys.end === from) return `the log has no batch at offset ${from}`
    const scanned = { ...keys, end: Math.min(keys.end, this.expiredEnd()) }
    const finishBefore = finisherOf(window, scanned)
    this.withheldEnd = scanned.end
    const failure = await this.#write(
      destination,
      expiredLetters(window, scanned),
      (written, { batch, omittedBytes }) => {
        window.totals.deadLettered += written.length
        this.onExpired(batch.length)
        // Without its copy, nothing remains of the job.
        if (omittedBytes > 0) this.#o.onLoss(window, 1, written[0]!.offset)
        finishBefore(written.at(-1)!.offset + 1)
      }
    )
    if (failure === null) finishBefore(scanned.end)
    return failure
  }

  async #write(
    destination: Destination,
    all: readonly Letter[],
    onWritten: (letters: readonly Letter[], sent: { batch: Buffer; omittedBytes: number }) => void
  ): Promise<string | null> {
    const { parts, groupId, partition, deadLetterTopics, settings, logger } = this.#o
    const source = { groupId, ...partition.topicPartition }
    for (let at = 0; at < all.length;) {
      // The copies keep the original records from accumulating in `all`.
      let letters = all.slice(at, at + LETTERS_MAX).map(each => ({ ...each }))
      if (settings().copiesRecord) letters = await withOriginals(partition, parts.tiering.reads, letters)
      if (this.#isClosed) break
      const nowMs = destination.nowMs
      const { batch, count, omittedBytes } = batchOfLetters(letters, source, destination.maxBatchBytes, nowMs)
      const failure = await deadLetterTopics.append(destination, batch)
      if (failure !== null) return failure
      if (omittedBytes > 0) logger.warn({ offset: letters[0]!.offset, bytes: omittedBytes }, 'dead-letter-too-large')
      onWritten(letters.slice(0, count), { batch, omittedBytes })
      at += count
      this.#o.onChange()
    }
    return null
  }

  /**
   * Returns the first pending dead letters, up to the high watermark. On a new leader, the high watermark can
   * still be below records that were already delivered, and these records cannot be read until the high watermark
   * advances.
   */
  #failedLetters(window: Window): Letter[] {
    const letters: Letter[] = []
    const { highWatermark } = this.#o.partition
    const addUntilFull = ({ first, last, status }: Range): boolean => {
      if (status.kind !== 'archiving') return false
      for (let offset = first; offset <= last; offset++) {
        if (offset >= highWatermark || letters.push({ offset, status }) >= LETTERS_MAX) return true
      }
      return false
    }
    window.ranges.find(each => each.archiving > 0, addUntilFull)
    return letters
  }
}
