// Takes sends, and chooses the partition of each record once. Choosing again at a retry would lose some records without a
// key, and duplicate others.
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { ResponseError } from '../errors.ts'
import { bytesOf, type ProducerContext, type ProducerRecord } from './context.ts'
import { Delivery } from './delivery.ts'
import { MetadataWait } from './metadata-wait.ts'
import { OpenSends, type Send } from './open-sends.ts'
import type { ProducerIdSource } from './producer-id.ts'

export interface TopicRecords {
  readonly topic: string
  readonly records: readonly ProducerRecord[]
}

export class Producer {
  readonly sends: OpenSends
  readonly #context: ProducerContext
  readonly #producerIds: ProducerIdSource | undefined
  readonly #delivery: Delivery
  readonly #metadataWait: MetadataWait

  constructor(context: ProducerContext, producerIds?: ProducerIdSource) {
    this.#context = context
    this.#producerIds = producerIds
    this.sends = new OpenSends(context.limits, error => {
      this.#delivery.dropAbandoned(error)
      this.#metadataWait.release()
    })
    this.#delivery = new Delivery(context, this.sends, producerIds)
    this.#metadataWait = new MetadataWait(context, this.sends)
  }

  /** Resolves when the sends that were called until now have ended. An idle producer holds no timer or listener. */
  async idle(): Promise<void> {
    await this.sends.idle()
    if (this.sends.isEmpty) this.#context.cluster.onMetadata.delete(this.#delivery.onMetadata)
  }

  /** `contents` has one entry for each topic. Throws if the partitioner does, and then nothing is written. */
  accept(send: Send, contents: readonly TopicRecords[]): void {
    let bytes = 0
    let mustWait = false
    for (const { topic, records } of contents) {
      bytes += bytesOf(records)
      mustWait ||= this.#metadataWait.isNeededFor(topic)
    }
    const overflow = this.sends.reserve(send, bytes)
    if (overflow !== undefined) send.fail(overflow)
    else if (mustWait) this.#enqueueLater(send, contents)
    else this.#enqueue(send, contents)
  }

  #enqueueLater(send: Send, contents: readonly TopicRecords[]): void {
    const topics = contents.map(each => each.topic)
    if (this.#producerIds?.appliesTo(send.settings.acks)) this.#producerIds.prepare?.()
    this.#metadataWait.add(send, topics, () => {
      try {
        this.#enqueue(send, contents)
      } catch (error) {
        send.fail(error)
      }
    })
  }

  /** Chooses all partitions first, because a partitioner can throw. */
  #enqueue(send: Send, contents: readonly TopicRecords[]): void {
    const { cluster, partitioner } = this.#context
    const parts: (TopicPartition & TopicRecords)[] = []
    for (const { topic, records } of contents) {
      const known = cluster.topics.get(topic)
      if (!known?.partitions.length) throw new ResponseError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic}`)
      if (records.length === 1) {
        parts.push({ topic, partition: partitioner(known, records[0]!), records })
        continue
      }
      const groups = groupedBy(records, each => partitioner(known, each))
      for (const partition of [...groups.keys()].sort((one, other) => one - other))
        parts.push({ topic, partition, records: groups.get(partition)! })
    }
    send.expectParts(parts.length)
    let index = 0
    for (const part of parts) this.#delivery.add(part, send, index++, part.records)
  }
}
