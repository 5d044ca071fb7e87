// Writes records to a cluster, in batches for each partition. All in-sync replicas acknowledge each batch. The producer
// is idempotent, so a batch that is sent again after a lost connection is not stored twice. For that, the
// producer id never changes: a gap in the sequence fails the writer. The sequence also keeps the order of a
// partition's batches, of which several can be in flight.
import { REMEMBERED_BATCHES } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { type Codec, sequenceAfter } from '../../../protocol/records/batch.ts'
import { buildBatch, type RecordDraft } from '../../../protocol/records/builder.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { mayPass, meaningOf } from '../../cluster/errors.ts'
import { type Remote, ResponseError } from './remote.ts'
import { leaderOf, partitionOf, type TopicInfo, topicsOf } from './topics.ts'

export interface OutgoingRecord extends Omit<RecordDraft, 'timestamp' | 'offsetDelta'> {
  readonly topic: string
  /** By default, the partition is chosen by the key. Records without a key use the partitions in turn. */
  readonly partition?: number | null
  /** By default, the time at which `write` is called. */
  readonly timestamp?: number | null
  /** The caller's number for this record, such as its input line number. It is passed back in acknowledgements and
   *  errors. */
  readonly origin?: number
  /** Replace `headers` if the record is too large with those. */
  readonly fallbackHeaders?: RecordDraft['headers']
}

/** The error for a record that was not written. */
export class RefusedRecord extends MoldauError {
  readonly origin: number | null

  constructor(origin: number | null, cause: Error) {
    super(isFailure(cause) ? cause.code : 'ERR_REQUEST_FAILED', cause.message, { cause })
    this.origin = origin
  }
}

export interface WriterOptions {
  readonly compression?: Codec
  /** Makes batches smaller than the default. */
  readonly batchBytes?: number
  /** Called when records are acknowledged, with the total number of records acknowledged so far. */
  readonly onAcknowledged?: (total: number, topic: string, origins: readonly (number | null)[]) => void
  /** If present, a record that is too large is reported here and left out, and the other records are written. */
  readonly onTooLarge?: (error: RefusedRecord) => void
  /** Called for each record that is sent again with its `fallbackHeaders`. */
  readonly onFallback?: () => void
}

interface QueuedRecord extends RecordDraft {
  readonly origin: number | null
  readonly fallbackHeaders?: RecordDraft['headers']
}

interface Queue {
  readonly topic: string
  readonly partition: number
  records: QueuedRecord[]
  bytes: number
  sequence: number
  isSending: boolean
}

/** The records of one batch. */
interface Part {
  readonly records: readonly QueuedRecord[]
  /** Whether it was ever sent ahead, and the outcome of the latest such attempt. */
  wasSent?: boolean
  isStored?: Promise<boolean> | undefined
}

/** A batch of this size is sent at once. The size is below the default of max.message.bytes. */
const BATCH_BYTES = 512 * 1024
/** `write` waits while the unacknowledged bytes exceed this limit. */
const QUEUED_BYTES = 32 * 1024 * 1024
const LINGER_MS = 5
/** The assumed size of a record without its key, value and headers. The real size is usually smaller. */
const RECORD_OVERHEAD = 16
const PRODUCE_BY_NAME = 12
const ACK_TIMEOUT_MS = 30_000

export class RecordWriter {
  readonly #remote: Remote
  readonly #o: WriterOptions
  readonly #queues = new Map<string, Queue>()
  readonly #topics = new Map<string, TopicInfo>()
  #producer: { readonly id: number; readonly epoch: number } = { id: -1, epoch: -1 }
  #acknowledged = 0
  #queuedBytes = 0
  #failure: Error | null = null
  #wake: (() => void)[] = []
  #timer: NodeJS.Timeout | null = null
  /** Determines the partition of records without a key. The value changes with each batch. */
  #turn = 0

  private constructor(remote: Remote, options: WriterOptions) {
    this.#remote = remote
    this.#o = options
  }

