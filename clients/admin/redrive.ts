// Sends the dead letters of a group back: appends their original records to the partitions that they came from.
// The progress is stored after each step, once the brokers have acknowledged the records of that step. So an
// interrupted redrive loses nothing, and the next redrive repeats at most one step.

import { createHash } from 'node:crypto'
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { afterGap, type Gap } from '../ranges.ts'
import { type DeadLetter, deadLetterOf } from '../records/dead-letter.ts'
import type { GroupInfo } from '../remote/group-types.ts'
import { knownGroup, listedGroups, positionsOf } from '../remote/groups.ts'
import { type ReadRecords, readSpans } from '../remote/reader.ts'
import type { Remote } from '../remote/remote.ts'
import { setShareOffsets, shareOffsets } from '../remote/share-offsets.ts'
import { keyOf, type TopicInfo, topicsOf } from '../remote/topics.ts'
import { RecordWriter } from '../remote/writer.ts'
import { commandText } from '../shell-command.ts'
import { foundDeadLetterTopics } from './dead-letter-search.ts'
import {
  deadLetterTopicOf,
  expiredCount,
  offsetCount,
  type PendingSpan,
  pendingSpans,
  progressAt,
  progressGroupOf
} from './dead-letters.ts'
import { partitionsOf } from './group-positions.ts'
import { plural } from './quantities.ts'
import { type Recovered, recover } from './redrive-originals.ts'
import { headersWithOrigin } from './replay-copy.ts'
import { matcherFor, type Search } from './replay-plan.ts'

export interface RedriveOptions {
  readonly dryRun?: boolean | undefined
  /** Marks the dead letters as done, and sends nothing. */
  readonly dismisses?: boolean | undefined
  /** Adds the headers of the origin and the group even if no other group reads the topic. */
  readonly marksAll?: boolean | undefined
  /** The maximum number of dead letters. */
  readonly max?: number | undefined
  /** The dead-letter topic. By default, that of the group. */
  readonly from?: string | undefined
  /** Only the dead letters that match. It sees them as `moldau consume` does. */
  readonly search?: Search | undefined
  /** Only the dead letters with these ids. */
  readonly ids?: readonly string[] | undefined
  readonly examplesMax?: number | undefined
  /** Called for each selected dead letter, also in a dry run. */
  readonly onLetter?: (id: string, recovered: Recovered) => Promise<void>
  /** Called before the first record is sent to a topic that other groups read. */
  readonly onOtherReaders?: (note: string) => Promise<void>
  /** Ends the redrive after its current step. */
  readonly signal?: AbortSignal
}

export interface Example extends Omit<DeadLetter, 'record' | 'group'> {
  /** PARTITION@OFFSET in the dead-letter topic. */
  readonly id: string
  readonly failedMs: TimestampMs
  /** The beginning of the original. The value is null if the record is unavailable. */
  readonly key: string | null
  readonly value: string | null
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
  /** Only with `dismisses`. */
  dismissed?: number
  /** The records in the dead-letter topic that are left for another run. */
  remaining: number
  /** The first dead letters. */
  readonly examples: Example[]
  /** Notes for the user about the effects of the redrive, one sentence each. */
  readonly notes: string[]
}

export const STEP_RECORDS = 500
const GROUP_HEADER = 'moldau.redrive.group'
const TIME_HEADER = 'moldau.replay.timestamp'
const EXAMPLES_MAX = 10
const EXAMPLE_BYTES = 40
/** The maximum size of the set that detects duplicate dead letters of the same record. */
const REMEMBERED_MAX = 100_000
/** Below what the share coordinator stores for one partition. */
const SKIPPED_MAX = 25_000

/** Handles only the dead letters that exist when the redrive starts. So the redrive terminates even if the records fail
 *  again at once. */
export async function redrive(remote: Remote, group: string, options: RedriveOptions): Promise<RedriveResult> {
  const info = await knownGroup(remote, group)
  const topic = options.from ?? (await (info.type === 'share' ? topicOfQueue : topicOfConsumers)(remote, group))
  return await new Redrive(remote, info, topic, options).run()
}

async function topicOfQueue(remote: Remote, group: string): Promise<string> {
  const topic = await deadLetterTopicOf(remote, group)
  if (topic !== null) return topic
  const advice = `'${commandText(['group', 'configure'], [group], ['--dead-letters'])}' sets one for later failures`
  throw new MoldauError('ERR_USAGE', `group ${group} has no dead-letter topic; ${advice}`)
}

