// The offset commits of one generation. They are sent one at a time, so that a retry cannot overwrite a later commit.
import type { OffsetsByTopicPartition, TopicOffsets } from 'kafkajs'
import { LATEST, READ_COMMITTED } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import type { TopicPartition, Uuid } from '../../../../protocol/types.ts'
import { withBigint } from '../../../cluster/bigints.ts'
import { type ByKey, byTopic, flatten, flattenNamed, keyOf } from '../../../cluster/by-topic.ts'
import type { Connection } from '../../../cluster/connection.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { isLost } from '../../../cluster/errors.ts'
import { ignore } from '../../../cluster/waiting.ts'
import { type CommittedOffset, codeOfCommit, committedTopics } from '../../committed-offsets.ts'
import type { MemberIdentity } from '../../siblings.ts'
import type { RunSettings } from '../settings.ts'
import type { AssignedPartition } from './assigned-partition.ts'

/** The newest versions of OffsetCommit with topic names, and with topic ids. */
const BY_NAME = 9
const BY_ID = 10
const COMMIT = withBigint(offsetCommit, 'committedOffset')
const FETCH = withBigint(offsetFetch, 'committedOffset')

export interface Position extends TopicPartition {
  readonly offset: number
  readonly metadata?: string | null
  readonly leaderEpoch?: number
}

interface Committer {
  readonly member: MemberIdentity
  readonly partitions: readonly AssignedPartition[]
  readonly byKey: ByKey<AssignedPartition>
  withCurrentEpoch(request: () => Promise<void>): Promise<void>
}

export class Commits {
  readonly #settings: RunSettings
  readonly #coordinator: Coordinator
  readonly #owner: Committer
  /** The client's table by topic and partition, to which its transactions also write. */
  readonly #committed: Record<string, Record<number, string>>
  #last: Promise<unknown> = Promise.resolve()
  /** A commit of the positions that has not started yet, and so will include later progress. */
  #queued: Promise<void> | undefined
  /** The latest offsets of the partitions for which a commit got no response. It may still arrive, and replace them. */
  readonly #endangered = new Map<string, CommittedOffset>()
  /** The partitions whose offsets are committed by the member, and so not in transactions. */
  readonly #committedHere = new Set<string>()
  #committedMs = Date.now()

  constructor(settings: RunSettings, coordinator: Coordinator, owner: Committer) {
    this.#settings = settings
    this.#coordinator = coordinator
    this.#owner = owner
    this.#committed = settings.cluster.committedOffsets(settings)
  }

