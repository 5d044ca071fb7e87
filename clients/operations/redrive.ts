// Sends the dead letters of a group back: appends their original records to the partitions that they came from.
// The progress is stored after each step, once the brokers have acknowledged the records of that step. So an
// interrupted redrive loses nothing, and the next redrive repeats at most one step.

import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { Claim, changedSincePreview } from './claims.ts'
import { foundDeadLetterTopics } from './dead-letter-search.ts'
import {
  deadLetterTopicOf,
  expiredCount,
  offsetCount,
  type PendingSpan,
  pendingSpans,
  progressAt
} from './dead-letters.ts'
import { partitionsOf } from './group-positions.ts'
import { progressGroupOf } from './internal.ts'
import { plural } from './quantities.ts'
import { afterGap, type Gap } from './ranges.ts'
import { type DeadLetter, deadLetterOf } from './records/dead-letter.ts'
import { type Recovered, recover } from './redrive-originals.ts'
import { RiskFinder } from './redrive-risks.ts'
import { headersWithOrigin } from './replay-copy.ts'
import { matcherFor, type Search } from './replay-plan.ts'
import { unlessFailure } from './requests/denied.ts'
import type { GroupInfo } from './requests/group-types.ts'
import { knownGroup, positionsOf } from './requests/groups.ts'
import { type ReadRecords, readSpans } from './requests/reader.ts'
import type { Remote } from './requests/remote.ts'
import { setShareOffsets, shareOffsets } from './requests/share-offsets.ts'
import { keyOf, type TopicInfo, topicsOf } from './requests/topics.ts'
import { RecordWriter } from './requests/writer.ts'
import { commandText } from './shell-command.ts'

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
  /** Accepts the risks. A function is called with them before anything is sent, and rejects to decline. */
  readonly confirm?: boolean | ((risks: readonly string[]) => Promise<void>) | undefined
  /** Handles exactly the dead letters of this plan, or rejects. */
  readonly previewed?: RedrivePlan | undefined
  /** Ends the redrive after its current step. */
  readonly signal?: AbortSignal
}

export interface RunOptions extends RedriveOptions {
  /** Called for each selected dead letter. */
  readonly onLetter?: (id: string, recovered: Recovered) => Promise<void>
  /** The topics whose records get the headers of the origin and the group. */
  readonly markedTopics?: ReadonlySet<string>
  readonly claim?: Claim
}

/** What a redrive works on. Its preview uses the same, so a dead letter that arrives later is never sent unchecked. */
interface Scope {
  readonly info: GroupInfo
  readonly deadLetterTopic: string
  readonly spans: readonly PendingSpan[]
  /** By partition: dead letters from this offset on are left for another run. */
  readonly ends: ReadonlyMap<number, Offset>
  /** The keys of the partitions that the group reads. */
  readonly groupPartitions: ReadonlySet<string>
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
  /** Why the redrive needs a confirmation, one sentence each. */
  readonly risks: string[]
}

