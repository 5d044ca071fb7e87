// Writes the dead letters of one share partition. A record is finished only after its dead letter is committed. After a
// failure the record stays in the window, and the write is retried indefinitely.
import { backoffMs } from '../../protocol/backoff.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Timer } from '../runtime/clock.ts'
import { batchOfLetters, type Letter, withOriginals } from './dead-letter-records.ts'
import type { DeadLetterTopics } from './dead-letter-topics.ts'
import type { ShareLogger, ShareParts } from './parts.ts'
import type { ShareSettings } from './settings.ts'
import { deadLettered } from './window/expiry.ts'
import type { Range } from './window/status.ts'
import type { Window } from './window/window.ts'

const LETTERS_MAX = 500
const FIRST_PAUSE_MS = 1000
const PAUSE_MS_MAX = 30_000

export interface DeadLetterOptions {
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
    if (window.summary.archiving === 0) window.deadLetterFault = null
    else if (this.#lettersFrom(window, 0).length > 0) void this.#attempt(window)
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

  /** Returns the reason for a failure, or null. A letter that is too large does not stop the letters after it. */
  async #sendAll(window: Window): Promise<string | null> {
    const { parts, groupId, partition, deadLetterTopics } = this.#o
    const { deadLetterTopic, copiesRecord } = this.#o.settings()
    const source = { groupId, ...partition.topicPartition }
    const destination = await deadLetterTopics.destination(deadLetterTopic, source.partition)
    if (typeof destination === 'string') return destination
    // Stop at the current end of the window, so that this attempt ends even if members keep rejecting records. The next
    // attempt handles later records.
    const { endOffset } = window
    let tooLarge: string | null = null
    for (let from = 0; from < endOffset; ) {
      let letters = this.#lettersFrom(window, from)
      if (letters.length > 0 && copiesRecord) letters = await withOriginals(partition, parts.tiering.reads, letters)
      if (letters.length === 0 || this.#isClosed) break
      const nowMs = Math.floor(parts.dataClock.nowMs())
      const { batch, count } = batchOfLetters(letters, source, destination.maxBatchBytes, nowMs)
      from = letters[count - 1]!.offset + 1
      if (batch.length > destination.maxBatchBytes) {
        tooLarge ??= `the dead letter of offset ${from - 1} has ${batch.length} bytes; raise max.message.bytes`
        // Yield to the event loop, because compressing many oversized letters in one turn would delay other requests.
        await new Promise<void>(resolve => parts.clock.endOfTurn(resolve))
        continue
      }
      const failure = await deadLetterTopics.append(destination, batch)
      if (failure !== null) return failure
      for (const { offset } of letters.slice(0, count)) deadLettered(window, offset)
      this.#o.onChange()
    }
    return tooLarge
  }

  /**
   * Returns the pending dead letters from `from` up to the high watermark. On a new leader, the high watermark can
   * still be below records that were already delivered, and these records cannot be read until the high watermark
   * advances.
   */
  #lettersFrom(window: Window, from: Offset): Letter[] {
    const letters: Letter[] = []
    const { highWatermark } = this.#o.partition
    const addUntilFull = ({ first, last, status }: Range): boolean => {
      if (status.kind !== 'archiving') return false
      for (let offset = Math.max(from, first); offset <= last; offset++) {
        if (offset >= highWatermark || letters.push({ offset, status }) >= LETTERS_MAX) return true
      }
      return false
    }
    window.ranges.find(each => each.archiving > 0, addUntilFull, from)
    return letters
  }
}
