// The mirrors of a cluster, as far as this broker has a part in them. Follows the metadata, and starts and stops their
// work. Nothing runs in a cluster without a mirror.

import type { MirrorReport, PartitionReport } from '../../../protocol/calls/mirror.ts'
import type { Mirror } from '../../../protocol/calls/mirror-description.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { MetadataDelta } from '../../../replication/metadata/delta.ts'
import {
  haveMirrorsChanged,
  isPromoted,
  type MirroredTopic,
  mirroredTopicOf,
  mirrorsOf,
  OWN_PRODUCER_IDS,
  promotedTopicsOf,
  topicsAmong
} from '../../../replication/metadata/mirror-state.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import { openMirroredTransactions } from '../../partitions/mirrored-transactions.ts'
import { Jobs } from '../backup/jobs.ts'
import type { OwnTopic } from './context.ts'
import type { MirrorParts } from './parts.ts'
import type { Matcher } from './patterns.ts'
import { reservedAmong } from './reserved-names.ts'
import { topicChoice } from './rounds/topic-plan.ts'
import { RunningMirror } from './running.ts'

const NO_WORK = { partitions: [], topicRound: null, groupRound: null, copiedBytes: 0 }

export class Mirrors {
  readonly parts: MirrorParts
  readonly verifications: Jobs
  /** Of the copies that were deleted here while this process ran. */
  readonly #deletedNames = new Set<string>()
  readonly #running = new Map<string, RunningMirror>()
  readonly #topics = new Map<Uuid, MirroredTopic>()
  #isStarted = false

  constructor(parts: MirrorParts) {
    this.parts = parts
    this.verifications = new Jobs(parts.clock)
    parts.metadata.onChange((_, delta) => this.#changed(delta))
  }

  /** Called when the broker has started. */
  start(): void {
    this.#isStarted = true
    this.#noteTopics(topicsAmong(this.parts.metadata.image.configResources()))
    this.#follow()
  }

  stop(): void {
    this.#isStarted = false
    this.verifications.stopAll()
    this.#follow()
  }

  reports(isChosen: Matcher = () => true): readonly MirrorReport[] {
    const { image } = this.parts.metadata
    return mirrorsOf(image).map(mirror => {
      const own = this.topicsOf(mirror.name)
      const promoted = promotedTopicsOf(image, mirror.name).filter(each => isChosen(each.name))
      const ids = new Set([
        ...Array.from(own.values(), each => each.topic.topicId),
        ...promoted.map(each => each.topicId)
      ])
      const all = [...ids].flatMap(topicId => image.topicsById.get(topicId) ?? []).filter(each => isChosen(each.name))
      const isOpened = ({ name }: Topic): boolean => isPromoted(mirror) || !own.has(name)
      const topics = all.map(each => ({
        name: each.name,
        partitionCount: each.partitions.length,
        isPromoted: isOpened(each)
      }))
      const work = this.#running.get(mirror.id)?.workFor(isChosen) ?? NO_WORK
      const partitions = [...work.partitions, ...all.filter(isOpened).flatMap(each => this.#promotedPartitions(each))]
      return { mirror, topics, promoted, ...work, partitions }
    })
  }

  running({ id }: Mirror): RunningMirror | undefined {
    return this.#running.get(id)
  }

  /** The names under which no topic is to be created automatically. */
  async reservedAmong(names: readonly string[]): Promise<string[]> {
    const all = Array.from(this.#running.values(), each => reservedAmong(each, names, this.#deletedNames))
    return (await Promise.all(all)).flat()
  }

  topicsOf(mirror: string): ReadonlyMap<string, OwnTopic> {
    const found = new Map<string, OwnTopic>()
    for (const [topicId, entry] of this.#topics) {
      const topic = entry.mirror === mirror ? this.parts.metadata.image.topicsById.get(topicId) : undefined
      if (topic) found.set(topic.name, { ...entry, topic })
    }
    return found
  }

  #promotedPartitions(topic: Topic): PartitionReport[] {
    return topic.partitions.flatMap((_, index) => {
      const { partition } = this.parts.partitions.locate(null, topic.topicId, index)
      if (partition === null) return []
      const { highWatermark, writableFromOffset, epochStartOffset } = partition
      const isOpen = highWatermark >= Math.max(writableFromOffset, epochStartOffset ?? 0)
      return {
        ...partition.topicPartition,
        state: isOpen ? 'open' : 'opening',
        reason: null,
        stop: null,
        endOffset: highWatermark,
        sourceEndOffset: -1,
        heardAgoMs: -1,
        lagMs: 0,
        openTransactions: openMirroredTransactions(partition).length
      }
    })
  }

  #changed({ configs, partitions, deletedTopics }: MetadataDelta): void {
    if (!this.#isStarted) return
    const topicIds = [...topicsAmong(configs)]
    const deleted = [...deletedTopics.values()]
    const deletedCopies = deleted.filter(each => this.#topics.has(each.topicId))
    for (const { name } of deletedCopies) this.#deletedNames.add(name)
    this.#noteTopics(topicIds)
    if (haveMirrorsChanged(configs)) this.#follow()
    if (this.#running.size === 0) {
      this.#deletedNames.clear()
      return
    }
    const haveCopiesChanged = topicIds.length + deletedCopies.length > 0
    const configured = configs
      .filter(each => each.resourceType === ResourceType.TOPIC)
      .flatMap(each => this.parts.metadata.image.topicsByName.get(each.resourceName)?.topicId ?? [])
    const concernsCopies = haveCopiesChanged || [...configured, ...partitions.keys()].some(id => this.#topics.has(id))
    for (const running of this.#running.values()) {
      // A deleted topic may have had the name that a copy needs.
      const isFreed = ({ name }: Topic): boolean => topicChoice(this.parts, running.mirror)(name)
      if (haveCopiesChanged || deleted.some(isFreed)) running.topicsChanged()
      if (concernsCopies) running.partitionsChanged()
    }
  }

  #noteTopics(topicIds: Iterable<Uuid>): void {
    for (const topicId of topicIds) {
      const entry = mirroredTopicOf(this.parts.metadata.image, topicId)
      if (entry === null) this.#topics.delete(topicId)
      else this.#topics.set(topicId, entry)
    }
  }

  #follow(): void {
    const { metadata, producerIds } = this.parts
    const all = this.#isStarted ? mirrorsOf(metadata.image) : []
    if (all.length > 0) producerIds.skipBelow(OWN_PRODUCER_IDS)
    const wanted = new Map(all.filter(each => !isPromoted(each)).map(each => [each.id, each]))
    for (const [id, running] of this.#running) {
      if (wanted.has(id)) continue
      running.stop()
      this.#running.delete(id)
    }
    for (const [id, mirror] of wanted) {
      if (this.#running.has(id)) this.#running.get(id)!.update(mirror)
      else this.#running.set(id, new RunningMirror(this.parts, mirror, () => this.topicsOf(mirror.name)))
    }
  }
}