export interface RedrivePlan {
  readonly scope: Scope
  /** That of the dry run. */
  readonly result: RedriveResult
  /** A hash of the selected dead letters. */
  readonly selection: string
  /** The topics that other groups read. */
  readonly sharedTopics: ReadonlySet<string>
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

/** Handles only the dead letters that exist when it is planned. So the redrive terminates even if the records fail
 *  again at once. */
export async function redrive(remote: Remote, group: string, options: RedriveOptions): Promise<RedriveResult> {
  const { previewed, signal } = options
  const plan = previewed ?? (await planRedrive(remote, group, options))
  const { risks, fromCopies, deadLetterTopic } = plan.result
  if (options.dryRun) return plan.result
  // Anybody who can write to some topic can make it look like the dead-letter topic of a consumer group.
  if (fromCopies > 0 && plan.scope.info.type !== 'share' && options.from === undefined) {
    const advice = `to send its copy, confirm the dead-letter topic with --from ${deadLetterTopic}`
    throw new MoldauError('ERR_USAGE', `the original of a dead letter has been deleted; ${advice}`)
  }
  if (risks.length > 0 && !signal?.aborted) await requireConfirmation(risks, options)
  const text = `redrive or dismissal for group ${group}`
  const action = { text, resource: progressGroupOf(group), isOfGroup: true, identity: 'redrive' }
  const claim = await Claim.take(remote, action, null)
  try {
    const scope = { ...(await scopeOf(remote, group, deadLetterTopic)), ends: plan.scope.ends }
    const isCurrent = previewed === undefined && isDeepStrictEqual(progressOf(scope), progressOf(plan.scope))
    if (!isCurrent) await requireSamePlan(remote, scope, plan, options)
    const run = new Redrive(remote, scope, { ...options, markedTopics: plan.sharedTopics, claim })
    return { ...(await run.run()), risks }
  } finally {
    await claim.end()
  }
}

const progressOf = ({ spans }: Scope) => spans.map(({ from, skipped }) => ({ from, skipped }))

export async function planRedrive(remote: Remote, group: string, options: RedriveOptions): Promise<RedrivePlan> {
  return await planIn(remote, await scopeOf(remote, group, options.from), options)
}

async function planIn(remote: Remote, scope: Scope, options: RedriveOptions): Promise<RedrivePlan> {
  const finder = new RiskFinder(remote, scope.info, options.signal)
  const onLetter = (id: string, recovered: Recovered): Promise<void> => finder.add(id, recovered)
  const dryRun = new Redrive(remote, scope, { ...options, dryRun: true, onLetter })
  const result = await dryRun.run()
  const { sentences: risks, sharedTopics } = await finder.risks()
  return { scope, result: { ...result, risks }, selection: dryRun.selection.digest('base64'), sharedTopics }
}

async function requireSamePlan(remote: Remote, scope: Scope, plan: RedrivePlan, options: RedriveOptions) {
  // A dead letter that was chosen by its id may have been handled.
  const now = await unlessFailure('ERR_UNKNOWN_NAME', planIn(remote, scope, options), null)
  if (options.signal?.aborted) return
  if (now?.selection !== plan.selection)
    throw changedSincePreview('the list of dead letters has changed, so none was sent or dismissed')
  const risk = now.result.risks.find(each => !plan.result.risks.includes(each))
  if (risk !== undefined) throw changedSincePreview(risk.replace(/\.$/, ''))
}

/** Visits the dead letters that a redrive would send, without looking for risks. It begins after the id `after`. */
export async function visitDeadLetters(remote: Remote, group: string, options: RunOptions, after = '0@-1') {
  const [partition, offset] = after.split('@').map(Number) as [number, Offset]
  const scope = await scopeOf(remote, group, options.from)
  const spans = scope.spans
    .filter(each => each.partition >= partition)
    .map(each => (each.partition === partition ? { ...each, from: Math.max(each.from, offset + 1) } : each))
  await new Redrive(remote, { ...scope, spans }, { ...options, dryRun: true }).run()
}

async function requireConfirmation(risks: readonly string[], { confirm }: RedriveOptions): Promise<void> {
  if (typeof confirm === 'function') return await confirm(risks)
  if (confirm) return
  throw new MoldauError('ERR_NOT_CONFIRMED', `${risks.join(' ')} Nothing was sent; set "confirm" to send them anyway.`)
}

async function scopeOf(remote: Remote, group: string, from: string | undefined): Promise<Scope> {
  const info = await knownGroup(remote, group)
  const deadLetterTopic = from ?? (await (info.type === 'share' ? topicOfQueue : topicOfConsumers)(remote, group))
  const [topic] = await topicsOf(remote, [deadLetterTopic])
  const spans = await pendingSpans(remote, group, topic as TopicInfo)
  const read =
    info.type === 'share' ? await shareOffsets(remote, group) : partitionsOf(info, await positionsOf(remote, info))
  const ends = new Map(spans.map(each => [each.partition, each.to]))
  return { info, deadLetterTopic, spans, ends, groupPartitions: new Set(read.map(keyOf)) }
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
  readonly selection = createHash('sha256')
  readonly #remote: Remote
  readonly #spans: readonly PendingSpan[]
  readonly #ends: Scope['ends']
  readonly #groupPartitions: ReadonlySet<string>
  readonly #group: string
  /** The ids that have not been found yet. */
  readonly #unknownIds: Set<string>
  readonly #o: RunOptions
  readonly #result: RedriveResult
  readonly #seen = new Set<string>()
  /** By partition. Progress waits here until a record is sent or the run ends, so a refused redrive changes nothing. */
  readonly #unstored = new Map<number, PendingSpan>()
  #unmarked = 0
  #foreign = 0
  /** Null in a dry run. */
  #writer: RecordWriter | null = null

  constructor(remote: Remote, { info, deadLetterTopic, spans, ends, groupPartitions }: Scope, options: RunOptions) {
    this.#remote = remote
    this.#spans = spans
    this.#ends = ends
    this.#groupPartitions = groupPartitions
    this.#group = info.group
    this.#unknownIds = new Set(options.ids)
    this.#o = options
    const counts = { sent: 0, fromCopies: 0, unavailable: 0, remaining: 0, ...(options.dismisses && { dismissed: 0 }) }
    this.#result = { isChanged: !options.dryRun, deadLetterTopic, ...counts, examples: [], notes: [], risks: [] }
  }

  async run(): Promise<RedriveResult> {
    const spans = this.#spans.filter(each => each.from < each.to || each.expired > 0)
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
    const to = Math.max(span.from, Math.min(span.to, this.#ends.get(span.partition) ?? 0))
    const planned = { ...span, to, skipped: [] }
    for await (const read of readSpans(this.#remote, [planned], { isolation: 'read_uncommitted' })) {
      const letters = await this.#selected(read, span.skipped)
      do {
        if (this.#endsBefore(letters)) return offsetCount([left]) - keptExpired
        const offsets = letters.map(each => each.record.offset)
        const step = this.#takeStep(letters)
        if (!mayStore && step.some(each => this.#o.dismisses || this.#groupPartitions.has(keyOf(each)))) {
          await this.#requireStorable(left)
          mayStore = true
        }
        const taken = offsets.slice(0, offsets.length - letters.length).map(from => ({ from, to: from + 1 }))
        const reached = letters[0]?.record.offset ?? Math.min(to, read.nextOffset)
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
    if (this.#isSelective) return offsetCount([left]) - keptExpired
    return Math.max(0, offsetCount([{ ...left, ...progressAt(to, left.skipped) }]))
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
    await this.#o.claim?.check()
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
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', 'Apache Kafka cannot remember single dead letters; redrive all')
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

  async #sendStep(letterPartition: number, letters: readonly DeadLetter[]): Promise<void> {
    for await (const recovered of recover(this.#remote, letters, this.#groupPartitions)) {
      this.#count(letterPartition, recovered)
      await this.#o.onLetter?.(idOf(letterPartition, recovered.letter.record.offset), recovered)
      if (recovered.content === null) continue
      const { topic, partition } = recovered.letter
      const { key, value, headers } = recovered.content
      // Without other readers, programs may rely on getting exactly the original headers.
      const isMarked = this.#o.marksAll || this.#o.markedTopics?.has(topic)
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

  #dismiss(letterPartition: number, letters: readonly DeadLetter[]): void {
    this.#result.dismissed! += letters.length
    for (const letter of letters) this.#addExample(letterPartition, letter, letter.record)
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
    this.selection.update(`${idOf(letterPartition, record.offset)} ${record.timestamp} ${content !== null},`)
    if (result.examples.length === (this.#o.examplesMax ?? EXAMPLES_MAX)) return
    const value = content === null ? null : (content.value?.toString('utf8', 0, EXAMPLE_BYTES) ?? '')
    const key = content?.key?.toString('utf8', 0, EXAMPLE_BYTES) ?? null
    const id = idOf(letterPartition, record.offset)
    result.examples.push({ id, failedMs: record.timestamp, topic, partition, offset, deliveries, reason, key, value })
  }

  #notes(): readonly string[] {
    const { fromCopies, unavailable, remaining, deadLetterTopic } = this.#result
    const notes: string[] = []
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
    const expired = expiredCount(this.#spans)
    if (expired > 0) notes.push(`Expired or deleted while they waited: ${plural(expired, 'dead letter')}.`)
    if (remaining > 0) notes.push(`Left in ${deadLetterTopic} for the next redrive: ${plural(remaining, 'record')}.`)
    return notes
  }
}
