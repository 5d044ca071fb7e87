// The offset commits of one generation. They are sent one at a time, so that a retry cannot overwrite a later commit.
import type { OffsetsByTopicPartition, TopicOffsets } from 'kafkajs'
import { byTopic, flatten, type Place } from '../../by-topic.ts'
import type { Coordinator } from '../../cluster/coordinator.ts'
import type { MemberIdentity } from '../../internals.ts'
import { ignore } from '../../waiting.ts'
import type { RunSettings } from '../settings.ts'
import type { AssignedPartition } from './assigned-partition.ts'

export interface Position extends Place {
  readonly offset: number
}

export class Commits {
  readonly #settings: RunSettings
  readonly #coordinator: Coordinator
  readonly #member: MemberIdentity
  readonly #partitions: readonly AssignedPartition[]
  /** The client's table by topic and partition, to which its transactions also write. */
  readonly #committed: Record<string, Record<number, string>>
  #last: Promise<unknown> = Promise.resolve()
  /** A commit of the positions that has not started yet, and so will include later progress. */
  #queued: Promise<void> | undefined
  #committedMs = Date.now()

  constructor(
    settings: RunSettings,
    coordinator: Coordinator,
    member: MemberIdentity,
    partitions: readonly AssignedPartition[]
  ) {
    this.#settings = settings
    this.#coordinator = coordinator
    this.#member = member
    this.#partitions = partitions
    // A topic can be named like a property of Object.prototype.
    this.#committed = Object.setPrototypeOf(settings.cluster.committedOffsets(member), null)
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
  baseOf({ topic, partition }: Place): number {
    return Number(this.#committed[topic]?.[partition])
  }

  setBase({ topic, partition, offset }: Place & { offset: number | string }): void {
    this.#settings.cluster.markOffsetAsCommitted({
      groupId: this.#member.groupId,
      topic,
      partition,
      offset: String(offset)
    })
  }

  /** As in kafkajs, and contrary to its types, the partitions are strings. */
  uncommitted(among = this.#partitions): OffsetsByTopicPartition {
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
    for (const each of this.#partitions) if (each.position >= 0) count += each.position - this.baseOf(each)
    return count >= threshold
  }

  commitPositions(): Promise<void> {
    this.#queued ??= this.inOrder(() => {
      this.#queued = undefined
      const { topics } = this.uncommitted(this.#partitions.filter(each => !each.hasManualCommit && !each.seek))
      // A topic that is deleted in the meantime would fail every retry.
      return this.commit(topics, topic => this.#settings.cluster.partitionsOf(topic).length > 0)
    })
    return this.#queued
  }

  /** Only within `inOrder`. */
  async commit(topics: TopicOffsets[], isWanted?: (topic: string) => boolean): Promise<void> {
    await this.#send(topics, isWanted)
    this.#committedMs = Date.now()
    if (topics.length > 0) this.#settings.emitter.emit('consumer.commit_offsets', { ...this.#member, topics })
  }

  /** Only within `inOrder`. For a seek, a reset or a starting position, which emit no event. */
  store(positions: Position[]): Promise<void> {
    return this.#send(
      byTopic(positions.map(({ topic, partition, offset }) => ({ topic, partition, offset: String(offset) })))
    )
  }

  async #send(topics: TopicOffsets[], isWanted = (_topic: string) => true): Promise<void> {
    if (topics.length === 0) return
    await this.#coordinator.ask(broker =>
      broker.offsetCommit({ ...this.#member, topics: topics.filter(each => isWanted(each.topic)) })
    )
    for (const each of flatten(topics)) this.setBase(each)
  }

  async fetch(places: Place[]): Promise<Position[]> {
    if (places.length === 0) return []
    const request = { groupId: this.#member.groupId, topics: byTopic(places) }
    const { responses } = await this.#coordinator.ask(broker => broker.offsetFetch(request))
    return flatten(responses).map(({ topic, partition, offset }) => ({ topic, partition, offset: Number(offset) }))
  }
}
