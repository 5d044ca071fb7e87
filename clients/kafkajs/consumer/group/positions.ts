// Finds where a partition is read: at the start of a generation, after a seek, and when its position is out of range.
// Without a commit, kafkajs asks for the end again after every rebalance, and so skips what was written in between.
// One object lasts from run() to stop(), through rebalances and restarts.
import { EARLIEST, INFERRED_START, LATEST, READ_UNCOMMITTED } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { ignore } from '../../../cluster/waiting.ts'
import { keyOf } from '../../by-topic.ts'
import { listOffsets } from '../../fetch/list-offsets.ts'
import type { RunSettings } from '../settings.ts'
import type { AssignedPartition } from './assigned-partition.ts'
import type { Commits, Position } from './commits.ts'
import { InitialOffsets } from './initial-offsets.ts'
import type { Subscription } from './subscription.ts'

export class Positions {
  readonly initial: InitialOffsets
  readonly #settings: RunSettings
  readonly #subscription: Subscription
  /** The partition counts when the consumer started. All records of a later partition are newer than the subscription. */
  #originalSizes: Map<string, number> | undefined
  /** The previous generation's positions in partitions without a commit. */
  #remembered = new Map<string, number>()
  readonly #topicIds = new Map<string, string | undefined>()
  /** Progress that could not be committed because a handler outlasted the generation. */
  readonly #overdue = new Map<string, { fromOffset: number; partition: AssignedPartition }>()

  constructor(settings: RunSettings, subscription: Subscription) {
    this.#settings = settings
    this.#subscription = subscription
    this.initial = new InitialOffsets(settings)
  }

  /** Called repeatedly. All records of a topic that is deleted and created again are newer than the subscription. */
  noteTopics(): void {
    this.#originalSizes ??= this.#subscription.sizes()
    for (const topic of this.#originalSizes.keys()) {
      const { errorCode, topicId } = this.#settings.cluster.topics.get(topic) ?? {}
      const isReplaced = errorCode === ErrorCode.NONE && (this.#topicIds.get(topic) ?? topicId) !== topicId
      if (errorCode === ErrorCode.NONE) this.#topicIds.set(topic, topicId)
      if (isReplaced || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.#originalSizes.delete(topic)
    }
  }

  /** Another member may get further meanwhile. */
  forget({ key }: AssignedPartition): void {
    this.#remembered.delete(key)
  }

  afterGeneration(partitions: readonly AssignedPartition[], sizes: ReadonlyMap<string, number>): void {
    const remembered = new Map<string, number>()
    for (const { key, position, uncommittedStart } of partitions) {
      const offset = position < 0 ? (uncommittedStart ?? this.#remembered.get(key)) : position
      if (offset !== undefined && (position < 0 || uncommittedStart !== undefined)) remembered.set(key, offset)
    }
    this.#remembered = remembered
    this.#overdue.clear()
    // Without commits, each later owner of an added partition would read it from its beginning again.
    if (!this.initial.areCommitted && partitions.every(each => each.position >= 0)) this.#originalSizes = new Map(sizes)
  }

  noteOverdue(partition: AssignedPartition, committedOffset: number): void {
    if (this.#settings.autoCommit) this.#overdue.set(partition.key, { fromOffset: committedOffset, partition })
  }

  /** If no other member has made progress, the overdue handler's work counts. Otherwise it would be repeated forever. */
  adoptOverdue(partition: AssignedPartition): boolean {
    const overdue = this.#overdue.get(partition.key)
    if (overdue === undefined) return false
    this.#overdue.delete(partition.key)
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
    const committed = [...stored.values()].filter(each => this.#resumesAt(each))
    this.initial.noteFetched(committed)
    const targets = new Map(committed.map(each => [keyOf(each), each.offset]))
    const offsets = await this.#resolve(stable, each => targets.get(each.key) ?? this.#defaultOf(each))
    // With `fromBeginning`, the next owner skips nothing without a commit.
    const uncommitted = [...offsets].filter(([{ key, topic }]) => !targets.has(key) && !this.#isFromBeginning(topic))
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
      commits.setBase(each.at(offset))
      moveTo(each, offset)
      if ((each.seek?.ifStartsAt ?? offset) !== offset) each.seek = undefined
      if (offset === storedOffset) each.buffer.epochs.note(leaderEpoch, offset - 1, offset)
    }
  }

  /** For partitions whose offsets are part of an open transaction. */
  async #noteUnstable(partitions: AssignedPartition[]): Promise<void> {
    // It may be that of a killed predecessor, and would otherwise last until its timeout.
    for (const each of this.#settings.cluster.siblings.producers) each.replacePredecessor().catch(ignore)
    // If it is aborted, the group may have no offset, and must not skip what is written during the wait.
    const atEnd = partitions.filter(each => this.#defaultOf(each) === LATEST)
    for (const [{ key }, offset] of await this.#resolve(atEnd, () => LATEST)) this.#remembered.set(key, offset)
  }

  /** A broker infers a start from all ListOffsets with the member's client id, also those of a replay or another group. */
  #resumesAt({ topic, offset, metadata }: Position): boolean {
    if (metadata === INFERRED_START) return !this.#isFromBeginning(topic)
    return offset >= 0 || offset === EARLIEST
  }

  #isFromBeginning(topic: string): boolean {
    return this.#subscription.topics.get(topic) === true
  }

  #defaultOf({ key, topic, partition }: AssignedPartition): number {
    if (this.#isFromBeginning(topic)) return EARLIEST
    return this.#remembered.get(key) ?? (partition < (this.#originalSizes?.get(topic) ?? 0) ? LATEST : EARLIEST)
  }

  async #seek(partitions: AssignedPartition[], commits: Commits): Promise<void> {
    const seeks = new Map(partitions.map(each => [each, each.seek!]))
    const offsets = await this.#resolve(partitions, each => seeks.get(each)!.offset)
    if (this.#settings.autoCommit) await commits.store(Array.from(offsets, ([each, offset]) => each.at(offset)))
    else await this.#reloadBases(offsets, commits)
    for (const [each, offset] of offsets) {
      moveTo(each, offset)
      if (each.buffer.chunks.length === 0) each.buffer.epochs.clear()
      if (!this.#settings.autoCommit) each.uncommittedSeek = { offset, ifStartsAt: commits.baseOf(each) }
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
      // The coordinator assigns the partitions of a new topic with this name.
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
    for (const [each] of moved) each.buffer.epochs.clear()
    for (const [each, offset] of offsets) {
      moveTo(each, offset)
      each.buffer.clear()
    }
  }

  #offsetWithin({ topic, partition, position, buffer }: AssignedPartition, first: number, end: number): number {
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
    const resetTo = isDeleted || this.#isFromBeginning(topic) ? first : end
    const skipped = resetTo - (isDeleted ? position : first)
    const cause = isDeleted
      ? 'Records were deleted before the group read them'
      : 'The position is beyond the end of the partition'
    const details = { groupId, topic, partition, offset: String(position), resetTo: String(resetTo), skipped }
    logger.namespace('Consumer').error(`${cause}: the reset skips ${skipped} offsets`, details)
    return resetTo
  }
}

function moveTo(partition: AssignedPartition, offset: number): void {
  partition.position = offset
  partition.buffer.moveTo(offset)
}