async function topicOfConsumers(remote: Remote, group: string): Promise<string> {
  const topics = [...((await foundDeadLetterTopics(remote, { isFresh: true })).get(group) ?? [])]
  if (topics.length === 1) return topics[0]!
  const found = topics.length === 0 ? 'no topic' : topics.sort().join(' and ')
  throw new MoldauError(
    'ERR_USAGE',
    `dead letters of group ${group} were found in ${found}; name the topic with --from`
  )
}

const idOf = (partition: number, offset: Offset): string => `${partition}@${offset}`

class Redrive {
  readonly #remote: Remote
  readonly #info: GroupInfo
  readonly #group: string
  /** The ids that have not been found yet. */
  readonly #unknownIds: Set<string>
  readonly #o: RedriveOptions
  readonly #result: RedriveResult
  readonly #seen = new Set<string>()
  /** The other groups that read each topic to which records are sent. */
  readonly #readers = new Map<string, readonly string[]>()
  /** By partition. Progress waits here until a record is sent or the run ends, so a declined redrive changes nothing. */
  readonly #unstored = new Map<number, PendingSpan>()
  #expired = 0
  #unmarked = 0
  #foreign = 0
  #groupPartitions: ReadonlySet<string> = new Set()
  /** Null in a dry run. */
  #writer: RecordWriter | null = null

  constructor(remote: Remote, info: GroupInfo, deadLetterTopic: string, options: RedriveOptions) {
    this.#remote = remote
    this.#info = info
    this.#group = info.group
    this.#unknownIds = new Set(options.ids)
    this.#o = options
    const counts = { sent: 0, fromCopies: 0, unavailable: 0, remaining: 0, ...(options.dismisses && { dismissed: 0 }) }
    this.#result = { isChanged: !options.dryRun, deadLetterTopic, ...counts, examples: [], notes: [] }
  }

