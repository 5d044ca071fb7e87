// Sends the dead letters of a share group back: appends their original records to the partitions that they came from.
// The progress is stored after each step, once the brokers have acknowledged the records of that step. So an
// interrupted redrive loses nothing, and the next redrive repeats at most one step.

import { createHash } from 'node:crypto'
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { knownGroup, listedGroups } from '../remote/groups.ts'
import { readSpans } from '../remote/reader.ts'
import type { Remote } from '../remote/remote.ts'
import { setShareOffsets, shareOffsets } from '../remote/share-offsets.ts'
import { keyOf, type TopicInfo, topicsOf } from '../remote/topics.ts'
import { RecordWriter } from '../remote/writer.ts'
import { commandText } from '../shell-command.ts'
import {
  type DeadLetter,
  deadLetterOf,
  deadLetterTopicOf,
  offsetCount,
  type PendingSpan,
  pendingSpans,
  progressGroupOf
} from './dead-letters.ts'
import { plural } from './quantities.ts'
import { type Recovered, recover } from './redrive-originals.ts'

export interface RedriveOptions {
  readonly dryRun?: boolean | undefined
  /** The maximum number of dead letters. */
  readonly max?: number | undefined
  /** Ends the redrive after its current step. */
  readonly signal?: AbortSignal
}

export interface RedriveResult {
  readonly isChanged: boolean
  readonly deadLetterTopic: string
  /** The number of records that were sent back, or that would be sent in a dry run. */
  sent: number
  /** How many of the `sent` records were taken from the copy in the dead letter instead of the original record. */
  fromCopies: number
  /** Dead letters that were skipped because their record cannot be sent back. */
  unavailable: number
  /** The records in the dead-letter topic that this run has not examined. */
  remaining: number
  /** A sample of the first dead letters. `value` is the truncated original value, or null if the record is
   *  unavailable. */
  readonly examples: (Omit<DeadLetter, 'record' | 'group'> & { readonly value: string | null })[]
  /** Notes for the user about the effects of the redrive, one sentence each. */
  readonly notes: string[]
}

export const STEP_RECORDS = 500
const EXAMPLES_MAX = 10
const EXAMPLE_BYTES = 40
/** The maximum size of the set that detects duplicate dead letters of the same record. */
const REMEMBERED_MAX = 100_000

/** Handles only the dead letters that exist when the redrive starts. So the redrive terminates even if the records fail
 *  again at once. */
export async function redrive(remote: Remote, group: string, options: RedriveOptions): Promise<RedriveResult> {
  const { type } = await knownGroup(remote, group)
  if (type !== 'share')
    throw new MoldauError('ERR_USAGE', `${group} is a ${type} group; only share groups have dead letters`)
  const topic = await deadLetterTopicOf(remote, group)
  if (topic === null) {
    const advice = `'${commandText(['group', 'configure'], [group], ['--dead-letters'])}' sets one for later failures`
    throw new MoldauError('ERR_USAGE', `group ${group} has no dead-letter topic; ${advice}`)
  }
  return await new Redrive(remote, group, topic, options).run()
}

class Redrive {
  readonly #remote: Remote
  readonly #group: string
  readonly #o: RedriveOptions
  readonly #result: RedriveResult
  readonly #seen = new Set<string>()
  readonly #targetTopics = new Set<string>()
  #groupPartitions: ReadonlySet<string> = new Set()
  /** Null in a dry run. */
  #writer: RecordWriter | null = null

  constructor(remote: Remote, group: string, deadLetterTopic: string, options: RedriveOptions) {
    this.#remote = remote
    this.#group = group
    this.#o = options
    const counts = { sent: 0, fromCopies: 0, unavailable: 0, remaining: 0 }
    this.#result = { isChanged: !options.dryRun, deadLetterTopic, ...counts, examples: [], notes: [] }
  }

