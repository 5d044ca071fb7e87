// Finds where a partition is read: at the start of a generation (by the rule of start.ts), after a seek, and when its
// position is out of range. One object lasts from run() to stop(), through rebalances and restarts.
import { EARLIEST, LATEST, READ_UNCOMMITTED } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { ignore } from '../../../cluster/waiting.ts'
import { listOffsets } from '../../list-offsets.ts'
import type { RunSettings } from '../settings.ts'
import type { AssignedPartition } from './assigned-partition.ts'
import type { Commits } from './commits.ts'
import { InitialOffsets } from './initial-offsets.ts'
import { isLasting, type Own, ownOf, type Sought, type Start, type Stored, startOf } from './start.ts'
import type { Shapes, Subscription } from './subscription.ts'

interface Remembered {
  readonly topicId: string | undefined
  readonly own: Own
  readonly sought: Sought | undefined
}

export class Positions {
  /** True once `eachBatch` has called `resolveOffset`, in any batch since run(). */
  areResolvedByHandler = false
  readonly initial: InitialOffsets
  readonly #settings: RunSettings
  readonly #subscription: Subscription
  /** The topics when the consumer started. All records of a later topic or partition are newer than the subscription. */
  #original: Shapes | undefined
  /** From the previous generation. Another member may get further in a later one. */
  #remembered = new Map<string, Remembered>()
  readonly #earlierEnds = new Map<string, { offset: number; untilMs: number }>()
  /** Progress that could not be committed because a handler outlasted the generation. */
  readonly #overdue = new Map<string, { fromOffset: number; partition: AssignedPartition }>()

  constructor(settings: RunSettings, subscription: Subscription) {
    this.#settings = settings
    this.#subscription = subscription
    this.initial = new InitialOffsets(settings)
  }