  async run(): Promise<RedriveResult> {
    const [info] = await topicsOf(this.#remote, [this.#result.deadLetterTopic])
    const all = await pendingSpans(this.#remote, this.#group, info as TopicInfo)
    const spans = all.filter(each => each.from < each.to || each.expired > 0)
    this.#expired = expiredCount(all)
    const read =
      this.#info.type === 'share'
        ? await shareOffsets(this.#remote, this.#group)
        : partitionsOf(this.#info, await positionsOf(this.#remote, this.#info))
    this.#groupPartitions = new Set(read.map(keyOf))
    // Writes with compression, because a large record may fit the topic's size limit only when compressed.
    if (!this.#o.dryRun && !this.#o.dismisses)
      this.#writer = await RecordWriter.open(this.#remote, { compression: 'gzip', onFallback: () => this.#unmarked++ })
    for (const span of spans) this.#result.remaining += await this.#sendSpan(span)
    await this.#storeProgress()
    if (this.#unknownIds.size > 0 && this.#stepSize > 0) {
      const what = `group ${this.#group} has no waiting dead letter ${[...this.#unknownIds].join(', ')}`
      const { sent, dismissed } = this.#result
      const others = plural(this.#o.dryRun ? 0 : (dismissed ?? sent), 'other')
      throw new MoldauError('ERR_UNKNOWN_NAME', `${what}; ${others} ${this.#o.dismisses ? 'dismissed' : 'sent'}`)
    }
    this.#result.notes.push(...this.#notes())
    return this.#result
  }

  /** The number of dead letters that the next step may handle. */
  get #stepSize(): number {
    const { max = Number.POSITIVE_INFINITY, signal } = this.#o
    const { sent, unavailable, dismissed = 0 } = this.#result
    return signal?.aborted ? 0 : Math.min(STEP_RECORDS, max - sent - unavailable - dismissed)
  }

  get #isSelective(): boolean {
    return this.#o.ids !== undefined || this.#o.search?.filter.isEmpty === false
  }

  /** A dismissal that has reached its maximum still passes what is expired or belongs to other groups. */
  #endsBefore(letters: readonly DeadLetter[]): boolean {
    const passes = this.#o.dismisses && !this.#isSelective && !this.#o.signal?.aborted && letters.length === 0
    return this.#stepSize === 0 && !passes
  }

  /** Returns the number of records that are left in the span. */
  async #sendSpan(span: PendingSpan): Promise<number> {
    if (this.#endsBefore([])) return offsetCount([span])
    // A selection leaves the progress before the expired dead letters, so that they are still reported.
    const keptExpired = this.#isSelective ? span.expired : 0
    let left = keptExpired > 0 ? { ...span, ...span.stored } : span
    let mayStore = false
    if (!this.#isSelective) this.#unstored.set(span.partition, left)
    for await (const read of readSpans(this.#remote, [{ ...span, skipped: [] }], { isolation: 'read_uncommitted' })) {
      const letters = await this.#selected(read, span.skipped)
      do {
        if (this.#endsBefore(letters)) return offsetCount([left]) - keptExpired
        const offsets = letters.map(each => each.record.offset)
        const step = this.#takeStep(letters)
        if (!this.#o.dismisses) await this.#approve(step)
        if (!mayStore && step.some(each => this.#o.dismisses || this.#groupPartitions.has(keyOf(each)))) {
          await this.#requireStorable(left)
          mayStore = true
        }
        const taken = offsets.slice(0, offsets.length - letters.length).map(from => ({ from, to: from + 1 }))
        const reached = letters[0]?.record.offset ?? Math.min(span.to, read.nextOffset)
        left = { ...left, ...progressAt(this.#isSelective ? left.from : reached, [...left.skipped, ...taken]) }
        if (left.skipped.length > SKIPPED_MAX)
          throw new MoldauError(
            'ERR_TOO_LARGE',
            'too many scattered dead letters have been sent; redrive the others without a filter'
          )
        if (this.#o.dismisses) this.#dismiss(span.partition, step)
        else await this.#sendStep(span.partition, step)
        if (!this.#isSelective || taken.length > 0) this.#unstored.set(span.partition, left)
        if (mayStore) await this.#storeProgress()
      } while (letters.length > 0)
    }
    return this.#isSelective ? offsetCount([left]) - keptExpired : 0
  }

  async #selected(read: ReadRecords, skipped: readonly Gap[]): Promise<DeadLetter[]> {
    const { search, ids } = this.#o
    const matches = search ? await matcherFor(search, read) : () => true
    const waiting = read.records.filter(({ offset }) => afterGap(skipped, offset) === offset)
    const own = waiting.map(deadLetterOf).filter((each): each is DeadLetter => each?.group === this.#group)
    this.#foreign += waiting.length - own.length
    return own.filter(
      ({ record }) =>
        (ids === undefined || this.#unknownIds.delete(idOf(read.partition, record.offset))) && matches(record)
    )
  }

  async #storeProgress(): Promise<void> {
    if (this.#o.dryRun || this.#unstored.size === 0) return
    const offsets = [...this.#unstored.values()].map(({ topic, partition, from, skipped }) => {
      return { topic, partition, offset: from, finished: skipped }
    })
    await setShareOffsets(this.#remote, progressGroupOf(this.#group), offsets)
    this.#unstored.clear()
  }

  /** Stores the progress so far, so that a run that cannot store it fails before any record is sent. */
  async #requireStorable(span: PendingSpan): Promise<void> {
    const { topic: topicName, partition } = span
    this.#unstored.set(partition, span)
    await this.#storeProgress()
    if (this.#o.dryRun || !this.#isSelective) return
    const [stored] = await shareOffsets(
      this.#remote,
      progressGroupOf(this.#group),
      [{ topicName, partitions: [partition] }],
      true
    )
    if (stored?.finished === undefined)
      throw new MoldauError(
        'ERR_UNSUPPORTED_VERSION',
        'only moldau from 0.6.0 on can remember single dead letters; redrive all'
      )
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

  /** Rejects if the letters must not be sent, or if the user declines. */
  async #approve(letters: readonly DeadLetter[]): Promise<void> {
    // Anybody who can write to some topic can make it look like the dead-letter topic of a consumer group.
    if (this.#info.type !== 'share' && this.#o.from === undefined && !this.#o.dryRun) await this.#refuseCopies(letters)
    await this.#findReaders(letters)
  }

  async #sendStep(letterPartition: number, letters: readonly DeadLetter[]): Promise<void> {
    for await (const recovered of recover(this.#remote, letters, this.#groupPartitions)) {
      this.#count(letterPartition, recovered)
      await this.#o.onLetter?.(idOf(letterPartition, recovered.letter.record.offset), recovered)
      if (recovered.content === null) continue
      const { topic, partition } = recovered.letter
      const { key, value, headers } = recovered.content
      // Without other readers, programs may rely on getting exactly the original headers.
      const isMarked = this.#o.marksAll || (this.#readers.get(topic)?.length ?? 0) > 0
      const marks = isMarked && { headers: this.#marked(recovered, recovered.content), fallbackHeaders: headers }
      await this.#writer?.write({ topic, partition, key, value, headers, ...marks })
    }
    await this.#writer?.flush()
  }

  #marked({ letter, isCopy }: Recovered, content: NonNullable<Recovered['content']>) {
    // A copy has the time of its dead letter, and the time of the original is unknown.
    const kept = headersWithOrigin(letter.topic, letter.partition, { ...content, offset: letter.offset }).filter(
      each => !isCopy || each.key !== TIME_HEADER || content.headers.includes(each)
    )
    return [...kept.filter(each => each.key !== GROUP_HEADER), { key: GROUP_HEADER, value: Buffer.from(this.#group) }]
  }

  async #findReaders(letters: readonly DeadLetter[]): Promise<void> {
    const targets = letters.filter(each => this.#groupPartitions.has(keyOf(each)) && !this.#readers.has(each.topic))
    if (targets.length === 0) return
    const groups = (await listedGroups(this.#remote)).filter(each => each.group !== this.#group)
    for (const topic of new Set(targets.map(each => each.topic))) {
      const others = groups.filter(each => each.committed.some(at => at.topic === topic)).map(each => each.group)
      this.#readers.set(topic, others)
      if (others.length === 0 || this.#o.dryRun) continue
      const hint = `the copies have the header ${GROUP_HEADER}, by which they can skip them`
      await this.#o.onOtherReaders?.(
        `other groups read ${topic}, and get these records again: ${others.join(', ')}; ${hint}`
      )
    }
  }

  #dismiss(letterPartition: number, letters: readonly DeadLetter[]): void {
    this.#result.dismissed! += letters.length
    for (const letter of letters) this.#addExample(letterPartition, letter, letter.record)
  }

  async #refuseCopies(letters: readonly DeadLetter[]): Promise<void> {
    for await (const { isCopy } of recover(this.#remote, letters, this.#groupPartitions)) {
      if (!isCopy) continue
      const advice = `to send its copy, confirm the dead-letter topic with --from ${this.#result.deadLetterTopic}`
      throw new MoldauError('ERR_USAGE', `the original of a dead letter has been deleted; ${advice}`)
    }
  }

  #count(letterPartition: number, { letter, content, isCopy }: Recovered): void {
    const result = this.#result
    if (content === null) result.unavailable++
    else result.sent++
    if (isCopy) result.fromCopies++
    this.#addExample(letterPartition, letter, content)
  }

  #addExample(letterPartition: number, letter: DeadLetter, content: Recovered['content']): void {
    const { topic, partition, offset, deliveries, reason, record } = letter
    const result = this.#result
    if (result.examples.length === (this.#o.examplesMax ?? EXAMPLES_MAX)) return
    const value = content === null ? null : (content.value?.toString('utf8', 0, EXAMPLE_BYTES) ?? '')
    const key = content?.key?.toString('utf8', 0, EXAMPLE_BYTES) ?? null
    const id = idOf(letterPartition, record.offset)
    result.examples.push({ id, failedMs: record.timestamp, topic, partition, offset, deliveries, reason, key, value })
  }

  #notes(): readonly string[] {
    const { sent, fromCopies, unavailable, remaining, deadLetterTopic } = this.#result
    const notes: string[] = []
    if (sent > 0) {
      const others = [...new Set([...this.#readers.values()].flat())]
      const names = others.length === 0 ? '' : `: ${others.join(', ')}`
      notes.push(
        `Every other group that reads ${[...this.#readers.keys()].join(' or ')} sees these records again${names}.`
      )
    }
    if (fromCopies > 0) {
      notes.push(`From the copy in the dead letter, because the original is deleted: ${plural(fromCopies, 'record')}.`)
    }
    if (unavailable > 0) {
      notes.push(
        `Skipped, because the record is no longer in the group's topics: ${plural(unavailable, 'dead letter')}.`
      )
    }
    if (this.#unmarked > 0)
      notes.push(`Sent without origin and group headers, to fit the size limit: ${plural(this.#unmarked, 'record')}.`)
    if (this.#foreign > 0 && remaining === 0)
      notes.push(`Not from this group, so only taken off its count: ${plural(this.#foreign, 'record')}.`)
    if (this.#expired > 0) notes.push(`Expired or deleted while they waited: ${plural(this.#expired, 'dead letter')}.`)
    if (remaining > 0) notes.push(`Left in ${deadLetterTopic} for the next redrive: ${plural(remaining, 'record')}.`)
    return notes
  }
}
