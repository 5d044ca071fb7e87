// The mirrors of a cluster, as far as this broker has a part in them. Follows the metadata, and starts and stops their
// work. Nothing runs in a cluster without a mirror.
import type { Mirror } from '../../protocol/cluster/mirror.ts'
import type { Uuid } from '../../protocol/types.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import {
  haveMirrorsChanged,
  isPromoted,
  type MirroredTopic,
  mirroredTopicOf,
  mirrorsOf,
  OWN_PRODUCER_IDS,
  topicsAmong
} from '../../replication/metadata/mirror-state.ts'
import { openMirroredTransactions } from '../partitions/partition/mirrored.ts'
import type { OwnTopic } from './context.ts'
import type { MirrorParts } from './parts.ts'
import type { MirrorReport, PartitionReport } from './reports.ts'
import { RunningMirror } from './running.ts'

export class Mirrors {
  readonly parts: MirrorParts
  readonly #running = new Map<string, RunningMirror>()
  readonly #topics = new Map<Uuid, MirroredTopic>()
  #isStarted = false

  constructor(parts: MirrorParts) {
    this.parts = parts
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
    this.#follow()
  }

  reports(): readonly MirrorReport[] {
    return mirrorsOf(this.parts.metadata.image).map(mirror => {
      const own = [...this.topicsOf(mirror.name).values()]
      const topics = own.map(({ topic }) => ({ name: topic.name, partitionCount: topic.partitions.length }))
      const partitions = isPromoted(mirror) ? own.flatMap(each => this.#promotedPartitions(each)) : []
      const work = this.#running.get(mirror.id)?.work ?? {
        partitions,
        topicRound: null,
        groupRound: null,
        copiedBytes: 0
      }
      return { mirror, topics, ...work }
    })
  }

  async refresh({ id }: Mirror): Promise<void> {
    await this.#running.get(id)?.refresh()
  }

  topicsOf(mirror: string): ReadonlyMap<string, OwnTopic> {
    const found = new Map<string, OwnTopic>()
    for (const [topicId, entry] of this.#topics) {
      const topic = entry.mirror === mirror ? this.parts.metadata.image.topicsById.get(topicId) : undefined
      if (topic) found.set(topic.name, { ...entry, topic })
    }
    return found
  }

  #promotedPartitions({ topic }: OwnTopic): PartitionReport[] {
    return topic.partitions.flatMap((_, index) => {
      const { partition } = this.parts.partitions.locate(null, topic.topicId, index)
      if (partition === null) return []
      const { highWatermark, mirrorEndOffset, epochStartOffset } = partition
      const isOpen = highWatermark >= Math.max(mirrorEndOffset, epochStartOffset ?? 0)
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

  #changed({ configs, partitions }: MetadataDelta): void {
    if (!this.#isStarted) return
    const topicIds = [...topicsAmong(configs)]
    this.#noteTopics(topicIds)
    if (haveMirrorsChanged(configs)) this.#follow()
    if (this.#running.size === 0) return
    if (topicIds.length === 0 && ![...partitions.keys()].some(topicId => this.#topics.has(topicId))) return
    for (const running of this.#running.values()) running.partitionsChanged()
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