  async run(): Promise<RedriveResult> {
    const [info] = await topicsOf(this.#remote, [this.#result.deadLetterTopic])
    const spans = (await pendingSpans(this.#remote, this.#group, info as TopicInfo)).filter(each => each.from < each.to)
    this.#groupPartitions = new Set((await shareOffsets(this.#remote, this.#group)).map(keyOf))
    this.#result.remaining = offsetCount(spans)
    // Writes with compression, because a large record may fit the topic's size limit only when compressed.
    if (!this.#o.dryRun) this.#writer = await RecordWriter.open(this.#remote, { compression: 'gzip' })
    for (const span of spans) this.#result.remaining -= (await this.#sendSpan(span)) - span.from
    this.#result.notes.push(...(await this.#notes()))
    return this.#result
  }

  /** The number of dead letters that the next step may handle. */
  get #stepSize(): number {
    const { max = Number.POSITIVE_INFINITY, signal } = this.#o
    return signal?.aborted ? 0 : Math.min(STEP_RECORDS, max - this.#result.sent - this.#result.unavailable)
  }

  /** Returns the offset at which the next redrive continues. */
  async #sendSpan(span: PendingSpan): Promise<Offset> {
    let next = span.from
    if (this.#stepSize === 0) return next
    // Stores the progress once up front, so that a user who may not store the progress gets an error before any record
    // is sent.
    await this.#storeProgress(span, next)
    for await (const read of readSpans(this.#remote, [span], { isolation: 'read_uncommitted' })) {
      const letters = [...read.records]
        .map(deadLetterOf)
        .filter((each): each is DeadLetter => each?.group === this.#group)
      do {
        if (this.#stepSize === 0) return next
        await this.#sendStep(this.#takeStep(letters))
        next = letters[0]?.record.offset ?? Math.min(span.to, read.nextOffset)
        await this.#storeProgress(span, next)
      } while (letters.length > 0)
    }
    return span.to
  }

  async #storeProgress({ topic, partition }: PendingSpan, offset: Offset): Promise<void> {
    if (!this.#o.dryRun)
      await setShareOffsets(this.#remote, progressGroupOf(this.#group), [{ topic, partition, offset }])
  }

  /** Removes the dead letters for the next step from `letters`, and returns them without duplicates. A leader change
   *  can write a second dead letter for the same record. Two letters with the same offset but different content are not
   *  duplicates: the topic was deleted and recreated between them. */
  #takeStep(letters: DeadLetter[]): DeadLetter[] {
    if (this.#seen.size > REMEMBERED_MAX) this.#seen.clear()
    const step = new Map<string, DeadLetter>()
    let taken = 0
    for (const letter of letters.slice(0, this.#stepSize)) {
      const origin = `${keyOf(letter)}\0${letter.offset}`
      const { key, value } = letter.record
      const id = `${origin} ${createHash('sha256')
        .update(key ?? '')
        .update(value ?? '')
        .digest('base64')}`
      if (!this.#seen.has(id)) {
        if (step.has(origin)) break
        step.set(origin, letter)
        this.#seen.add(id)
      }
      taken++
    }
    letters.splice(0, taken)
    return [...step.values()]
  }

  async #sendStep(letters: readonly DeadLetter[]): Promise<void> {
    for await (const recovered of recover(this.#remote, letters, this.#groupPartitions)) {
      this.#count(recovered)
      if (recovered.content === null) continue
      const { topic, partition } = recovered.letter
      const { key, value, headers } = recovered.content
      this.#targetTopics.add(topic)
      await this.#writer?.write({ topic, partition, key, value, headers })
    }
    await this.#writer?.flush()
  }

  #count({ letter: { topic, partition, offset, deliveries, reason }, content, isCopy }: Recovered): void {
    const result = this.#result
    if (content === null) result.unavailable++
    else result.sent++
    if (isCopy) result.fromCopies++
    if (result.examples.length === EXAMPLES_MAX) return
    const value = content === null ? null : (content.value?.toString('utf8', 0, EXAMPLE_BYTES) ?? '')
    result.examples.push({ topic, partition, offset, deliveries, reason, value })
  }

  async #notes(): Promise<readonly string[]> {
    const { sent, fromCopies, unavailable, remaining, deadLetterTopic } = this.#result
    const notes: string[] = []
    if (sent > 0) {
      const others = (await listedGroups(this.#remote))
        .filter(each => each.group !== this.#group && each.committed.some(({ topic }) => this.#targetTopics.has(topic)))
        .map(each => each.group)
      const names = others.length === 0 ? '' : `: ${others.join(', ')}`
      notes.push(
        `Every other group that reads ${[...this.#targetTopics].join(' or ')} sees these records again${names}.`
      )
    }
    if (fromCopies > 0) {
      notes.push(`Without headers, because only the copy in the dead letter is left: ${plural(fromCopies, 'record')}.`)
    }
    if (unavailable > 0) {
      notes.push(
        `Skipped, because the record is no longer in the group's topics: ${plural(unavailable, 'dead letter')}.`
      )
    }
    if (remaining > 0) notes.push(`Left in ${deadLetterTopic} for the next redrive: ${plural(remaining, 'record')}.`)
    return notes
  }
}
