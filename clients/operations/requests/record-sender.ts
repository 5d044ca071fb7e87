// Gives records to the producer of clients/cluster, and reports the outcome of each. All in-sync replicas
// acknowledge them, and retries neither duplicate nor reorder them.

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { CODECS, type Codec } from '../../../protocol/records/batch.ts'
import type { RecordContent, RecordDraft } from '../../../protocol/records/builder.ts'
import { compress } from '../../../protocol/records/compression.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { hasMeaning } from '../../cluster/errors.ts'
import { estimatedBytes, type ProducerRecord } from '../../cluster/produce/context.ts'
import { Idempotence } from '../../cluster/produce/idempotence.ts'
import { type PartitionResponse, Send } from '../../cluster/produce/open-sends.ts'
import { SHARED_BYTES } from '../../cluster/produce/partition-queue.ts'
import { Partitioner } from '../../cluster/produce/partitioner.ts'
import { Producer } from '../../cluster/produce/producer.ts'
import type { ProducerIdAndEpoch } from '../../cluster/produce/producer-id.ts'
import { causeOf } from '../../cluster/produce/recovery.ts'
import type { Failures } from '../../cluster/waiting.ts'
import { hasErrorCode, type Remote, ResponseError } from './remote.ts'
import { keyOf } from './topics.ts'

export interface OutgoingRecord<Value = RecordDraft['value']> extends Pick<RecordDraft, 'key' | 'headers'> {
  readonly topic: string
  readonly value: Value
  /** By default, the partition is chosen by the key. Records without a key use the partitions in turn. */
  readonly partition?: number | null
  /** By default, the time at which it is sent. */
  readonly timestamp?: number | null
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
  /** The producer ids that earlier senders have released. One is taken from here before a broker is asked. */
  readonly released?: ProducerIdAndEpoch[]
}

export interface PlacedRecord extends ProducerRecord {
  readonly partition: number
  /** The caller's number for this record, such as its input line number. */
  readonly origin: number | undefined
  readonly fallbackHeaders?: OutgoingRecord['fallbackHeaders']
}

export interface Recipient {
  /** The records are consecutive in one partition, from `offset` on. That is -1 if the leader has not told it. */
  onStored(records: readonly PlacedRecord[], offset: number): void
  /** With the first of the records that have failed together. */
  onRefused(error: Error, topic: string, record: PlacedRecord): void
}

/** Consecutive records of one partition and recipient. They are one send, which costs far less than one for each. */
interface Run extends TopicPartition {
  readonly recipient: Recipient
  readonly records: PlacedRecord[]
  bytes: number
}

const ACK_TIMEOUT_MS = 30_000
const NO_HEADERS = [] as const
const RUN_BYTES = 16 * 1024

class RunSend extends Send {
  readonly run: Run
  /** The number of earlier sends. */
  readonly order: number
  /** Set if it is ended because of an earlier send. */
  isWithdrawn = false
  readonly #sender: RecordSender
  #offset = -1

  constructor(sender: RecordSender, codec: Codec, run: Run) {
    super(sender.producer.sends, { acks: -1, timeout: ACK_TIMEOUT_MS, compression: CODECS.indexOf(codec) })
    this.run = run
    this.order = sender.sendCount++
    this.#sender = sender
  }

  override onStored(_index: number, _topic: string, _response: PartitionResponse, offset: number): void {
    this.#offset = offset
  }

  protected onSuccess(): void {
    this.run.recipient.onStored(this.run.records, this.#offset)
    this.#sender.noteEnd()
  }

  protected onFailure(error: unknown): void {
    if (!this.isWithdrawn) this.#sender.recover(this, error as Error)
    this.#sender.noteEnd()
  }
}

export class RecordSender {
  readonly producer: Producer
  readonly producerIds: Idempotence
  sendCount = 0
  readonly #remote: Remote
  readonly #o: SenderOptions
  /** The runs that the producer has not got yet. */
  #collected: Run[] = []
  /** The latest of them by partition number. A run of another topic replaces it. */
  #latest: Run[] = []
  readonly #partitioner: Partitioner
  /** By topic: the collected bytes without a key in the partition whose turn it is. */
  readonly #turnBytes = new Map<string, number>()

  private constructor(remote: Remote, producerIds: Idempotence, options: SenderOptions) {
    const { cluster, apiTimeoutMs } = remote
    const { requestTimeoutMs } = cluster.transport
    const timeoutMs = apiTimeoutMs + requestTimeoutMs
    this.#remote = remote
    this.#o = options
    this.#partitioner = new Partitioner(cluster)
    this.producerIds = producerIds
    this.producer = new Producer(
      {
        cluster,
        purpose: 'direct',
        limits: { timeoutMs, maxBytes: Number.POSITIVE_INFINITY, isTimeoutHard: false, isSizeHard: false },
        timeoutMs: requestTimeoutMs,
        maxBatchBytes: options.batchBytes,
        isSequential: false,
        partitioner: (_topic, record: PlacedRecord) => record.partition,
        compress: async (codec, records) => compress(CODECS[codec]!, records),
        countFailure: (failures, error, topic) => this.#countFailure(failures, error, topic)
      },
      producerIds
    )
  }

