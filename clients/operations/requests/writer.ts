// Writes a stream of records, and waits while too many are unacknowledged. The first record that fails ends the writing.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { bytesOf } from '../../cluster/produce/context.ts'
import { SHARED_BYTES } from '../../cluster/produce/partition-queue.ts'
import { Latch } from '../../cluster/waiting.ts'
import {
  type OutgoingRecord,
  type PlacedRecord,
  type Recipient,
  RecordSender,
  type SenderOptions
} from './record-sender.ts'
import type { Remote } from './remote.ts'
import { partitionOf, type TopicInfo, topicsOf } from './topics.ts'

export type { OutgoingRecord }

/** The error for a record that was not written. */
export class RefusedRecord extends MoldauError {
  readonly origin: number | null

  constructor(origin: number | null, cause: Error) {
    super(isFailure(cause) ? cause.code : 'ERR_REQUEST_FAILED', cause.message, { cause })
    this.origin = origin
  }
}

export interface WriterOptions extends Omit<SenderOptions, 'skipsTooLarge'> {
  /** Called when records are acknowledged, with the total number so far. */
  readonly onAcknowledged?: (total: number, records: readonly PlacedRecord[]) => void
}

/** `write` waits while the unacknowledged bytes exceed this limit. */
const QUEUED_BYTES = 32 * 1024 * 1024
/** Records are collected for this time or until they fill a batch, so that a short input is one batch. */
const LINGER_MS = 5

export class RecordWriter implements Recipient {
  acknowledged = 0
  readonly #remote: Remote
  readonly #sender: RecordSender
  readonly #o: WriterOptions
  readonly #topics = new Map<string, TopicInfo>()
  #collectedBytes = 0
  #queuedBytes = 0
  #failure: Error | undefined
  #progress: Latch | undefined
  #timer: NodeJS.Timeout | undefined

  private constructor(remote: Remote, sender: RecordSender, options: WriterOptions) {
    this.#remote = remote
    this.#sender = sender
    this.#o = options
  }

  static async open(remote: Remote, options: WriterOptions = {}): Promise<RecordWriter> {
    return new RecordWriter(remote, await RecordSender.open(remote, options), options)
  }

  /** Resolves when there is room for further records. Rejects if an earlier record has failed. `origin`
   *  identifies the record in acknowledgements and errors. */
  async write(record: OutgoingRecord, origin?: number): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    const { topic, partition } = record
    if (!this.#topics.has(topic)) this.learnTopics(await topicsOf(this.#remote, [topic]))
    const info = this.#topics.get(topic)!
    if (partition != null) partitionOf(info, partition)
    const bytes = this.#sender.collect(record, info.partitions.length, this, origin)
    this.#collectedBytes += bytes
    this.#queuedBytes += bytes
    if (this.#collectedBytes >= SHARED_BYTES) this.#sendCollected()
    else this.#timer ??= setTimeout(() => this.#sendCollected(), LINGER_MS)
    if (this.#queuedBytes > QUEUED_BYTES) await this.until(() => this.#queuedBytes <= QUEUED_BYTES)
  }

  /** Resolves when every record is acknowledged, and rejects with a RefusedRecord if one was refused. In both cases
   *  `acknowledged` is final. */
  async flush(): Promise<void> {
    this.#sendCollected()
    do await this.#sender.producer.idle()
    while (!this.#sender.producer.sends.isEmpty)
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Like `flush`, and then adds the producer id to `released`. After a failure, its sequence numbers are not known. */
  async finish(): Promise<void> {
    await this.flush()
    this.#sender.producerIds.release()
  }

  /** Resolves when acknowledgements have made `holds` true, when none is left to wait for, or when a record has failed. */
  async until(holds: () => boolean): Promise<void> {
    while (!holds() && this.#failure === undefined && this.#queuedBytes > 0) {
      this.#progress ??= new Latch()
      await this.#progress.opened
    }
  }

  /** Saves the request for the partitions of these topics. */
  learnTopics(topics: readonly TopicInfo[]): void {
    for (const each of topics) this.#topics.set(each.name, each)
    this.#remote.cluster.track(topics.map(each => each.name))
  }

  #sendCollected(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#failure === undefined) this.#sender.send()
    this.#collectedBytes = 0
  }

  onStored(records: readonly PlacedRecord[]): void {
    this.#queuedBytes -= bytesOf(records)
    this.acknowledged += records.length
    this.#o.onAcknowledged?.(this.acknowledged, records)
    this.#noteProgress()
  }

  onRefused(error: Error, _topic: string, record: PlacedRecord): void {
    this.#failure ??= new RefusedRecord(record.origin ?? null, error)
    this.#noteProgress()
  }

  #noteProgress(): void {
    this.#progress?.open()
    this.#progress = undefined
  }
}
