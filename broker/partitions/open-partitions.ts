// Opens partitions, and holds all open partitions of this broker. A partition that has no data on disk and no other
// replicas is opened lazily, on first use. Until then it only exists in the metadata.

import { INTERNAL_TOPICS, ResourceType } from '../../protocol/constants.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset, TopicPartition, Uuid } from '../../protocol/types.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import { STORE_STATE } from '../../replication/metadata/feature-state.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { isMinIsrUnset } from '../../replication/metadata/min-isr.ts'
import { haveMirrorsChanged, topicsAmong } from '../../replication/metadata/mirror-state.ts'
import type { Topic } from '../../replication/metadata/partition.ts'
import { areReadsPaused, havePausesChanged } from '../../replication/metadata/replacements.ts'
import { partitionsAmong, remoteLogOf, resourceOf } from '../../replication/metadata/store-state.ts'
import { writeRulesOf } from '../../replication/metadata/write-rules.ts'
import type { Catalog } from '../../storage/catalog/catalog.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import { partitionName } from '../../storage/catalog/directory/partition-names.ts'
import type { Log } from '../../storage/log/log.ts'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { endMirroring } from './mirrored-transactions.ts'
import type { IsrUpdates } from './partition/isr-updates.ts'
import { Partition, type PartitionOptions } from './partition/partition.ts'

export interface OpenPartitionsOptions {
  readonly nodeId: number
  readonly catalog: Catalogs
  /** The catalog of a replica; undefined if the replica cannot be opened now. */
  readonly homeOf: (topic: Topic, index: number) => Catalog | undefined
  /** Whether the replica may have a log from before a deletion. */
  readonly mayHaveSoftDeletedLog: (topic: Topic, index: number) => boolean
  readonly metadata: MetadataCache
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly lagMs: () => number
  readonly onFailedAssertion: (error: unknown) => void
  readonly onOutdated: (partition: Partition) => void
  /** Null if this broker sends no AlterPartition requests. */
  readonly isrUpdates: IsrUpdates | null
}

export interface PartitionSize extends TopicPartition {
  readonly member: Catalog
  readonly sizeInBytes: number
}

/** See `Log.deletableEnd`. */
export type RetentionGuard = (partition: Partition, end: Offset, retry: () => void) => Offset

export class OpenPartitions {
  retentionGuard: RetentionGuard = (_partition, end) => end
  readonly #o: OpenPartitionsOptions
  readonly #byTopicId = new Map<Uuid, Map<number, Partition>>()
  /** Options that are the same for all partitions. */
  readonly #shared: Omit<PartitionOptions, 'topicId' | 'log' | 'highWatermark'>
  /** The settings of a topic, parsed once for all of its partitions. */
  #parsed = new WeakMap<ReadonlyMap<string, string>, LogConfig>()
  #wasMinIsrUnset: boolean | null = null

