// The topics of a consumer. Brokers do not announce new topics or partitions, so their metadata is polled.
import { INTERNAL_TOPICS } from '../../../../protocol/constants.ts'
import { askForCoordinator } from '../../../cluster/coordinator.ts'
import type { Node } from '../../../cluster/transport.ts'
import { ignore, SILENCE_MS } from '../../../cluster/waiting.ts'
import { kafkajs } from '../../hooks/stock.ts'
import type { Settings } from '../settings.ts'

/** A partition takes about 40 bytes of a Metadata response, so polling costs less than 1 KB/s at any size. Failovers do
 *  not wait for a poll: a failed or overdue fetch refreshes the metadata. */
const POLL_MS_PER_PARTITION = 60
const SHORTEST_POLL_MS = 750
/** While no records arrive. moldau reports changes in its responses to heartbeats. */
const IDLE_POLL_MS = 15_000

const pollMsFor = (partitions: number): number => Math.max(SHORTEST_POLL_MS, partitions * POLL_MS_PER_PARTITION)

interface Shape {
  /** Brokers before Apache Kafka 2.8 have none. */
  readonly topicId: string | undefined
  readonly size: number
}

/** By topic. */
export type Shapes = ReadonlyMap<string, Shape>

export class Subscription {
  /** Each with its `fromBeginning`. */
  readonly topics = new Map<string, boolean>()
  readonly #settings: Settings
  readonly #patterns: { pattern: RegExp; fromBeginning: boolean }[] = []
  readonly #named = new Set<string>()
  #deadLetterTopic: string | undefined
  /** Spreads the polls of members that have started together. */
  readonly #jitter = 1 - Math.random() / 4
  #searchDueMs = 0
  #adding: Promise<unknown> = Promise.resolve()
  #coordinator: { node: Node; foundMs: number } | undefined

  constructor(settings: Settings) {
    this.#settings = settings
    this.#deadLetterTopic = settings.deadLetter?.topic
  }

