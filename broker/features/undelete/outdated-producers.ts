// Makes running producers refresh their metadata when a name passes to a topic with another number of partitions. They
// would otherwise divide keys by the former number for minutes. The protocol's only signal for this is a retriable error.
import { isFailure } from '../../../protocol/failure.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import { checkBatch } from '../../../protocol/records/batch.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { MetadataDelta } from '../../../replication/metadata/delta.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { takeoverEpochOf } from '../../../replication/metadata/replacements.ts'
import { softDeletedTopics } from '../../../replication/metadata/soft-deleted-topics.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Clock } from '../../runtime/clock.ts'

/** Twice the time for which clients use metadata by default. */
const WATCHED_MS = 600_000
/** Covers the requests that a producer sends before its refresh has ended. */
const REFUSING_MS = 1000
const DECODED_BYTES_MAX = 32 * 1024 * 1024

type Request = RequestOf<typeof produce>

type Sender = RequestContext & { readonly kafkajs?: { readonly isForwarded: boolean } | undefined }

interface Change {
  readonly atMs: number
  readonly formerCount: number
  readonly count: number
  /** By connection: the time from which its writes are accepted. */
  readonly acceptedFromMs: Map<number, number>
}

export class OutdatedProducers {
  readonly #clock: Clock
  /** By topic name. Producers that write by topic id get an error for the former id. */
  readonly #changes = new Map<string, Change>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  metadataChanged(image: MetadataImage, delta: MetadataDelta): void {
    for (const { name } of delta.deletedTopics.values()) this.#changes.delete(name)
    for (const topicId of delta.createdTopics) {
      if (takeoverEpochOf(image, topicId) < 0) continue
      const { name, partitions } = image.topicsById.get(topicId)!
      const formerCount =
        [...delta.deletedTopics.values()].find(each => each.name === name)?.partitions.length ??
        softDeletedTopics(image).findLast(each => each.name === name)?.partitionCount
      if (formerCount === undefined || formerCount === partitions.length) continue
      const atMs = this.#clock.monotonicMs()
      this.#changes.set(name, { atMs, formerCount, count: partitions.length, acceptedFromMs: new Map() })
    }
  }

  /** The whole request is to be refused, because kafkajs repeats all of it. With acks=0, nobody would repeat it. */
  refuses({ acks, topicData }: Request, context: Sender): boolean {
    if (this.#changes.size === 0 || acks === 0) return false
    const nowMs = this.#clock.monotonicMs()
    for (const [name, { atMs }] of this.#changes) if (nowMs - atMs > WATCHED_MS) this.#changes.delete(name)
    return topicData.some(topic => this.#mayBeOutdated(topic, context, nowMs))
  }

  #mayBeOutdated({ name, partitionData }: Request['topicData'][number], context: Sender, nowMs: number): boolean {
    const change = this.#changes.get(name)
    const { connectionId, connectedMs = nowMs, kafkajs } = context
    if (change === undefined || (connectedMs > change.atMs && !kafkajs?.isForwarded)) return false
    const knowsNewPartition = partitionData.some(each => each.index >= change.formerCount)
    if (knowsNewPartition) change.acceptedFromMs.set(connectionId, nowMs)
    const acceptedFromMs = change.acceptedFromMs.get(connectionId) ?? nowMs + REFUSING_MS
    if (nowMs >= acceptedFromMs) return false
    // A refusal at a leader makes kafkajs repeat the records that other leaders have stored, so it needs a proof.
    if (kafkajs !== undefined && !partitionData.some(each => hasMisplacedKey(each, change))) return false
    change.acceptedFromMs.set(connectionId, acceptedFromMs)
    return true
  }
}

function hasMisplacedKey(
  { index, records: batch }: Request['topicData'][number]['partitionData'][number],
  { count }: Change
): boolean {
  if (batch === null) return false
  try {
    checkBatch(batch, 0)
    for (const { key } of decodeRecords(batch, 0, { maxBytes: DECODED_BYTES_MAX }))
      if (key !== null && partitionOfKey(key, count) !== index) return true
    return false
  } catch (error) {
    if (!isFailure(error)) throw error
    return false
  }
}
