// Gives single records to the producer of clients/cluster, and reports the outcome of each. All in-sync replicas
// acknowledge them, and retries neither duplicate nor reorder them.
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { CODECS, type Codec } from '../../../protocol/records/batch.ts'
import type { RecordDraft } from '../../../protocol/records/builder.ts'
import { compress } from '../../../protocol/records/compression.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { hasMeaning } from '../../cluster/errors.ts'
import { estimatedBytes, ledPartitionFrom, type ProducerRecord } from '../../cluster/produce/context.ts'
import { Idempotence } from '../../cluster/produce/idempotence.ts'
import { Send, type Settings } from '../../cluster/produce/open-sends.ts'
import { Producer } from '../../cluster/produce/producer.ts'
import type { TopicMetadata } from '../../cluster/topics.ts'
import type { Failures } from '../../cluster/waiting.ts'
import { hasErrorCode, type Remote, ResponseError } from './remote.ts'

export interface OutgoingRecord extends Omit<RecordDraft, 'timestamp' | 'offsetDelta'> {
  readonly topic: string
  /** By default, the partition is chosen by the key. Records without a key use the partitions in turn. */
  readonly partition?: number | null
  /** By default, the time at which it is sent. */
  readonly timestamp?: number | null
  /** The caller's number for this record, such as its input line number. */
  readonly origin?: number
  /** Replace `headers` if the record is too large with those. */
  readonly fallbackHeaders?: RecordDraft['headers']
}

export interface SenderOptions {
  readonly compression?: Codec
  /** Makes batches smaller than the default. */
  readonly batchBytes?: number
  /** By default, a record that fails takes the later records of its partition with it, so that none overtakes it. */
  readonly skipsTooLarge?: boolean
  /** Called for each record that is sent again with its `fallbackHeaders`. */
  readonly onFallback?: () => void
}

/** Gets the outcome of each record. */
export interface Recipient {
  onStored(record: OutgoingRecord): void
  onRefused(record: OutgoingRecord, error: Error): void
}

const ACK_TIMEOUT_MS = 30_000
const SETTINGS = CODECS.map((_, compression): Settings => ({ acks: -1, timeout: ACK_TIMEOUT_MS, compression }))
/** Records without a key go to one partition until they fill a batch of this size. */
const TURN_BYTES = 256 * 1024

/** A send and its only record. */
class RecordSend extends Send implements ProducerRecord {
  readonly key: OutgoingRecord['key']
  readonly value: OutgoingRecord['value']
  readonly headers: NonNullable<OutgoingRecord['headers']>
  readonly timestamp: number | undefined
  readonly bytes: number
  readonly record: OutgoingRecord
  readonly recipient: Recipient
  /** Set by the partitioner. */
  partition = -1
  /** The number of earlier sends. */
  readonly order: number
  /** Set if it is ended because of an earlier record. */
  isWithdrawn = false
  readonly #sender: RecordSender

  constructor(sender: RecordSender, settings: Settings, record: OutgoingRecord, recipient: Recipient) {
    super(sender.producer.sends, settings)
    this.key = record.key
    this.value = record.value
    this.headers = record.headers ?? []
    this.timestamp = record.timestamp ?? undefined
    this.bytes = estimatedBytes(record)
    this.record = record
    this.recipient = recipient
    this.order = sender.sendCount++
    this.#sender = sender
  }

  protected onSuccess(): void {
    this.recipient.onStored(this.record)
  }

  protected onFailure(error: unknown): void {
    if (!this.isWithdrawn) this.#sender.recover(this, error as Error)
  }
}

export class RecordSender {
  readonly producer: Producer
  sendCount = 0
  readonly #remote: Remote
  readonly #o: SenderOptions
  /** Determines the partition of records without a key. */
  #turn = 0
  #turnBytes = 0