  static async open(remote: Remote, options: SenderOptions): Promise<RecordSender> {
    const { cluster } = remote
    const producerIds = new Idempotence({
      cluster,
      released: options.released ?? [],
      ask: question => question({ send: remote.any.bind(remote) })
    })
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

  /** Keeps the record for the next `send`, and returns its size. `partitions` is the number that its topic has. */
  collect(
    given: OutgoingRecord<RecordContent['value']>,
    partitions: number,
    recipient: Recipient,
    origin?: number
  ): number {
    const { topic, key, value, headers = NO_HEADERS, fallbackHeaders } = given
    const bytes = estimatedBytes(given)
    const partition =
      given.partition ??
      this.#partitioner.partitionOf(topic, partitions, key, key === null && this.#joinsTurn(topic, bytes))
    const timestamp = given.timestamp ?? undefined
    const record = { key, value, headers, timestamp, bytes, partition, origin, fallbackHeaders }
    const run = this.#latest[partition]
    const maxBytes = Math.min(RUN_BYTES, this.#o.batchBytes ?? RUN_BYTES)
    if (run?.recipient === recipient && run.topic === topic && run.bytes + bytes <= maxBytes) {
      run.records.push(record)
      run.bytes += bytes
    } else {
      this.#latest[partition] = { topic, partition, recipient, records: [record], bytes }
      this.#collected.push(this.#latest[partition])
    }
    return bytes
  }

  /** The next records without a key go to another partition. */
  send(): void {
    const runs = this.#collected
    this.#collected = []
    this.#latest = []
    for (const run of runs) this.#start(run)
    this.#turnBytes.clear()
  }

  #start(run: Run): void {
    this.producer.accept(new RunSend(this, this.#o.compression ?? 'none', run), [run])
  }

  /** The producer's timer keeps the process alive until the last send has ended. A caller that awaits each send starts
   *  the next one before the check, so that one timer serves all. */
  noteEnd(): void {
    if (this.producer.sends.isEmpty) process.nextTick(this.#endTimerIfIdle)
  }

  readonly #endTimerIfIdle = (): void => {
    if (this.producer.sends.isEmpty) void this.producer.idle()
  }

  /** Records without a key go to one partition until they fill a batch. Returns false for the first of a turn. */
  #joinsTurn(topic: string, bytes: number): boolean {
    const earlier = this.#turnBytes.get(topic) ?? SHARED_BYTES
    const joins = earlier < SHARED_BYTES
    this.#turnBytes.set(topic, joins ? earlier + bytes : bytes)
    return joins
  }

  #countFailure(failures: Failures, error: Error, topic: string): Error | undefined {
    if (this.#remote.cluster.lacks(topic)) return new MoldauError('ERR_UNKNOWN_NAME', `there is no topic '${topic}'`)
    if (failures.count++ === 0) failures.sinceMs = performance.now()
    return this.#remote.lastErrorAfter(performance.now() - failures.sinceMs, error)
  }

  /** For a send that has failed. */
  recover(failed: RunSend, cause: Error): void {
    const { run } = failed
    const { fallbackHeaders: headers, ...first } = run.records[0]!
    const error = this.#remote.explain(cause) as Error
    const isTooLarge = hasMeaning(error, 'too-large')
    if (run.records.length > 1 && causeOf(error) === 'records') {
      // With one send for each record, the producer finds those at fault by splitting its batches.
      for (const each of [run, ...this.#withdrawAfter(failed, error)])
        for (const record of each.records) this.#start({ ...each, records: [record] })
      return
    }
    let replacement: Run | undefined
    if (isTooLarge && headers !== undefined) {
      this.#o.onFallback?.()
      replacement = { ...run, records: [{ ...first, headers }] }
    }
    const isSkipped = replacement === undefined && isTooLarge && this.#o.skipsTooLarge
    const later = isSkipped ? [] : this.#withdrawAfter(failed, error)
    if (replacement !== undefined) for (const each of [replacement, ...later]) this.#start(each)
    else for (const { recipient, topic, records } of [run, ...later]) recipient.onRefused(error, topic, records[0]!)
  }

  /** Batches in flight behind a refused one are refused too, because their sequence numbers have a gap. */
  #withdrawAfter({ run, order }: RunSend, error: Error): Run[] {
    const open = [...this.producer.sends.all()] as RunSend[]
    const later = open.filter(each => each.order > order && keyOf(each.run) === keyOf(run))
    for (const each of later) {
      each.isWithdrawn = true
      each.fail(error)
    }
    return later.map(each => each.run)
  }
}