  /** Finds the topics that were created while the group was stopped. This precedes the first join, after which other
   *  members of a new group commit their starts: with `orders-a` committed and `orders-b` not yet, the latter would seem new. */
  async noteAddedTopics(coordinator: Coordinator): Promise<void> {
    if (this.#original !== undefined || !this.#subscription.hasPatternFromEnd || !this.initial.areCommitted) return
    const request = { groupId: this.#settings.groupId, topics: null }
    const started = await coordinator.ask(async connection => {
      const { errorCode, topics } = await connection.send(offsetFetch, request, { upTo: 7 })
      coordinator.check(errorCode)
      return topics.filter(({ partitions }) => partitions.some(each => each.committedOffset >= 0))
    })
    const added = new Set(this.#subscription.addedSince(started.map(each => each.name)))
    this.#original = new Map([...this.#subscription.shapes()].filter(([topic]) => !added.has(topic)))
  }

  /** Called repeatedly. Without topic ids, only its absence shows that a topic is created again. */
  noteTopics(): void {
    const { topics } = this.#settings.cluster
    const known = [...(this.#original ?? this.#subscription.shapes())]
    this.#original = new Map(
      known.filter(([name]) => topics.get(name)?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    )
  }

  /** With KIP-848, the partitions of a topic can arrive after run() has resolved, and must not start later than that. */
  async awaitPartitions(owned: readonly TopicPartition[]): Promise<void> {
    const { cluster, isolationLevel, rebalanceTimeout } = this.#settings
    const places = [...this.#subscription.shapes()]
      .filter(([topic]) => !this.#isFromBeginning(topic) && !owned.some(each => each.topic === topic))
      .flatMap(([topic, { size }]) => Array.from({ length: size }, (_, partition) => ({ topic, partition })))
    const untilMs = performance.now() + rebalanceTimeout
    for (const [key, offset] of await listOffsets(cluster, places, LATEST, isolationLevel))
      if (this.#earlierEndOf(key) === undefined) this.#earlierEnds.set(key, { offset, untilMs })
  }

  #earlierEndOf(key: string): number | undefined {
    const end = this.#earlierEnds.get(key)
    return end !== undefined && performance.now() < end.untilMs ? end.offset : undefined
  }

  /** `wasRemoved` is true if the group's offsets may have been reset, which overrides a seek. */
  afterGeneration(partitions: readonly AssignedPartition[], shapes: Shapes, wasRemoved: boolean): void {
    const remembered = new Map<string, Remembered>()
    for (const each of partitions) {
      const kept = each.position < 0 ? this.#remembered.get(each.key) : this.#toRemember(each)
      if (kept !== undefined)
        remembered.set(each.key, wasRemoved ? { ...kept, own: { offset: kept.own.offset } } : kept)
    }
    this.#remembered = remembered
    this.#overdue.clear()
    // Without commits, each later owner of an added partition would read it from its beginning again.
    if (!this.initial.areCommitted && partitions.every(each => each.position >= 0)) this.#original = shapes
  }

  #toRemember({ topicId, position, sought, uncommittedStart }: AssignedPartition): Remembered | undefined {
    const own = ownOf({
      position,
      sought,
      isStartStored: uncommittedStart === undefined,
      expectsCommit: this.initial.expectsCommit
    })
    return own && { topicId, own, sought }
  }

  noteOverdue(partition: AssignedPartition, committedOffset: number): void {
    const { autoCommit } = this.#settings
    // The commit of such a handler is refused, so an application that commits must get the record again.
    if (!autoCommit && this.initial.expectsCommit) return
    this.#overdue.set(partition.key, { fromOffset: autoCommit ? committedOffset : partition.position, partition })
  }

  /** If no other member has made progress, the overdue handler's work counts. Otherwise it would be repeated forever. */
  adoptOverdue(partition: AssignedPartition): boolean {
    const overdue = this.#overdue.get(partition.key)
    if (overdue === undefined) return false
    this.#overdue.delete(partition.key)
    if (overdue.partition.topicId !== partition.topicId) return false
    if (overdue.fromOffset !== partition.position || partition.seeks > 0) return false
    partition.position = Math.max(partition.position, overdue.partition.position)
    return true
  }

  /** One attempt, only within `commits.inOrder`. A partition whose leader cannot be asked still needs a position. */
  async locate(partitions: AssignedPartition[], commits: Commits): Promise<void> {
    await this.#start(
      partitions.filter(each => each.position < 0),
      commits
    )
    await this.#seek(
      partitions.filter(each => each.position >= 0 && each.seek !== undefined),
      commits
    )
    await this.#reset(
      partitions.filter(each => each.isOutOfRange && each.seek === undefined),
      commits
    )
  }

  async #start(partitions: AssignedPartition[], commits: Commits): Promise<void> {
    const existing = partitions.filter(each => this.#settings.cluster.leaderOf(each) !== undefined)
    const stored = await commits.fetch(existing)
    this.noteTopics()
    const stable = existing.filter(each => stored.has(each.key))
    if (stable.length < existing.length) await this.#noteUnstable(existing.filter(each => !stored.has(each.key)))
    this.initial.noteFetched([...stored.values()])
    const starts = new Map(stable.map(each => [each, this.#startOf(each, stored.get(each.key)!)]))
    const offsets = await this.#resolve(stable, each => starts.get(each)!.offset)
    const isStored = ({ key }: AssignedPartition) => isLasting(stored.get(key)!, this.initial.expectsCommit)
    // With `fromBeginning`, the next owner skips nothing without a commit.
    const uncommitted = [...offsets].filter(([each]) => !isStored(each) && !this.#isFromBeginning(each.topic))
    for (const [each, offset] of uncommitted) each.uncommittedStart = offset
    if (this.initial.areCommitted) {
      await this.initial.store(
        uncommitted.map(([each, offset]) => each.at(offset)),
        commits
      )
      for (const [each] of uncommitted) each.uncommittedStart = undefined
    }
    for (const [each, offset] of offsets) {
      const { offset: storedOffset, leaderEpoch = -1 } = stored.get(each.key)!
      const isOwn = starts.get(each)!.source === 'own'
      const base = isOwn && storedOffset >= 0 ? storedOffset : offset
      const sought = isOwn ? this.#remembered.get(each.key)!.sought : undefined
      each.sought = sought && { offset: sought.offset, base }
      commits.setBase(each.at(base))
      moveTo(each, offset)
      if (offset === storedOffset) each.buffer.epochs.note(leaderEpoch, offset - 1, offset)
      this.#remembered.delete(each.key)
      this.#earlierEnds.delete(each.key)
    }
  }

  #startOf({ key, topic, topicId, partition }: AssignedPartition, stored: Stored): Start {
    const remembered = this.#remembered.get(key)
    const original = this.#original!.get(topic)
    const isReplaced = topicId !== undefined && (original?.topicId ?? topicId) !== topicId
    return startOf({
      stored,
      own: remembered?.topicId === topicId ? remembered?.own : undefined,
      fromBeginning: this.#isFromBeginning(topic),
      isNew: original === undefined || isReplaced || partition >= original.size,
      earlierEnd: this.#earlierEndOf(key)
    })
  }

  /** For partitions whose offsets are part of an open transaction. */
  async #noteUnstable(partitions: AssignedPartition[]): Promise<void> {
    // It may be that of a killed predecessor, and would otherwise last until its timeout.
    for (const each of this.#settings.cluster.siblings.producers) each.replacePredecessor().catch(ignore)
    // If it is aborted, the group may have no offset, and must not skip what is written during the wait.
    const starts = new Map(partitions.map(each => [each, this.#startOf(each, { offset: LATEST })]))
    const atEnd = partitions.filter(each => starts.get(each)!.source === 'end')
    const untilMs = performance.now() + this.#settings.rebalanceTimeout
    for (const [{ key }, offset] of await this.#resolve(atEnd, each => starts.get(each)!.offset))
      this.#earlierEnds.set(key, { offset, untilMs })
  }

  #isFromBeginning(topic: string): boolean {
    return this.#subscription.topics.get(topic) === true
  }

  async #seek(partitions: AssignedPartition[], commits: Commits): Promise<void> {
    const seeks = new Map(partitions.map(each => [each, each.seek!]))
    const offsets = await this.#resolve(partitions, each => seeks.get(each)!.offset)
    if (this.#settings.autoCommit) await commits.store(Array.from(offsets, ([each, offset]) => each.at(offset)))
    else await this.#reloadBases(offsets, commits)
    for (const [each, offset] of offsets) {
      moveTo(each, offset)
      each.soughtOffset = offset
      if (each.buffer.chunks.length === 0) each.buffer.epochs.clear()
      if (!this.#settings.autoCommit) each.sought = { offset, base: commits.baseOf(each) }
      if (each.seek === seeks.get(each)) each.seek = undefined
    }
  }

  /** A seek backwards can follow an aborted transaction, whose offsets must count as uncommitted again. */
  async #reloadBases(seeks: Map<AssignedPartition, number>, commits: Commits): Promise<void> {
    if (this.#settings.cluster.siblings.producers.size === 0) return
    const rewound = [...seeks].filter(([each, offset]) => offset < commits.baseOf(each))
    const stored = await commits.fetch(rewound.map(([each]) => each))
    for (const [each, offset] of rewound) {
      const committed = stored.get(each.key)?.offset ?? -1
      commits.setBase(each.at(committed < 0 ? offset : committed))
    }
  }

  /** Replaces LATEST and EARLIEST by offsets. */
  async #resolve(
    partitions: AssignedPartition[],
    targetOf: (partition: AssignedPartition) => number
  ): Promise<Map<AssignedPartition, number>> {
    const { cluster, isolationLevel } = this.#settings
    const list = (side: number) =>
      listOffsets(
        cluster,
        partitions.filter(each => targetOf(each) === side),
        side,
        isolationLevel
      )
    const [firsts, ends] = await Promise.all([list(EARLIEST), list(LATEST)])
    const offsets = new Map<AssignedPartition, number>()
    for (const each of partitions) {
      const offset = firsts.get(each.key) ?? ends.get(each.key) ?? targetOf(each)
      if (offset >= 0) offsets.set(each, Math.min(offset, Number.MAX_SAFE_INTEGER))
    }
    return offsets
  }

  /** The current leader must confirm the range, because a replica that lags also rejects a valid offset. */
  async #reset(partitions: AssignedPartition[], commits: Commits): Promise<void> {
    if (partitions.length === 0) return
    const { cluster, autoCommit } = this.#settings
    await cluster.refresh().catch(ignore)
    const list = (side: number) => listOffsets(cluster, partitions, side, READ_UNCOMMITTED)
    const [firsts, ends] = await Promise.all([list(EARLIEST), list(LATEST)])
    const offsets = new Map<AssignedPartition, number>()
    for (const each of partitions) {
      // The partitions of a new topic with this name are assigned anew.
      if (each.topicId !== undefined && each.topicId !== cluster.topics.get(each.topic)?.topicId) continue
      const first = firsts.get(each.key)
      const end = ends.get(each.key)
      if (first !== undefined && end !== undefined) offsets.set(each, this.#offsetWithin(each, first, end))
    }
    const moved = [...offsets].filter(([each, offset]) => offset !== each.position)
    if (autoCommit || this.initial.areCommitted)
      await this.initial.store(
        moved.map(([each, offset]) => each.at(offset)),
        commits
      )
    for (const [each] of moved) {
      each.buffer.epochs.clear()
      each.sought = undefined
    }
    for (const [each, offset] of offsets) {
      moveTo(each, offset)
      each.buffer.clear()
    }
  }

  #offsetWithin(assigned: AssignedPartition, first: number, end: number): number {
    const { topic, partition, position, soughtOffset, buffer } = assigned
    const { groupId, logger } = this.#settings
    const truncatedAt = buffer.failure?.truncatedAt
    if (truncatedAt !== undefined) {
      const message =
        'The log was truncated below the position, so records that were read are lost. Reading continues there'
      logger
        .namespace('Consumer')
        .error(message, { groupId, topic, partition, offset: String(position), resetTo: String(truncatedAt) })
      return truncatedAt
    }
    const isDeleted = position < first
    if (!isDeleted && position <= end) return position
    // Any other position beyond the end comes from a log that was lost or replaced, so no record is known to be handled.
    const isSeekToEnd = !isDeleted && position === soughtOffset && !this.#isFromBeginning(topic)
    const resetTo = isSeekToEnd ? end : first
    const skipped = resetTo - (isDeleted ? position : first)
    const message = isDeleted
      ? `Records were deleted before the group read them: the reset skips ${skipped} offsets`
      : `The position is beyond the end of the partition: reading continues at its ${isSeekToEnd ? 'end' : 'beginning'}`
    const details = { groupId, topic, partition, offset: String(position), resetTo: String(resetTo), skipped }
    logger.namespace('Consumer').error(message, details)
    return resetTo
  }
}

function moveTo(partition: AssignedPartition, offset: number): void {
  partition.position = offset
  partition.buffer.moveTo(offset)
}
