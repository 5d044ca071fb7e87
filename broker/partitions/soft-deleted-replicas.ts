// Closes and keeps this broker's logs of deleted topics, and erases them when the metadata has given the topic up. The
// catalog brings a soft-deleted log back by itself when a partition with its topic id is opened.
import { ignoreFailure, isFailure } from '../../protocol/failure.ts'
import type { TopicPartition, Uuid } from '../../protocol/types.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import { UNDELETE_STATE } from '../../replication/metadata/feature-state.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Topic } from '../../replication/metadata/partition.ts'
import {
  existsOrIsSoftDeleted,
  isSoftDeleted,
  OF_PURGED,
  softDeletedDetailsOf
} from '../../replication/metadata/soft-deleted-topics.ts'
import type { Catalog } from '../../storage/catalog/catalog.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import { parseDirectoryName } from '../../storage/catalog/directory/partition-names.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Partition } from './partition/partition.ts'

interface SoftDeletedReplicasOptions {
  readonly nodeId: number
  readonly catalog: Catalogs
  readonly metadata: MetadataCache
  readonly config: BrokerConfig
  readonly logger: Logger
  readonly openPartition: (topicId: Uuid, index: number) => Partition | undefined
}

export class SoftDeletedReplicas {
  readonly #o: SoftDeletedReplicasOptions
  /** The soft-deleted topics whose deletion waits in the queue of metadata changes. */
  readonly #queued = new Set<Topic>()
  readonly #closing = new Map<Uuid, Promise<unknown>>()
  /** Until then, the metadata may be older than the files. */
  #isCaughtUp = false

  constructor(o: SoftDeletedReplicasOptions) {
    this.#o = o
  }

  /** Called as soon as the image has changed. */
  noteDeletions({ deletedTopics }: MetadataDelta): void {
    for (const topic of deletedTopics.values()) {
      if (existsOrIsSoftDeleted(this.#o.metadata.image, topic.topicId)) this.#queued.add(topic)
    }
  }

  /** Whether a deletion has to be applied before a log with this name or id is touched. Earlier work in the queue already
   *  sees the newest image, in which the name may have another id, or the id another name. */
  awaitsDeletion(name: string, topicId: Uuid | null): boolean {
    for (const each of this.#queued) if (each.name === name || each.topicId === topicId) return true
    return false
  }

  /** Whether opening a log for this description of a topic could take a soft-deleted log, or its name. */
  forbidsOpening({ name, topicId }: Topic): boolean {
    const { image } = this.#o.metadata
    const isOutdated = image.topicsById.get(topicId)?.name !== name && existsOrIsSoftDeleted(image, topicId)
    return isOutdated || this.awaitsDeletion(name, topicId)
  }

  /** Resolves when the topic's logs are closed. Undefined if none is being closed. */
  closing(topicId: Uuid): Promise<unknown> | undefined {
    return this.#closing.get(topicId)
  }

  async allClosed(): Promise<void> {
    await Promise.all(this.#closing.values())
  }

  mayHaveLog({ name, topicId }: Topic, index: number): boolean {
    if (this.#closing.has(topicId) || this.awaitsDeletion(name, topicId)) return true
    return this.#o.catalog.members.some(each => each.parts.softDeleted.has(topicId, index))
  }

  /** Applies a deletion to the open partitions, which have no roles any more. Returns null if the topic is not soft-deleted. */
  keep(topic: Topic, open: readonly Partition[]): Promise<void> | null {
    if (!this.#queued.delete(topic)) return null
    const { topicId } = topic
    const closings = open.map(({ log }) =>
      this.#o.catalog
        .memberOf(log)
        .keep(log.topicPartition, topicId)
        .catch(error => this.#failed(error, log.topicPartition))
    )
    const closing = Promise.all([this.#closing.get(topicId), ...closings]).then(() => {
      if (this.#closing.get(topicId) === closing) this.#closing.delete(topicId)
      this.#eraseIfUnneeded(topicId)
    })
    this.#closing.set(topicId, closing)
    return closing
  }

  get isCaughtUp(): boolean {
    return this.#isCaughtUp
  }

  async caughtUp(): Promise<void> {
    await this.allClosed()
    this.#isCaughtUp = true
    await this.keepUnopened()
    this.eraseUnneeded()
  }

  /** Keeps the logs of topics that were deleted, and perhaps undeleted under another name, while this broker was down. */
  async keepUnopened(): Promise<void> {
    if (!this.#isCaughtUp) return
    for (const member of this.#o.catalog.online) {
      const keepings: Promise<void>[] = []
      for (const name of member.unopenedNames) {
        const { topic, partition } = parseDirectoryName(name) as TopicPartition
        const topicId = await member.topicIdOf(name).catch(() => null)
        const { image } = this.#o.metadata
        if (
          topicId === null ||
          this.#closing.has(topicId) ||
          !existsOrIsSoftDeleted(image, topicId) ||
          image.topicsById.get(topicId)?.name === topic
        )
          continue
        const place = { topic, partition }
        keepings.push(this.#recoverAndKeep(member, place, topicId).catch(error => this.#failed(error, place)))
      }
      await Promise.all(keepings)
    }
  }

  async #recoverAndKeep(member: Catalog, place: TopicPartition, topicId: Uuid): Promise<void> {
    const { metadata, config } = this.#o
    const name = metadata.image.topicsById.get(topicId)?.name
    const settings =
      name === undefined ? new Map(softDeletedDetailsOf(metadata.image, topicId).settings) : metadata.topicConfigs(name)
    try {
      await member.getOrCreate(place, topicId, config.logConfig(settings))
    } catch (error) {
      // A damaged log would block the next topic of this name.
      if (isFailure(error, 'ERR_LOG_CORRUPT')) await member.remove(place, 'stray')
      throw error
    }
    await member.keep(place, topicId)
  }

  eraseUnneeded(): void {
    for (const topicId of new Set(this.#o.catalog.online.flatMap(each => each.parts.softDeleted.topicIds)))
      this.#eraseIfUnneeded(topicId)
  }

  /** After a failure of the disk, the next start tries again. */
  async erasePurged(): Promise<void> {
    const { catalog, metadata } = this.#o
    const purged = UNDELETE_STATE.texts(metadata.image, OF_PURGED)
    if (purged.size === 0) return
    for (const { parts } of catalog.online) await parts.softDeleted.eraseStrays(purged).catch(ignoreFailure)
  }

  /** A log is kept only after a recorded deletion, so a topic that the metadata lacks has been given up. */
  #eraseIfUnneeded(topicId: Uuid): void {
    const { catalog, metadata, nodeId, openPartition } = this.#o
    if (!this.#isCaughtUp || isSoftDeleted(metadata.image, topicId)) return
    for (const { parts } of catalog.online) {
      for (const index of parts.softDeleted.partitionsOf(topicId)) {
        const registered = metadata.image.partition(topicId, index)
        const isReplaced = registered?.isr.includes(nodeId) && openPartition(topicId, index) !== undefined
        if (isReplaced || !registered?.replicas.includes(nodeId)) parts.softDeleted.erase(topicId, index)
      }
    }
  }

  #failed(error: unknown, place: TopicPartition): void {
    this.#o.logger.warn({ err: error, ...place }, 'log-not-kept')
  }
}
