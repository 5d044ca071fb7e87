// Reads as a member of a consumer group: joins, reads the assigned partitions from the group's offsets, and joins again
// after each rebalance. A run with a stop condition commits once, when it has delivered everything. Any other run commits
// what it has printed as it goes.
import { ignoreFailure, MoldauError } from '../../../protocol/failure.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import type { DeletedRange } from '../../operations/ranges.ts'
import type { GroupMember, TopicPartitionOffset } from '../../operations/requests/group-member.ts'
import { boundsOf } from '../../operations/requests/places.ts'
import { type ReadRecords, readSpans, type Span, TopicGone } from '../../operations/requests/reader.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type Isolation, keyOf, topicsOf } from '../../operations/requests/topics.ts'
import type { Delivery } from './delivery.ts'
import { PrintedPositions } from './printed-positions.ts'

export interface MemberOptions {
  /** All partitions of the topics. Reading starts at `from` in partitions where the group has committed no offset. */
  readonly spans: readonly Span[]
  /** What is missing before the `from` of the spans. */
  readonly deleted?: readonly DeletedRange[]
  /** Whether the spans have no end. */
  readonly isEndless: boolean
  readonly isolation: Isolation
  readonly delivery: Delivery
  /** Ends the reading. It includes the signal of `delivery`. */
  readonly signal: AbortSignal
}

interface RecordPrinter {
  onPrinted: (topic: string, partition: number, nextOffset: number) => void
  /** Resolves with false when no more records are wanted. */
  print(read: ReadRecords): Promise<boolean>
}

/** Always leaves the group at the end, so that the other members get this member's partitions at once. */
export async function readAsMember(
  remote: Remote,
  member: GroupMember,
  options: MemberOptions,
  printer: RecordPrinter
): Promise<void> {
  if (options.isEndless) {
    remote.retriesUntil = options.signal
    member.retryUntil(options.signal)
  }
  try {
    await new GroupReading(remote, member, options, printer).run()
  } finally {
    // The session expires by itself, and a failure here would make a committed run look incomplete.
    await member.leave().catch(ignoreFailure)
  }
}

class GroupReading {
  readonly #remote: Remote
  readonly #member: GroupMember
  readonly #o: MemberOptions
  readonly #printer: RecordPrinter
  readonly #printed: PrintedPositions
  /** Where the group stood in each partition of the last assignment. */
  #starts: readonly TopicPartitionOffset[] = []
  #wantsMore = true
  #spans: readonly Span[]

  constructor(remote: Remote, member: GroupMember, options: MemberOptions, printer: RecordPrinter) {
    this.#remote = remote
    this.#member = member
    this.#o = options
    this.#spans = options.spans
    this.#printer = printer
    const { output, isBounded } = options.delivery
    this.#printed = new PrintedPositions(output.unreadBytesMax)
    printer.onPrinted = (topic, partition, offset) => {
      this.#printed.advance({ topic, partition, offset }, output.writtenBytes)
      if (!isBounded) member.position({ topic, partition, offset })
    }
  }