  static async open(remote: Remote, options: WriterOptions = {}): Promise<RecordWriter> {
    const writer = new RecordWriter(remote, options)
    const response = await remote.persist(async () => {
      const given = await remote.any(initProducerId, { transactionalId: null, transactionTimeoutMs: 0 }, { upTo: 5 })
      // InitProducerId fails with this code if the user has the Write permission on no topic. The error is reported as a
      // missing permission on the topic, because a producer needs no permission on the cluster.
      if (given.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) {
        throw new ResponseError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'producer', null, 'WRITE')
      }
      if (given.errorCode !== ErrorCode.NONE) throw new ResponseError(given.errorCode, 'producer id')
      return given
    })
    writer.#producer = { id: response.producerId, epoch: response.producerEpoch }
    return writer
  }

  get acknowledged(): number {
    return this.#acknowledged
  }

  /** Adds a record to the next batch of its partition. Resolves when there is room for further records. Rejects if an
   *  earlier record has failed. */
  async write(record: OutgoingRecord): Promise<void> {
    if (this.#failure !== null) throw this.#failure
    const { topic, key, value, headers = [] } = record
    const info = this.#topics.get(topic) ?? (await this.#topic(topic))
    const { partition } = partitionOf(info, record.partition ?? this.#partitionFor(info, key))
    const queue = this.#queueOf(topic, partition)
    const bytes = RECORD_OVERHEAD + (key?.length ?? 0) + (value?.length ?? 0) + sizeOfHeaders(headers)
    const { timestamp, origin = null, fallbackHeaders } = record
    queue.records.push({ key, value, headers, timestamp: timestamp ?? Date.now(), origin, fallbackHeaders })
    queue.bytes += bytes
    this.#queuedBytes += bytes
    if (queue.bytes >= BATCH_BYTES) this.#send(queue)
    else this.#timer ??= setTimeout(() => this.#sendAll(), LINGER_MS)
    while (this.#queuedBytes > QUEUED_BYTES && this.#failure === null) await this.#progress()
  }

  /** Resolves when every record is acknowledged, and rejects with a RefusedRecord if one was refused. In both cases no
   *  request is in flight any more, so `acknowledged` is final. */
  async flush(): Promise<void> {
    this.#sendAll()
    while (this.#failure === null && this.#queuedBytes > 0) await this.#progress()
    while ([...this.#queues.values()].some(each => each.isSending)) await this.#progress()
    if (this.#failure !== null) throw this.#failure
  }

  /** Resolves when acknowledgements have made `holds` true, when none is left to wait for, or when a record has failed. */
  async until(holds: () => boolean): Promise<void> {
    while (!holds() && this.#failure === null && this.#queuedBytes > 0) await this.#progress()
  }

  /** Saves the request for the partitions of these topics. */
  learnTopics(topics: readonly TopicInfo[]): void {
    for (const each of topics) this.#topics.set(each.name, each)
  }

  /** The next records are divided by the present number of partitions. */
  forgetTopics(): void {
    this.#topics.clear()
  }

  #progress(): Promise<void> {
    return new Promise(resolve => this.#wake.push(resolve))
  }

  async #topic(name: string): Promise<TopicInfo> {
    const [info] = await topicsOf(this.#remote, [name])
    this.#topics.set(name, info as TopicInfo)
    return info as TopicInfo
  }

  #partitionFor({ partitions }: TopicInfo, key: Uint8Array | null): number {
    return key === null ? this.#turn % partitions.length : partitionOfKey(key, partitions.length)
  }

  #queueOf(topic: string, partition: number): Queue {
    const name = `${topic}\0${partition}`
    let queue = this.#queues.get(name)
    if (queue === undefined) {
      queue = { topic, partition, records: [], bytes: 0, sequence: 0, isSending: false }
      this.#queues.set(name, queue)
    }
    return queue
  }

  #sendAll(): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    for (const queue of this.#queues.values()) this.#send(queue)
  }

  /** Sends the queued records of a partition, until its queue is empty. */
  #send(queue: Queue): void {
    if (queue.isSending || queue.records.length === 0 || this.#failure !== null) return
    queue.isSending = true
    this.#turn++
    void this.#drain(queue)
      .catch(error => {
        this.#failure ??= error as Error
      })
      .finally(() => {
        queue.isSending = false
        // Sends the records that were queued after `#drain` found the queue empty.
        this.#send(queue)
        this.#notify()
      })
  }

  /** Several batches are in flight only right after the leader has stored a whole one. A leader that does not know the
   *  producer accepts any sequence, so it could refuse one batch and store the next. */
  async #drain(queue: Queue): Promise<void> {
    let maySendAhead = false
    while (queue.records.length > 0 && this.#failure === null) {
      const { records, bytes } = queue
      queue.records = []
      queue.bytes = 0
      const parts = Array.from(partsOf(records, this.#o.batchBytes), (each): Part => ({ records: each }))
      // A batch that was sent may be stored, so its outcome is needed even after another partition has failed.
      while (parts.length > 0 && (this.#failure === null || parts[0]!.wasSent)) {
        const window = parts.slice(0, REMEMBERED_BATCHES)
        if (maySendAhead && window.length > 1 && this.#failure === null) this.#sendAhead(queue, window)
        maySendAhead = await this.#finishFirst(queue, window)
        parts.shift()
      }
      this.#queuedBytes -= bytes
      this.#notify()
    }
  }

  #sendAhead(queue: Queue, window: readonly Part[]): void {
    let { sequence } = queue
    for (const part of window) {
      part.wasSent = true
      part.isStored ??= this.#produce(queue, this.#batchOf(part.records, sequence)).then(
        code => code === ErrorCode.NONE,
        () => false
      )
      sequence = sequenceAfter(sequence, part.records.length)
    }
  }

  /** After any failure of a batch that was sent ahead, all of the window are sent again, beginning with that one alone.
   *  The leader has refused the later ones for the gap, or recognizes them as duplicates. */
  async #finishFirst(queue: Queue, window: readonly Part[]): Promise<boolean> {
    const { records, isStored } = window[0]!
    if (isStored !== undefined && (await isStored)) {
      this.#acknowledge(queue, records)
      return true
    }
    for (const each of window) {
      if (each.isStored !== undefined) await each.isStored
      each.isStored = undefined
    }
    return await this.#append(queue, records)
  }

  #notify(): void {
    const wake = this.#wake
    this.#wake = []
    for (const each of wake) each()
  }

  #batchOf(records: readonly QueuedRecord[], baseSequence: number): Buffer {
    const { id: producerId, epoch: producerEpoch } = this.#producer
    return buildBatch({ records, compression: this.#o.compression ?? 'none', producerId, producerEpoch, baseSequence })
  }

  #acknowledge(queue: Queue, records: readonly QueuedRecord[]): void {
    const origins = records.map(each => each.origin)
    queue.sequence = sequenceAfter(queue.sequence, records.length)
    this.#acknowledged += records.length
    this.#o.onAcknowledged?.(this.#acknowledged, queue.topic, origins)
  }

  /** Resolves with false if the records were too large for one batch. Rejects for every other error that remains after
   *  retries. */
  async #append(queue: Queue, records: readonly QueuedRecord[]): Promise<boolean> {
    const batch = this.#batchOf(records, queue.sequence)
    let refused = 0
    const onRefused = (index: number): void => {
      refused = index
    }
    const code = await this.#remote
      .persist(() => this.#produce(queue, batch, onRefused))
      .catch(error => Promise.reject(new RefusedRecord(records[refused]?.origin ?? null, error)))
    if (code === ErrorCode.NONE) {
      this.#acknowledge(queue, records)
      return true
    }
    const { fallbackHeaders, ...record } = records[0]!
    if (records.length > 1) {
      // The topic's limit is smaller than BATCH_BYTES, so the batch is sent in two halves.
      await this.#append(queue, records.slice(0, records.length >> 1))
      await this.#append(queue, records.slice(records.length >> 1))
    } else if (fallbackHeaders !== undefined) {
      this.#o.onFallback?.()
      await this.#append(queue, [{ ...record, headers: fallbackHeaders }])
    } else {
      const refusal = new ResponseError(code, `topic ${queue.topic}: a record of ${batch.length} bytes`)
      const error = new RefusedRecord(record.origin, refusal)
      if (this.#o.onTooLarge === undefined) throw error
      this.#o.onTooLarge(error)
    }
    return false
  }

  /** One attempt. Returns NONE, or the error code if the batch is too large. Before it rejects for another code,
   *  `onRefused` gets the index of the record that has caused it. */
  async #produce({ topic, partition }: Queue, batch: Buffer, onRefused?: (index: number) => void): Promise<number> {
    const leader = await this.#leader(topic, partition)
    const request = {
      acks: -1,
      timeoutMs: ACK_TIMEOUT_MS,
      topicData: [{ name: topic, partitionData: [{ index: partition, records: batch }] }]
    }
    try {
      const response = await this.#remote.to(leader, produce, request, {
        upTo: PRODUCE_BY_NAME,
        partitions: [{ topic, partition }]
      })
      const answer = response.responses[0]?.partitionResponses[0]
      if (answer === undefined) throw new MoldauError('ERR_MALFORMED', 'the Produce response lacks the partition')
      const { errorCode, errorMessage, recordErrors } = answer
      const { NONE, DUPLICATE_SEQUENCE_NUMBER } = ErrorCode
      if (errorCode === NONE || errorCode === DUPLICATE_SEQUENCE_NUMBER) return NONE
      if (meaningOf(errorCode) === 'too-large') return errorCode
      onRefused?.(recordErrors[0]?.batchIndex ?? 0)
      const why = recordErrors[0]?.batchIndexErrorMessage ?? errorMessage
      throw new ResponseError(errorCode, `topic ${topic}, partition ${partition}`, why, 'WRITE')
    } catch (error) {
      if (mayPass(error)) this.#topics.delete(topic)
      throw error
    }
  }

  async #leader(topic: string, partition: number): Promise<BrokerId> {
    const info = this.#topics.get(topic) ?? (await this.#topic(topic))
    try {
      return leaderOf(new Map([[topic, info]]), { topic, partition })
    } catch (error) {
      this.#topics.delete(topic)
      throw error
    }
  }
}

function sizeOfHeaders(headers: NonNullable<RecordDraft['headers']>): number {
  let bytes = 0
  for (const { key, value } of headers) bytes += 2 + key.length + (value?.length ?? 0)
  return bytes
}

/** Divides the records into batches of limited size. Many records may have been queued while the previous batch was in
 *  flight. */
function* partsOf(
  records: readonly QueuedRecord[],
  batchBytes = BATCH_BYTES
): Generator<readonly QueuedRecord[], void, undefined> {
  let from = 0
  let bytes = 0
  for (const [index, { key, value, headers = [] }] of records.entries()) {
    const size = RECORD_OVERHEAD + (key?.length ?? 0) + (value?.length ?? 0) + sizeOfHeaders(headers)
    if (index > from && bytes + size > batchBytes) {
      yield records.slice(from, index)
      from = index
      bytes = 0
    }
    bytes += size
  }
  yield records.slice(from)
}
