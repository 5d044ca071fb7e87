// send() and sendBatch(): checks the messages, and chooses the partition of each once. kafkajs chooses again at every
// retry, which loses some records without a key and duplicates others.
import type { Producer, ProducerBatch, RecordMetadata, TopicMessages } from 'kafkajs'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { Place } from '../../cluster/by-topic.ts'
import { Delivery, type Surroundings } from '../../cluster/produce/delivery.ts'
import { MetadataWait } from '../../cluster/produce/metadata-wait.ts'
import { type Limits, OpenSends, type Send, type Settings } from '../../cluster/produce/open-sends.ts'
import type { Identities } from '../../cluster/produce/producer-id.ts'
import { ignore } from '../../cluster/waiting.ts'
import { kafkajsErrorOf } from '../errors.ts'
import { plainSender } from '../hooks/internals.ts'
import { kafkajs } from '../hooks/stock.ts'
import { type Call, warnOfMisplaced } from '../misplaced-options.ts'
import { numberOf } from '../option-reading.ts'
import { bytesOf, type CheckedMessage, checkMessage } from './messages.ts'
import type { Partitioner } from './partitioner.ts'

export interface SenderOptions extends Surroundings {
  readonly partitioner: Partitioner
  readonly limits: Limits
  getConnectionStatus(): string
}

interface TopicContent {
  readonly topic: string
  readonly messages: readonly CheckedMessage[]
}

/** The default of kafkajs. */
const ACK_TIMEOUT_MS = 30_000

export class Sender {
  readonly #options: SenderOptions
  readonly #identities: Identities | undefined
  readonly #sends: OpenSends
  readonly #delivery: Delivery
  readonly #metadataWait: MetadataWait
  readonly #stock: Pick<Producer, 'sendBatch'>

  constructor(options: SenderOptions, identities?: Identities) {
    this.#options = options
    this.#identities = identities
    this.#sends = new OpenSends(options.limits, {
      onRejected: error => identities?.noteRejected?.(kafkajsErrorOf(error)),
      onExpiry: error => {
        this.#delivery.dropAbandoned(error)
        this.#metadataWait.release()
      }
    })
    this.#delivery = new Delivery(options, this.#sends, identities)
    this.#metadataWait = new MetadataWait(options, this.#sends)
    // With a retrier that makes no attempt, kafkajs checks the arguments and sends nothing.
    this.#stock = plainSender({ ...options, idempotent: identities?.isRequired, retrier: ignore })
  }

  readonly send: Producer['send'] = record => this.#start('send()', record ?? {}, [record])

  readonly sendBatch: Producer['sendBatch'] = batch =>
    this.#start('sendBatch()', batch ?? {}, batch && (batch.topicMessages ?? []))

  /** Resolves when the sends that were called until now have ended. */
  idle(): Promise<void> {
    return this.#sends.idle()
  }

  get isIdle(): boolean {
    return this.#sends.isEmpty
  }

  #start(call: Call, given: ProducerBatch, topicMessages: TopicMessages[]): Promise<RecordMetadata[]> {
    warnOfMisplaced(this.#options.logger, call, given)
    const timeout = numberOf(given.timeout) ?? ACK_TIMEOUT_MS
    // Other Kafka clients spell -1 as 'all'.
    const acks = (given.acks as unknown) === 'all' ? -1 : (given.acks ?? -1)
    const send = this.#sends.add({ acks: Number(acks), timeout, compression: Number(given.compression ?? 0) })
    try {
      const isConnected = this.#options.getConnectionStatus() === 'connected'
      const isAllowed = isConnected && (acks === -1 || !this.#identities?.isRequired)
      if (!isAllowed) throw new kafkajs.KafkaJSNonRetriableError('The producer cannot send')
      checkSettings(send.settings)
      this.#accept(send, contentsOf(topicMessages))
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

  #accept(send: Send, contents: TopicContent[]): void {
    let bytes = 0
    let mustWait = false
    for (const { topic, messages } of contents) {
      bytes += bytesOf(messages)
      mustWait ||= this.#metadataWait.isNeededFor(topic)
    }
    const overflow = this.#sends.reserve(send, bytes)
    if (overflow !== undefined) send.fail(overflow)
    else if (mustWait) this.#enqueueLater(send, contents)
    else this.#enqueue(send, contents)
  }

  #enqueueLater(send: Send, contents: TopicContent[]): void {
    const topics = contents.map(each => each.topic)
    if (this.#identities?.appliesTo(send.settings.acks)) this.#identities.prepare?.()
    this.#metadataWait.add(send, topics, () => {
      try {
        this.#enqueue(send, contents)
      } catch (error) {
        send.fail(error)
      }
    })
  }

  /** Chooses all partitions first, because a partitioner can throw. */
  #enqueue(send: Send, contents: TopicContent[]): void {
    const { cluster, partitioner } = this.#options
    const parts: (Place & TopicContent)[] = []
    for (const { topic, messages } of contents) {
      const partitions = cluster.partitionsOf(topic)
      if (partitions.length === 0) throw new kafkajs.KafkaJSTopicMetadataNotLoaded('The topic is gone', { topic })
      if (messages.length === 1) {
        parts.push({ topic, partition: partitioner(topic, partitions, messages[0]!), messages })
        continue
      }
      const groups = groupedBy(messages, each => partitioner(topic, partitions, each))
      for (const partition of [...groups.keys()].sort((one, other) => one - other))
        parts.push({ topic, partition, messages: groups.get(partition)! })
    }
    send.expectParts(parts.length)
    let index = 0
    for (const part of parts) this.#delivery.add(part, send, index++, part.messages)
  }
}

/** Text or a fraction would be encoded as 0, which for `acks` means that nothing is acknowledged. */
function checkSettings({ acks, compression }: Settings): void {
  if (acks !== 0 && !Math.trunc(acks)) throw new kafkajs.KafkaJSNonRetriableError('acks must be -1, 0 or 1')
  if (Number.isNaN(compression))
    throw new kafkajs.KafkaJSNonRetriableError('compression must be one of CompressionTypes')
}

/** One entry for each topic. */
function contentsOf(topicMessages: TopicMessages[]): TopicContent[] {
  const contents = topicMessages.map(({ topic, messages }) => {
    if (!topic || typeof topic !== 'string') throw new kafkajs.KafkaJSNonRetriableError('The topic must be a string')
    return { topic, messages: [...messages].map(checkMessage) }
  })
  if (contents.length === 1) return contents
  const groups = groupedBy(contents, each => each.topic)
  return Array.from(groups, ([topic, lists]) => ({ topic, messages: lists.flatMap(each => each.messages) }))
}