  async run(): Promise<void> {
    const { signal, delivery } = this.#o
    for (let isFirst = true; ; isFirst = false) {
      const earlierIds = this.#member.topicIds
      const joining = this.#member.join()
      // After an interrupt, the member leaves the group while this join is still pending. The join then fails, which is
      // expected, so the error is ignored.
      joining.catch(() => {})
      // After a rebalance, a run that has reached its stop condition still needs a generation for its commit.
      const joined = await Promise.race([joining, aborted(isFirst ? signal : delivery.signal)])
      if (joined === undefined) return
      for (const [topic, id] of earlierIds)
        if (this.#member.topicIds.get(topic) !== id) await this.#followSuccessor(new TopicGone(topic))
      const spans = await this.#assignedSpans(joined.partitions)
      try {
        const isAtEnd = await this.#read(spans, joined.ended)
        if (await (delivery.isBounded ? this.#endBounded(spans, isAtEnd) : this.#endFollowing())) return
      } catch (error) {
        if (!(error instanceof TopicGone)) throw error
        await this.#followSuccessor(error)
      }
    }
  }

  /** A topic that has taken the name is read from the offsets that the group has there, or else from its start. */
  async #followSuccessor(gone: TopicGone): Promise<void> {
    if (this.#o.delivery.isBounded) throw gone
    await topicsOf(this.#remote, [gone.topic])
    this.#spans = this.#spans.filter(each => each.topic !== gone.topic)
  }

  /** Resolves with false if a rebalance has interrupted the reading. */
  async #read(spans: readonly Span[], rebalanced: AbortSignal): Promise<boolean> {
    const { isolation, delivery, isEndless } = this.#o
    if (!this.#wantsMore) return true
    const signal = AbortSignal.any([this.#o.signal, rebalanced])
    const ends = new Map(spans.map(each => [keyOf(each), each.to]))
    for await (const read of readSpans(this.#remote, spans, { isolation, signal, onGap: delivery.onGap })) {
      // With --to 5 and a batch of the offsets 0 to 9, the next offset of the read is 10.
      const nextOffset = Math.min(read.nextOffset, ends.get(keyOf(read)) ?? read.nextOffset)
      this.#wantsMore = await this.#printer.print({ ...read, nextOffset })
      if (!this.#wantsMore) return true
    }
    // A member without partitions waits for the next assignment.
    if (isEndless) await aborted(signal)
    if (signal.aborted) return this.#o.signal.aborted
    // The last offsets may have no record. Once retention has deleted them, they would count as missing.
    for (const { topic, partition, from, to } of spans) {
      this.#printer.onPrinted(topic, partition, Math.max(from, to ?? from))
    }
    return true
  }

  /** Resolves with false if the member has to join again. */
  async #endBounded(spans: readonly Span[], isAtEnd: boolean): Promise<boolean> {
    if (!isAtEnd) return false
    if (!this.#o.delivery.settle()) return true
    this.#wantsMore = false
    for (const { topic, partition, from } of spans) {
      this.#member.position({ topic, partition, offset: this.#printed.offsetOf({ topic, partition }) ?? from })
    }
    return await this.#member.commit()
  }

  async #endFollowing(): Promise<boolean> {
    const { signal, delivery } = this.#o
    // What was in the pipe when its reader exited is lost, although it may have been committed.
    if (delivery.output.closed.aborted) for (const each of this.#printed.firstUnread()) this.#member.position(each)
    await this.#member.commit()
    return signal.aborted || !this.#wantsMore
  }

  async #assignedSpans(partitions: readonly TopicPartition[]): Promise<readonly Span[]> {
    const known = new Map(this.#spans.map(each => [keyOf(each), each]))
    const committed = await this.#member.committed(partitions)
    await this.#refuseBeyondEnd(committed.filter(each => each.offset > (known.get(keyOf(each))?.to ?? each.offset)))
    const assigned = committed.flatMap(at => {
      const { topic, partition } = at
      // A partition that was added to the topic after the start of this command is read from its first record.
      const span: Span | null =
        known.get(keyOf(at)) ?? (this.#o.isEndless ? { topic, partition, from: 0, to: null } : null)
      if (span === null) return []
      if (at.offset < 0) return { ...span, from: this.#firstStart(span) }
      return { ...span, from: at.offset }
    })
    const spans = this.#o.delivery.isBounded ? this.#afterPrinted(assigned) : assigned
    this.#printed.assign(spans.map(({ topic, partition, from }) => ({ topic, partition, offset: from })))
    await this.#member.commit()
    return spans
  }

  /** Fails if another member gets, or has had, a partition with printed records, because it prints them too. */
  #afterPrinted(assigned: readonly Span[]): readonly Span[] {
    const starts = new Map(assigned.map(each => [keyOf(each), each.from]))
    const begun = this.#starts.filter(each => (this.#printed.offsetOf(each) ?? each.offset) > each.offset)
    const lost = begun.find(each => starts.get(keyOf(each)) !== each.offset)
    if (lost !== undefined) {
      const fact = `group ${this.#member.groupId} has reassigned or moved ${lost.topic}:${lost.partition}`
      throw new MoldauError(
        'ERR_REQUEST_FAILED',
        `${fact}, so this run commits nothing; discard its output and repeat it`
      )
    }
    this.#starts = assigned.map(({ topic, partition, from }) => ({ topic, partition, offset: from }))
    const printedTo = new Map(begun.map(each => [keyOf(each), this.#printed.offsetOf(each)]))
    return assigned.map(each => ({ ...each, from: printedTo.get(keyOf(each)) ?? each.from }))
  }

  /** The start is committed before any record is read. Otherwise the next owner of the partition would start at a later
   *  log end offset, and would skip records. A start behind deleted records is not, so that the next run reports them. */
  #firstStart({ topic, partition, from }: Span): number {
    const deleted = this.#o.deleted?.filter(each => each.topic === topic && each.partition === partition) ?? []
    this.#o.delivery.noteDeleted(deleted)
    if (deleted.length === 0) this.#member.position({ topic, partition, offset: from })
    return from
  }

  /** The log was truncated or replaced, so the group would skip the records that get these offsets next. */
  async #refuseBeyondEnd(positions: readonly TopicPartitionOffset[]): Promise<void> {
    if (positions.length === 0) return
    const bounds = await boundsOf(this.#remote, positions)
    for (const [index, { topic, partition, offset }] of positions.entries()) {
      const { end } = bounds[index]!
      if (offset <= end) continue
      const fact = `group ${this.#member.groupId} is at offset ${offset} of ${topic}:${partition}, which ends at ${end}`
      throw new MoldauError('ERR_OUT_OF_RANGE', `${fact}; choose where it continues with 'moldau group seek'`)
    }
  }
}

function aborted(signal: AbortSignal): Promise<undefined> {
  if (signal.aborted) return Promise.resolve(undefined)
  return new Promise(resolve => signal.addEventListener('abort', () => resolve(undefined), { once: true }))
}