  constructor(o: OpenPartitionsOptions) {
    const { nodeId, catalog, clock, logger, lagMs, isrUpdates } = o
    this.#o = o
    this.#shared = {
      nodeId,
      clock,
      lagMs,
      logger,
      onFailedAssertion: o.onFailedAssertion,
      onOutdated: o.onOutdated,
      onWritable: each => endMirroring(each, clock.nowMs()),
      onHighWatermark: each => catalog.memberOf(each.log).recordHighWatermark(each.log.name, each.highWatermark),
      ...(isrUpdates
        ? {
            proposeIsr: (each, proposal, answered) =>
              isrUpdates.propose(each.topicId, each.topicPartition.partition, proposal, answered)
          }
        : {})
    }
  }

  *all(): Generator<Partition> {
    for (const partitions of this.#byTopicId.values()) yield* partitions.values()
  }

  get(topicId: Uuid, index: number): Partition | undefined {
    return this.#byTopicId.get(topicId)?.get(index)
  }

  of(topicId: Uuid): ReadonlyMap<number, Partition> | undefined {
    return this.#byTopicId.get(topicId)
  }

  /** The replicas on this broker with their sizes. A partition that was not used yet is included with size 0, and stays
   *  closed. */
  *sizes(): Generator<PartitionSize> {
    for (const topic of this.#o.metadata.image.topicsById.values()) {
      for (const partition of topic.partitions.keys()) {
        const open = this.get(topic.topicId, partition)
        if (open === undefined && !this.mayWait(topic, partition)) continue
        const member = open ? this.#o.catalog.memberOf(open.log) : this.#o.homeOf(topic, partition)
        if (member) yield { member, topic: topic.name, partition, sizeInBytes: open?.log.sizeInBytes ?? 0 }
      }
    }
  }

  drop(topicId: Uuid, index: number): void {
    this.#byTopicId.get(topicId)?.delete(index)
  }

  dropTopic(topicId: Uuid): void {
    this.#byTopicId.delete(topicId)
  }

  /** True if the partition can stay closed until its first use. False for partitions of internal topics: coordinators
   *  use these partitions directly, without the lookup that opens a closed partition. Also false for a partition with
   *  records in the object store, which expire whether it is used or not. */
  mayWait(topic: Topic, index: number): boolean {
    if (topic.partitions[index]?.replicas.length !== 1 || INTERNAL_TOPICS.has(topic.name)) return false
    const { topicId, name } = topic
    if (this.get(topicId, index) || this.#o.catalog.has({ topic: name, partition: index })) return false
    if (this.#o.mayHaveSoftDeletedLog(topic, index)) return false
    return STORE_STATE.texts(this.#o.metadata.image, resourceOf({ topicId, partition: index })).size === 0
  }

  /** Opens a partition lazily, on first use. Returns null if the partition does not qualify for lazy opening
   *  (`mayWait`), or if its log cannot be opened. */
  begin(topic: Topic, index: number): Partition | null {
    if (!this.mayWait(topic, index)) return null
    const log = this.#o
      .homeOf(topic, index)
      ?.begin({ topic: topic.name, partition: index }, topic.topicId, this.#configOf(topic.name))
    return log ? this.#add(topic, index, log) : null
  }

  /** Opens a partition. Returns null if its log cannot be opened. The partition is then offline; other partitions are
   *  not affected. */
  async open(topic: Topic, index: number): Promise<Partition | null> {
    const { homeOf, logger } = this.#o
    const catalog = homeOf(topic, index)
    if (catalog === undefined) return null
    const topicPartition: TopicPartition = { topic: topic.name, partition: index }
    try {
      const isOnlyReplica = topic.partitions[index]?.replicas.length === 1
      const opened = await catalog.getOrCreate(topicPartition, topic.topicId, this.#configOf(topic.name), isOnlyReplica)
      return this.get(topic.topicId, index) ?? this.#add(topic, index, opened)
    } catch (error) {
      // Storage has already reported a damaged log, and one whose name is taken.
      if (!isFailure(error, 'ERR_LOG_CORRUPT') && !catalog.spellings.blocked.has(partitionName(topicPartition))) {
        logger.error({ err: error, topic: topic.name, partition: index }, 'partition-offline')
      }
      return null
    }
  }

  #add(topic: Topic, index: number, log: Log): Partition {
    const { topicId } = topic
    const highWatermark = this.#o.catalog.memberOf(log).highWatermarkOf(log.topicPartition)
    log.remote = remoteLogOf(this.#o.metadata.image, { topicId, partition: index })
    // Keep the spread last. If an object literal starts with a spread and adds fields, V8 gives each object its own
    // hidden class. With many partitions, every access to the options would then miss the inline caches.
    const partition = new Partition({ topicId, log, highWatermark, ...this.#shared })
    log.retentionGuard = (end, retry) => this.retentionGuard(partition, end, retry)
    this.#applyRules(partition)
    const partitions = this.#byTopicId.get(topicId) ?? new Map<number, Partition>()
    this.#byTopicId.set(topicId, partitions.set(index, partition))
    // Applies settings that changed while the partition was being opened.
    this.#configure(partition)
    return partition
  }

  #applyRules(partition: Partition): void {
    const { topicId, topicPartition } = partition
    const { image } = this.#o.metadata
    partition.writeRules = writeRulesOf(image, topicId, topicPartition.topic, partition.writeRules)
    partition.areReadsPaused = areReadsPaused(image, topicId, topicPartition.topic)
  }

  /** Updates the topics whose settings have changed, and the partitions whose remote logs, pauses or mirrors have. */
  configureTopics(delta: MetadataDelta): void {
    const { configs } = delta
    const { metadata } = this.#o
    if (isMinIsrUnset(metadata.image) !== this.#wasMinIsrUnset) this.configureAll()
    for (const { resourceType, resourceName } of configs) {
      const topic = resourceType === ResourceType.TOPIC ? metadata.image.topicsByName.get(resourceName) : undefined
      if (topic === undefined) continue
      this.#parsed.delete(metadata.topicConfigs(topic.name))
      for (const partition of this.of(topic.topicId)?.values() ?? []) this.#configure(partition)
    }
    for (const id of partitionsAmong(configs)) {
      this.get(id.topicId, id.partition)?.remoteChanged(remoteLogOf(metadata.image, id))
    }
    for (const topicId of topicsAmong(configs)) {
      if (metadata.image.topicsById.has(topicId))
        for (const each of this.of(topicId)?.values() ?? []) this.#applyRules(each)
    }
    if (havePausesChanged(delta)) for (const each of this.all()) this.#applyRules(each)
    if (!haveMirrorsChanged(configs)) return
    for (const each of this.all()) if (each.isReadOnly) this.#applyRules(each)
  }

  /** Updates all topics, because a changed broker setting affects every topic that does not override it. */
  configureAll(): void {
    this.#parsed = new WeakMap()
    this.#wasMinIsrUnset = isMinIsrUnset(this.#o.metadata.image)
    for (const partition of this.all()) this.#configure(partition)
  }

  #configure(partition: Partition): void {
    const { topic } = partition.topicPartition
    // A deleted topic must not get the retention of the defaults, or of a new topic with its name.
    if (this.#o.metadata.image.topicsByName.get(topic)?.topicId !== partition.topicId) return
    partition.log.config = this.#configOf(topic)
    partition.configured(this.#o.config.get('replica.lag.time.max.ms'))
  }

  #configOf(topic: string): LogConfig {
    const { config, metadata } = this.#o
    const overrides = metadata.topicConfigs(topic)
    if (overrides.size === 0) return config.logConfig()
    const parsed = this.#parsed.get(overrides) ?? config.logConfig(overrides)
    this.#parsed.set(overrides, parsed)
    return parsed
  }
}