  /** Runs `work` after all earlier commits, and before later ones. */
  inOrder<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work)
    this.#last = result.catch(ignore)
    return result
  }

  async idle(): Promise<void> {
    for (let last: unknown; last !== this.#last; await last) last = this.#last
  }

  /** The committed offset, or the position at which reading has started. */
  baseOf({ topic, partition }: TopicPartition): number {
    return Number(this.#committed[topic]?.[partition])
  }

  setBase({ topic, partition, offset }: TopicPartition & { offset: number | string }): void {
    this.#settings.cluster.markOffsetAsCommitted({
      groupId: this.#owner.member.groupId,
      topic,
      partition,
      offset: String(offset)
    })
  }

  /** As in kafkajs, and contrary to its types, the partitions are strings. */
  uncommitted(among = this.#owner.partitions): OffsetsByTopicPartition {
    const changed = among.filter(each => each.position >= 0 && each.position !== this.baseOf(each))
    const topics = byTopic(changed).map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(each => ({
        partition: String(each.partition) as never,
        offset: String(each.position)
      }))
    }))
    return { topics }
  }

  /** True if `autoCommitInterval` or `autoCommitThreshold` is reached. */
  get isDue(): boolean {
    const { autoCommitInterval: interval, autoCommitThreshold: threshold } = this.#settings
    if (Number.isFinite(interval) && Date.now() >= this.#committedMs + interval) return true
    if (!Number.isFinite(threshold)) return false
    let count = 0
    for (const each of this.#owner.partitions) if (each.position >= 0) count += each.position - this.baseOf(each)
    return count >= threshold
  }

  commitPositions(): Promise<void> {
    this.#queued ??= this.inOrder(() => {
      this.#queued = undefined
      const { topics } = this.uncommitted(this.#owner.partitions.filter(each => this.#isAutomatic(each)))
      // A topic that is deleted in the meantime would fail every retry.
      return this.commit(topics, topic => this.#settings.cluster.partitionsOf(topic).length > 0)
    })
    return this.#queued
  }

  /** A running handler can be ahead of its position: at position 7, its transaction has committed 8. */
  #isAutomatic(partition: AssignedPartition): boolean {
    const { hasManualCommit, seek, buffer, position } = partition
    return !hasManualCommit && !seek && !(buffer.isInUse && position < this.baseOf(partition))
  }

  /** Only within `inOrder`. */
  async commit(topics: TopicOffsets[], isWanted?: (topic: string) => boolean): Promise<void> {
    const offsets = flatten(topics).map(each => {
      const leaderEpoch = this.#owner.byKey.get(keyOf(each))?.buffer.epochs.before(Number(each.offset)) ?? -1
      return Object.assign(each, { leaderEpoch })
    })
    await this.#send(offsets, isWanted)
    for (const each of offsets) this.#committedHere.add(keyOf(each))
    this.#committedMs = Date.now()
    if (topics.length > 0) this.#settings.emitter.emit('consumer.commit_offsets', { ...this.#owner.member, topics })
  }

  /** Only within `inOrder`. For a seek, a reset or a starting position, which emit no event. */
  store(positions: Position[]): Promise<void> {
    return this.#send(positions.map(each => ({ leaderEpoch: -1, ...each })))
  }

  /** Only within `inOrder`. Commits the stored offsets again, except where a transaction may be about to commit later ones. */
  async renew(): Promise<void> {
    const { cluster } = this.#settings
    const located = this.#owner.partitions.filter(each => each.position >= 0 && cluster.leaderOf(each) !== undefined)
    const stored = await this.fetch(located, true)
    const renewed = located.filter(({ key, buffer, deliveredTo }) => {
      const offset = stored.get(key)?.offset ?? -1
      if (offset < 0 || !Number.isSafeInteger(offset)) return false
      return this.#committedHere.has(key) || (offset >= deliveredTo && !buffer.isInUse)
    })
    for (const each of renewed) each.isRenewing = !this.#committedHere.has(each.key)
    try {
      await this.store(renewed.map(each => stored.get(each.key)!))
    } finally {
      for (const each of renewed) each.isRenewing = false
    }
  }

  async #send(offsets: CommittedOffset[], isWanted = (_topic: string) => true): Promise<void> {
    if (offsets.length === 0) return
    const { groupInstanceId } = this.#settings
    const attempt = async (connection: Connection): Promise<void> => {
      const { groupId, memberId, groupGenerationId: generationIdOrMemberEpoch } = this.#owner.member
      const topics = committedTopics(offsets.filter(each => isWanted(each.topic) && !this.#isDeleted(each.topic))).map(
        each => ({ ...each, topicId: this.#topicIdOf(each.name) })
      )
      const upTo = topics.every(each => each.topicId !== undefined) ? BY_ID : BY_NAME
      const request = { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch, topics }
      const response = await connection.send(COMMIT, request, { upTo }).catch(error => {
        if (isLost(error)) for (const each of offsets) this.#endangered.set(keyOf(each), each)
        throw error
      })
      const code = codeOfCommit(response)
      if (code === ErrorCode.UNKNOWN_TOPIC_ID) await this.#settings.cluster.refresh()
      this.#coordinator.check(code === ErrorCode.GROUP_ID_NOT_FOUND ? ErrorCode.UNKNOWN_MEMBER_ID : code)
    }
    await this.#owner.withCurrentEpoch(() => this.#coordinator.ask(attempt))
    for (const each of offsets) {
      this.setBase(each)
      if (this.#endangered.has(keyOf(each))) this.#endangered.set(keyOf(each), each)
    }
  }

  /** Only within `inOrder`, before the partitions are given up. */
  async repeatEndangered(partitions: readonly AssignedPartition[]): Promise<void> {
    const latest = partitions.flatMap(each => this.#endangered.get(each.key) ?? [])
    const offsets = latest.filter(each => Number(each.offset) === this.baseOf(each))
    await this.#send(offsets, topic => this.#settings.cluster.partitionCount(topic) > 0).catch(ignore)
    for (const { key } of partitions) this.#endangered.delete(key)
  }

  #topicIdOf(topic: string): Uuid | undefined {
    return this.#owner.partitions.find(each => each.topic === topic)?.topicId as Uuid | undefined
  }

  /** The positions in a deleted topic must not be committed for a new one of the same name. */
  #isDeleted(topic: string): boolean {
    const assignedId = this.#topicIdOf(topic)
    const { errorCode, topicId } = this.#settings.cluster.topics.get(topic) ?? {}
    if (assignedId === undefined) return false
    return (
      errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || (errorCode === ErrorCode.NONE && topicId !== assignedId)
    )
  }

  /** The result omits the partitions for which an open transaction has an offset (KIP-447). */
  async fetch(
    places: TopicPartition[],
    requireStable = this.#settings.isolationLevel === READ_COMMITTED
  ): Promise<ByKey<Position>> {
    if (places.length === 0) return new Map()
    const request = {
      groupId: this.#owner.member.groupId,
      topics: byTopic(places).map(({ topic, partitions }) => ({
        name: topic,
        partitionIndexes: partitions.map(each => each.partition)
      })),
      requireStable
    }
    return await this.#coordinator.ask(async connection => {
      const response = await connection.send(FETCH, request, { upTo: 7 })
      const positions = new Map(
        places.map(({ topic, partition }): [string, Position] => [
          keyOf({ topic, partition }),
          { topic, partition, offset: LATEST }
        ])
      )
      this.#coordinator.check(response.errorCode)
      for (const each of flattenNamed(response.topics)) {
        const { topic, partition, committedOffset, committedLeaderEpoch: leaderEpoch, metadata, errorCode } = each
        positions.set(keyOf(each), { topic, partition, offset: Number(committedOffset), leaderEpoch, metadata })
        if (errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT) positions.delete(keyOf(each))
        else this.#coordinator.check(errorCode)
      }
      return positions
    })
  }
}