  private constructor(remote: Remote, producerIds: Idempotence, options: SenderOptions) {
    const { cluster, apiTimeoutMs } = remote
    const { requestTimeoutMs } = cluster.transport
    const timeoutMs = apiTimeoutMs + requestTimeoutMs
    this.#remote = remote
    this.#o = options
    this.producer = new Producer(
      {
        cluster,
        purpose: 'direct',
        limits: { timeoutMs, maxBytes: Number.POSITIVE_INFINITY, isTimeoutHard: false, isSizeHard: false },
        timeoutMs: requestTimeoutMs,
        maxBatchBytes: options.batchBytes,
        isSequential: false,
        partitioner: (topic, send: RecordSend) => this.#choosePartition(topic, send),
        compress: async (codec, records) => compress(CODECS[codec]!, records),
        countFailure: (failures, error, topic) => this.#countFailure(failures, error, topic)
      },
      producerIds
    )
  }

  static async open(remote: Remote, options: SenderOptions): Promise<RecordSender> {
    const { cluster } = remote
    const producerIds = new Idempotence({ cluster, ask: question => question({ send: remote.any.bind(remote) }) })
    await remote
      .persist(() => producerIds.writingTo())
      .catch(error => {
        // InitProducerId fails with this code if the user has the Write permission on no topic. A producer needs no
        // permission on the cluster.
        if (!hasErrorCode(error, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)) throw error
        throw new ResponseError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'producer', null, 'WRITE')
      })
    return new RecordSender(remote, producerIds, options)
  }

  send(record: OutgoingRecord, recipient: Recipient): void {
    const send = new RecordSend(this, SETTINGS[CODECS.indexOf(this.#o.compression ?? 'none')]!, record, recipient)
    this.producer.accept(send, [{ topic: record.topic, records: [send] }])
  }

  /** The next records without a key go to another partition. */
  endTurn(): void {
    if (this.#turnBytes > 0) this.#turn++
    this.#turnBytes = 0
  }

  #choosePartition(topic: TopicMetadata, send: RecordSend): number {
    const { partition, key } = send.record
    if (partition != null || key !== null) send.partition = partition ?? partitionOfKey(key!, topic.partitions.length)
    else {
      if (this.#turnBytes >= TURN_BYTES) this.endTurn()
      this.#turnBytes += send.bytes
      send.partition = topic.partitions[ledPartitionFrom(topic, this.#turn)]!.partitionIndex
    }
    return send.partition
  }

  #countFailure(failures: Failures, error: Error, topic: string): Error | undefined {
    if (this.#remote.cluster.lacks(topic)) return new MoldauError('ERR_UNKNOWN_NAME', `there is no topic '${topic}'`)
    if (failures.count++ === 0) failures.sinceMs = performance.now()
    return this.#remote.lastErrorAfter(performance.now() - failures.sinceMs, error)
  }

  /** For a send that has failed. */
  recover(failed: RecordSend, cause: Error): void {
    const { fallbackHeaders, ...record } = failed.record
    const error = this.#remote.explain(cause) as Error
    const isTooLarge = hasMeaning(error, 'too-large')
    const later = isTooLarge && this.#o.skipsTooLarge && !fallbackHeaders ? [] : this.#withdrawLater(failed, error)
    if (isTooLarge && fallbackHeaders !== undefined) {
      this.#o.onFallback?.()
      this.send({ ...record, headers: fallbackHeaders }, failed.recipient)
      for (const each of later) this.send(each.record, each.recipient)
    } else for (const each of [failed, ...later]) each.recipient.onRefused(each.record, error)
  }

  /** Batches in flight behind a refused one are refused too, because their sequence numbers have a gap. */
  #withdrawLater({ record: { topic }, partition, order }: RecordSend, error: Error): RecordSend[] {
    const open = [...this.producer.sends.all()] as RecordSend[]
    const later = open.filter(
      each => each.order > order && each.record.topic === topic && [partition, -1].includes(each.partition)
    )
    for (const each of later) {
      each.isWithdrawn = true
      each.fail(error)
    }
    return later
  }
}
