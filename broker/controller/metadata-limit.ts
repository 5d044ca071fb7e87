// Refuses decisions of the active controller that would make the metadata too large for this node or for a broker.
// Brokers report their limits in their heartbeats.
import { INTERNAL_TOPICS } from '../../protocol/constants.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../protocol/memory-limit.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { growthOf, type MetadataUsage, usageOf } from '../../replication/controller/metadata-memory.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'

/** Topics and replicas may use this fraction of the limit. The rest is kept for settings, users and ACLs. */
const SHARE_OF_TOPICS = 0.95

export class MetadataLimit {
  readonly #limit: MemoryLimit
  readonly #nodeId: BrokerId
  readonly #reported = new Map<BrokerId, number>()
  /** Never too low. Measuring visits the whole image, so it is repeated only before a refusal. */
  #known: { readonly image: MetadataImage; readonly usage: MetadataUsage; isExact: boolean } | null = null

  constructor(limit: MemoryLimit, nodeId: BrokerId) {
    this.#limit = limit
    this.#nodeId = nodeId
  }

  /** `maxBytes` is 0 if the broker is Kafka, or a release of moldau that reports no limit. */
  report(brokerId: BrokerId, maxBytes: number): void {
    if (maxBytes > 0) this.#reported.set(brokerId, maxBytes)
    else this.#reported.delete(brokerId)
  }

  /** Called before `records` are applied to `image`. Throws ERR_LIMIT if they do not fit. */
  admit(image: MetadataImage, records: readonly MetadataRecord[]): void {
    if (records.length === 0) return
    const growth = growthOf(image, records)
    if (growth.sharedBytes > 0 || growth.replicas.size > 0) {
      let known = this.#known?.image === image ? this.#known : this.#measure(image)
      if (!known.isExact && this.#fullNode(image, known.usage, growth) !== null) known = this.#measure(image)
      const nodeId = createsInternalTopics(records) ? null : this.#fullNode(image, known.usage, growth)
      if (nodeId !== null) {
        const reason = `node ${nodeId} has no memory for more topics, partitions, settings, users or ACLs: delete some, add brokers, ${NEEDS_MORE_MEMORY}`
        throw new MoldauError('ERR_LIMIT', this.#limit.reached(reason))
      }
      known.usage.add(growth)
    }
    if (this.#known !== null) this.#known.isExact = false
  }

  #measure(image: MetadataImage): { readonly usage: MetadataUsage; isExact: boolean } {
    this.#known = { image, usage: usageOf(image), isExact: true }
    return this.#known
  }

  #fullNode(image: MetadataImage, usage: MetadataUsage, growth: MetadataUsage): BrokerId | null {
    const share = growth.replicas.size > 0 ? SHARE_OF_TOPICS : 1
    const brokers = [...this.#reported].filter(([id]) => image.brokers.get(id)?.fenced === false)
    for (const [id, maxBytes] of [[this.#nodeId, this.#limit.maxBytes] as const, ...brokers]) {
      if (growth.bytesOn(id) > 0 && usage.bytesOn(id) + growth.bytesOn(id) > maxBytes * share) return id
    }
    return null
  }
}

/** Without the internal topics, no group and no transaction would work. */
function createsInternalTopics(records: readonly MetadataRecord[]): boolean {
  const names = records.flatMap(({ type, record }) => (type === 'TopicRecord' ? [record.name] : []))
  return names.length > 0 && names.every(name => INTERNAL_TOPICS.has(name))
}