  /** Leaves out the dead-letter topic, which run() can name after a pattern has matched it. */
  exclude(deadLetterTopic: string | undefined): void {
    refuseOwnDeadLetters([...this.#named], deadLetterTopic)
    this.#deadLetterTopic = deadLetterTopic
    if (deadLetterTopic !== undefined) this.#remove(deadLetterTopic)
  }

  #remove(topic: string): void {
    this.topics.delete(topic)
    this.#settings.cluster.targetTopics.delete(topic)
  }

  /** True if a pattern may have topics that start at their end. */
  get hasPatternFromEnd(): boolean {
    return this.#patterns.some(each => !each.fromBeginning)
  }

  /** The topics that have come to match a pattern after the group began to read that pattern's other topics. */
  addedSince(startedTopics: readonly string[]): string[] {
    const started = this.#patterns.filter(({ pattern }) => startedTopics.some(each => this.#matches(pattern, each)))
    const others = [...this.topics.keys()].filter(each => !startedTopics.includes(each) && !this.#named.has(each))
    return others.filter(topic => started.some(each => this.#matches(each.pattern, topic)))
  }

  add(entries: (string | RegExp)[], fromBeginning: boolean): Promise<void> {
    const added = this.#add(entries, fromBeginning)
    this.#adding = Promise.allSettled([this.#adding, added])
    return added
  }

  /** An application may call run() without awaiting subscribe(). Its topics must not be taken for newly created ones. */
  idle(): Promise<unknown> {
    return this.#adding
  }

  async #add(entries: (string | RegExp)[], fromBeginning: boolean): Promise<void> {
    const { cluster } = this.#settings
    refuseOwnDeadLetters(entries, this.#deadLetterTopic)
    const patterns = entries.filter(each => typeof each !== 'string')
    const existing = patterns.length > 0 ? (await cluster.metadata()).topicMetadata.map(each => each.topic) : []
    const names = entries.flatMap(each =>
      typeof each === 'string' ? each : existing.filter(topic => this.#matches(each, topic))
    )
    for (const name of names) this.topics.set(name, fromBeginning)
    for (const each of entries) {
      if (typeof each === 'string') this.#named.add(each)
      else this.#patterns.push({ pattern: each, fromBeginning })
    }
    this.#findCoordinator().catch(ignore)
    await cluster.addMultipleTargetTopics(names)
  }

  /** run() usually follows, and then needs one round trip less. */
  async #findCoordinator(): Promise<void> {
    const { cluster, groupId } = this.#settings
    const connection = cluster.brokers.connected()[0]?.openConnection()
    if (connection === undefined) return
    const node = await askForCoordinator(connection, 'group', groupId)
    this.#coordinator = { node, foundMs: performance.now() }
  }

  /** The group's coordinator, if it has just been found. */
  takeCoordinator(): Node | undefined {
    const found = this.#coordinator
    this.#coordinator = undefined
    return found !== undefined && performance.now() < found.foundMs + SILENCE_MS ? found.node : undefined
  }

  #matches(pattern: RegExp, topic: string): boolean {
    return topic !== this.#deadLetterTopic && !INTERNAL_TOPICS.has(topic) && topic.search(pattern) >= 0
  }

  /** Subscribes to those of the topics that match a followed pattern. */
  follow(topics: Iterable<string>): void {
    for (const topic of this.#settings.followNewTopics ? topics : []) {
      const match = this.#patterns.findLast(each => this.#matches(each.pattern, topic))
      if (match === undefined || this.topics.has(topic)) continue
      this.topics.set(topic, match.fromBeginning)
      this.#settings.cluster.targetTopics.add(topic)
    }
  }

  /** Of the topics that exist. */
  shapes(): Shapes {
    const shapes = new Map<string, Shape>()
    const { cluster } = this.#settings
    for (const topic of this.topics.keys()) {
      const size = cluster.partitionCount(topic)
      if (size > 0) shapes.set(topic, { topicId: cluster.topicIdOf(topic), size })
    }
    return shapes
  }

  /** True if a topic was created, deleted or replaced, or has got more partitions. */
  differsFrom(before: Shapes): boolean {
    const shapes = this.shapes()
    const isSame = ([topic, { topicId, size }]: [string, Shape]): boolean =>
      before.get(topic)?.size === size && before.get(topic)!.topicId === topicId
    return shapes.size !== before.size || ![...shapes].every(isSame)
  }

  /** Starts the requests that are due. */
  poll(isIdle: boolean): void {
    const { cluster } = this.#settings
    const shapes = this.shapes()
    const partitions = [...shapes.values()].reduce((sum, each) => sum + each.size, 0)
    const shortestMs = isIdle && shapes.size === this.topics.size ? IDLE_POLL_MS : 0
    const isDue = cluster.isOlder() || cluster.isOlder(this.#jitter * Math.max(shortestMs, pollMsFor(partitions)))
    if (isDue && this.topics.size > 0) cluster.refresh().catch(ignore)
    if (performance.now() >= this.#searchDueMs) void this.search()
  }

  /** Updates the topics of the followed patterns. If that fails, a later poll tries again. */
  async search(): Promise<void> {
    const { cluster, metadataMaxAge, followNewTopics } = this.#settings
    if (!followNewTopics || this.#patterns.length === 0) return
    this.#searchDueMs = Number.POSITIVE_INFINITY
    const all = (await cluster.load(null).catch(ignore))?.topics ?? []
    const partitions = all.reduce((sum, each) => sum + each.partitions.length, 0)
    this.#searchDueMs = performance.now() + Math.min(this.#jitter * pollMsFor(partitions), metadataMaxAge)
    this.follow(all.map(each => each.name!))
    for (const topic of this.topics.keys()) {
      if (!this.#named.has(topic) && cluster.errorOfTopic(topic)?.type === 'UNKNOWN_TOPIC_OR_PARTITION')
        this.#remove(topic)
    }
  }
}

function refuseOwnDeadLetters(entries: (string | RegExp)[], deadLetterTopic: string | undefined): void {
  if (deadLetterTopic !== undefined && entries.includes(deadLetterTopic))
    throw new kafkajs.KafkaJSNonRetriableError(
      `A consumer cannot subscribe to its dead-letter topic ${deadLetterTopic}`
    )
}
