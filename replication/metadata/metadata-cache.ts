// The state of the cluster according to the committed metadata records, used by handlers and partitions. Uncommitted
// records, which might be reverted, are never visible here.
import { ResourceType } from '../../protocol/constants.ts'
import type { Offset } from '../../protocol/types.ts'
import { MetadataDelta } from './delta.ts'
import { deltaBetween } from './difference.ts'
import { MetadataImage } from './image.ts'
import type { MetadataRecord } from './records.ts'

export type MetadataListener = (image: MetadataImage, delta: MetadataDelta) => void

export class MetadataCache {
  #image: MetadataImage
  /** The offset after the last record in the image. */
  endOffset: Offset
  /** `endOffset` after the latest change of a topic, a partition or a broker. */
  routingVersion: Offset = 0
  #pending: MetadataDelta | null
  readonly #listeners = new Set<MetadataListener>()

  /** `loaded` describes the records that were already applied to `image` at startup. Listeners get these changes with
   *  the first notification. */
  constructor(image: MetadataImage, endOffset: Offset, loaded: MetadataDelta) {
    this.#image = image
    this.endOffset = endOffset
    this.#pending = loaded
  }

  /** The current image. Callers must not keep parts of the image across an await, because new records modify the image
   *  in place, and a snapshot replaces the whole image. */
  get image(): MetadataImage {
    return this.#image
  }

  /** The listener is called once for each group of committed records, after the records were applied. Returns a
   *  function to unsubscribe. */
  onChange(listener: MetadataListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** The topic's own settings, without defaults. */
  topicConfigs(topic: string): ReadonlyMap<string, string> {
    return this.image.configs(ResourceType.TOPIC, topic)
  }

  /** Called by the metadata log with newly committed records. The first notification also includes the changes that
   *  were loaded at the start. */
  commit(records: readonly MetadataRecord[], endOffset: Offset): void {
    const delta = this.#pending ?? new MetadataDelta()
    const isNews = this.#pending !== null || records.length > 0
    this.#pending = null
    for (const record of records) this.#image.apply(record, delta)
    this.endOffset = endOffset
    if (isNews) this.#tell(delta)
  }

  /** Called by the metadata log when a snapshot has replaced the records up to `endOffset`. */
  replace(image: MetadataImage, endOffset: Offset): void {
    // If listeners have not been notified yet, they do not know what was loaded at startup either. In that case the
    // snapshot is compared with an empty image.
    const before = this.#pending === null ? this.#image : new MetadataImage()
    this.#pending = null
    this.#image = image
    this.endOffset = endOffset
    this.#tell(deltaBetween(before, image))
  }

  #tell(delta: MetadataDelta): void {
    const { createdTopics, deletedTopics, partitions, brokers } = delta
    if (createdTopics.size + deletedTopics.size + partitions.size + brokers.size > 0)
      this.routingVersion = this.endOffset
    for (const listener of this.#listeners) listener(this.#image, delta)
  }
}
