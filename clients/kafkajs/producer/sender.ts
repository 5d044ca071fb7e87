// send() and sendBatch(): checks the arguments for the producer of clients/cluster, and converts its results and errors.

import type { Logger, Producer, ProducerBatch, RecordMetadata, TopicMessages } from 'kafkajs'
import { isFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { ProducerContext } from '../../cluster/produce/context.ts'
import { type PartitionResponse, Send, type Settings } from '../../cluster/produce/open-sends.ts'
import { Producer as BaseProducer, type TopicRecords } from '../../cluster/produce/producer.ts'
import type { ProducerIdSource } from '../../cluster/produce/producer-id.ts'
import { ignore } from '../../cluster/waiting.ts'
import type { Cluster } from '../cluster.ts'
import { kafkajsErrorOf } from '../errors.ts'
import { plainSender } from '../hooks/internals.ts'
import { kafkajs } from '../hooks/stock.ts'
import { type Call, warnOfMisplaced } from '../misplaced-options.ts'
import { numberOf } from '../option-reading.ts'
import { checkMessage } from './messages.ts'

export interface SenderOptions extends ProducerContext {
  readonly cluster: Cluster
  readonly logger: Logger
  getConnectionStatus(): string
}

/** The default of kafkajs. */
const ACK_TIMEOUT_MS = 30_000

class PromisedSend extends Send {
  #resolve!: (results: RecordMetadata[]) => void
  #reject!: (error: unknown) => void
  #results: RecordMetadata[] | undefined
  readonly #producerIds: ProducerIdSource | undefined
  readonly outcome = new Promise<RecordMetadata[]>((resolve, reject) => {
    this.#resolve = resolve
    this.#reject = reject
  })

  constructor({ sends }: BaseProducer, settings: Settings, producerIds: ProducerIdSource | undefined) {
    super(sends, settings)
    this.#producerIds = producerIds
  }

  override onStored(index: number, topicName: string, response: PartitionResponse, offset: number): void {
    this.#results ??= new Array(this.partCount)
    this.#results[index] = {
      topicName,
      partition: response.index,
      errorCode: 0,
      baseOffset: String(offset),
      logAppendTime: String(response.logAppendTimeMs),
      logStartOffset: String(response.logStartOffset)
    }
  }

  protected onSuccess(): void {
    this.#resolve(this.#results ?? [])
  }

  protected onFailure(thrown: unknown): void {
    const error = kafkajsErrorOf(thrown)
    this.#producerIds?.noteRejected?.(error)
    this.#reject(isFailure(thrown) ? error : thrown)
  }
}

export class Sender {
  readonly #options: SenderOptions
  readonly #producerIds: ProducerIdSource | undefined
  readonly #producer: BaseProducer
  readonly #stock: Pick<Producer, 'sendBatch'>

  constructor(options: SenderOptions, producerIds?: ProducerIdSource) {
    this.#options = options
    this.#producerIds = producerIds
    this.#producer = new BaseProducer(options, producerIds)
    // With a retrier that makes no attempt, kafkajs checks the arguments and sends nothing.
    this.#stock = plainSender({ ...options, idempotent: producerIds?.isRequired, retrier: ignore })
  }

  readonly send: Producer['send'] = record => this.#start('send()', record ?? {}, [record])

  readonly sendBatch: Producer['sendBatch'] = batch =>
    this.#start('sendBatch()', batch ?? {}, batch && (batch.topicMessages ?? []))

  /** Resolves when the sends that were called until now have ended. */
  idle(): Promise<void> {
    return this.#producer.idle()
  }

  get isIdle(): boolean {
    return this.#producer.sends.isEmpty
  }

  #start(call: Call, given: ProducerBatch, topicMessages: TopicMessages[]): Promise<RecordMetadata[]> {
    warnOfMisplaced(this.#options.logger, call, given)
    const timeout = numberOf(given.timeout) ?? ACK_TIMEOUT_MS
    // Other Kafka clients spell -1 as 'all'.
    const acks = (given.acks as unknown) === 'all' ? -1 : (given.acks ?? -1)
    const settings = { acks: Number(acks), timeout, compression: Number(given.compression ?? 0) }
    const send = new PromisedSend(this.#producer, settings, this.#producerIds)
    try {
      const isConnected = this.#options.getConnectionStatus() === 'connected'
      const isAllowed = isConnected && (acks === -1 || !this.#producerIds?.isRequired)
      if (!isAllowed) throw new kafkajs.KafkaJSNonRetriableError('The producer cannot send')
      checkSettings(settings)
      this.#producer.accept(send, contentsOf(topicMessages))
      this.#warnOfMisplacedIn(call, topicMessages)
    } catch (error) {
      // Applications compare errors, so that of kafkajs takes precedence. The send stays open for that moment, which lets
      // a commit() that follows it immediately see the failure.
      this.#stock.sendBatch({ acks, topicMessages }).then(
        () => send.fail(error),
        stockError => send.fail(stockError)
      )
    }
    return send.outcome
  }

  /** Checks only the first message for each topic, because a program builds its messages alike. */
  #warnOfMisplacedIn(call: Call, topicMessages: TopicMessages[]): void {
    const { logger } = this.#options
    for (const each of topicMessages) {
      if (call === 'sendBatch()') warnOfMisplaced(logger, 'an entry of topicMessages', each)
      warnOfMisplaced(logger, 'each message', each?.messages?.[0])
    }
  }
}

/** Text or a fraction would be encoded as 0, which for `acks` means that nothing is acknowledged. */
function checkSettings({ acks, compression }: Settings): void {
  if (acks !== 0 && !Math.trunc(acks)) throw new kafkajs.KafkaJSNonRetriableError('acks must be -1, 0 or 1')
  if (Number.isNaN(compression))
    throw new kafkajs.KafkaJSNonRetriableError('compression must be one of CompressionTypes')
}

/** One entry for each topic. */
function contentsOf(topicMessages: TopicMessages[]): TopicRecords[] {
  const contents = topicMessages.map(({ topic, messages }) => {
    if (!topic || typeof topic !== 'string') throw new kafkajs.KafkaJSNonRetriableError('The topic must be a string')
    return { topic, records: [...messages].map(checkMessage) }
  })
  if (contents.length === 1) return contents
  const groups = groupedBy(contents, each => each.topic)
  return Array.from(groups, ([topic, lists]) => ({ topic, records: lists.flatMap(each => each.records) }))
}
