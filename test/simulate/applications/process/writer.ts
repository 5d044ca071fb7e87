// The producer of a process: its regular sends and its transactions.

import { ignore } from '../../../../clients/cluster/waiting.ts'
import type * as Client from '../../../../clients/kafkajs/types.ts'
import { type Options, type Producing, producerOptionsOf } from '../plan/plan.ts'
import { ENDING_MS, numberOr, retriesMsOf } from '../plan/times.ts'
import type { Instance } from './instance.ts'
import { type Expectation, isGivingUp } from './machine.ts'
import { optionsOf } from './option-values.ts'
import { nameOf, padded, RECORD_BYTES, roomOf } from './values.ts'

const ABORT_ONE_IN = 6
/** Keeps bursts from multiplying the cost of a run. */
const PAUSE_MS_PER_SEND = 300
/** At most, in the client's estimate of its buffer. */
const SEND_BYTES = 400
const UNKNOWN_SEQUENCE = ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID']

export interface Outgoing {
  readonly topic: string
  readonly messages: Client.Message[]
  readonly options?: Options | undefined
  readonly isBatch?: boolean
}

export class Writer {
  readonly producer: Client.Producer
  readonly isTransactional: boolean
  isConnected = false
  readonly #instance: Instance
  readonly #isIdempotent: boolean
  readonly #hasDeadline: boolean
  readonly #bufferBytes: number
  #count = 0
  #openBytes = 0
  /** The last rejection of a send or of a call of a transaction. */
  #rejectedMs = Number.NEGATIVE_INFINITY
  /** By another producer or by a transaction's timeout. That is permanent. */
  #isFenced = false
  /** A commit or an abort has failed. If it has taken effect, the next `transaction()` has an old epoch. */
  #isUndecided = false
  #acknowledgedMs = 0
  /** For each send without a response so far. The first response may acknowledge some of its partitions. */
  readonly #unanswered = new Set<{ answeredMs: number }>()
  #transactionMs: number | null = null

  constructor(instance: Instance) {
    const options = producerOptionsOf(instance.service)
    this.#instance = instance
    this.isTransactional = options.transactionalId !== undefined
    this.#isIdempotent = options.idempotent !== false
    this.#hasDeadline = options.deliveryTimeout !== undefined
    this.#bufferBytes = numberOr(options.maxBufferedBytes, Number.POSITIVE_INFINITY)
    this.producer = instance.kafka.producer(optionsOf(instance, 'producer', options))
    instance.machine.clientCount++
    this.producer.on(this.producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName !== 'Produce') return
      for (const each of this.#unanswered) each.answeredMs = instance.site.nowMs
      this.#unanswered.clear()
    })
  }

  async connect(): Promise<void> {
    const { connectRetriesMs, sendRetriesMs } = this.#instance.times
    // The request for a producer id has the producer's own `retry`.
    const retriesMs = this.#isIdempotent ? Math.min(connectRetriesMs, sendRetriesMs) : connectRetriesMs
    const expectation = { needsBroker: true, retriesMs, mayFail: () => this.#instance.isStopping }
    await this.#instance.machine.call('producer.connect', expectation, () => this.producer.connect())
    this.isConnected = true
  }

  async start(part: Producing): Promise<void> {
    await this.connect()
    void this.#keepSending(part)
  }

  async #keepSending({ topic, everyMs, size = 1, burst = 1, neverWaits, send: options }: Producing): Promise<void> {
    const instance = this.#instance
    while (!instance.isStopping && !instance.site.isEnding) {
      const write = (count: number) => this.write({ topic, messages: this.messages(topic, count), options })
      const sent = [write(this.isTransactional ? Math.max(size, burst) : size)]
      while (!this.isTransactional && sent.length < burst) {
        await instance.machine.wait(1)
        if (instance.isStopping) return
        sent.push(write(size))
      }
      if (!neverWaits) await Promise.all(sent)
      await instance.machine.wait(Math.max(everyMs, burst * PAUSE_MS_PER_SEND))
    }
  }

  /** Records with the sizes of the service. */
  messages(topic: string, count: number): Client.Message[] {
    const { machine, site, service } = this.#instance
    const { random } = machine.host
    const { largeOneIn, tooLargeOneIn } = service.producer!
    const sizes = site.sizes.draw(count, largeOneIn, random, site.nowMs)
    if (tooLargeOneIn !== undefined && random.isOneIn(tooLargeOneIn)) sizes[0] = site.sizes.tooLarge(site.nowMs)
    return this.messagesOf(topic, sizes)
  }

  /** Records with these paddings, for random partitions or for the given one. */
  messagesOf(topic: string, sizes: readonly number[], partition?: number): Client.Message[] {
    const { machine, site } = this.#instance
    const { random } = machine.host
    return sizes.map(bytes => {
      const name = `${machine.name}#${this.#count++}`
      const value = padded(name, bytes)
      const headers = this.#count % 3 === 0 ? { headers: { origin: machine.name } } : {}
      if (sizes.length === 1 && partition === undefined && random.isOneIn(2)) return { key: name, value, ...headers }
      return { partition: partition ?? random.below(site.sizeOf(topic)), value, ...headers }
    })
  }

  /** Sends records, in a transaction if the producer needs one. Never rejects. */
  async write(outgoing: Outgoing): Promise<void> {
    const { machine, site } = this.#instance
    if (!this.isTransactional) return (await this.send(this.producer, outgoing).catch(ignore))?.()
    if (this.#transactionMs !== null) return
    const values = outgoing.messages.map(each => nameOf(each.value))
    const { isCareless } = this.#instance.service.producer!
    let acknowledge = (): void => {}
    for (const value of values) site.ledger.uncommitted.add(value)
    await this.transaction(
      async transaction => {
        acknowledge = await (isCareless ? this.#sendEach(transaction, outgoing) : this.send(transaction, outgoing))
        if (machine.host.random.isOneIn(ABORT_ONE_IN)) throw new Error('the order was cancelled')
        for (const value of values) site.ledger.uncommitted.delete(value)
      },
      () => acknowledge()
    ).catch(ignore)
  }

  /** Like `send`, but awaits only some of the records. The client alone must keep the transaction whole. */
  async #sendEach(transaction: Client.Transaction, outgoing: Outgoing): Promise<() => void> {
    const { machine, site } = this.#instance
    const { burst = 1 } = this.#instance.service.producer!
    const acknowledgements: (() => void)[] = []
    for (const message of outgoing.messages) {
      const sent = this.send(transaction, { ...outgoing, messages: [message] })
      const settled = sent.then(each => acknowledgements.push(each), ignore)
      await (machine.host.random.isOneIn(burst + 1) ? settled : burst > 1 && machine.wait(1))
    }
    return () => {
      if (acknowledgements.length < outgoing.messages.length)
        site.fail('exactly-once', `${machine.name} has committed a transaction in which a send has not resolved`)
      for (const each of acknowledgements) each()
    }
  }

  /** Resolves with a function that enters the records in the ledger. */
  async send(sender: Client.Producer | Client.Transaction, outgoing: Outgoing): Promise<() => void> {
    const { machine, site } = this.#instance
    const { topic, messages, options, isBatch } = outgoing
    const sentMs = site.nowMs
    const bytes = messages.reduce((sum, each) => sum + each.value!.length + RECORD_BYTES, SEND_BYTES)
    machine.transfer.add(bytes)
    this.#openBytes += bytes
    const results = await this.#call(`send to ${topic}`, this.#expectationOfSend(messages), () =>
      isBatch
        ? sender.sendBatch({ ...options, topicMessages: [{ topic, messages }] })
        : sender.send({ ...options, topic, messages })
    ).finally(() => (this.#openBytes -= bytes))
    this.#acknowledgedMs = site.nowMs
    if ((options?.acks ?? -1) !== -1 || machine.isDead) return ignore
    const next = new Map(results.map(each => [each.partition, Number(each.baseOffset)]))
    // A leader recognises a repeated batch only for as long as it keeps the producer id.
    const isRemembered = site.nowMs - sentMs < Number(site.plan.settings['producer.id.expiration.ms'] ?? Infinity)
    const producer = this.#isIdempotent && !machine.hasMistake && isRemembered ? machine.name : undefined
    // In a topic that was created again, a key can move to a partition that has later records of other keys.
    const mayHaveMoved = !site.ledger.isSameSince(topic, this.#instance.startedMs)
    const records = messages.map(({ partition = results[0]!.partition, key, value }) => {
      const offset = next.get(partition) ?? Number.NaN
      const isOrdered = key === undefined || !mayHaveMoved
      next.set(partition, offset + 1)
      return { topic, partition, offset, value: nameOf(value), sentMs, producer: isOrdered ? producer : undefined }
    })
    return () => {
      for (const each of records) site.ledger.add(each)
    }
  }

  /** Rejects after an abort. The process exits if the transaction's outcome is unknown, as the guide advises. */
  async transaction(body: (transaction: Client.Transaction) => Promise<void>, onCommitted: () => void): Promise<void> {
    const instance = this.#instance
    const step = <T>(name: string, work: () => Promise<T>): Promise<T> =>
      this.#call(name, this.#expectation(), work).catch(error => {
        this.#isUndecided = true
        if (name === 'transaction' || !instance.service.producer?.isCareless) instance.exit(`${name} has failed`)
        throw error
      })
    this.#transactionMs = instance.site.nowMs
    try {
      const transaction = await step('transaction', () => this.producer.transaction())
      this.#isUndecided = false
      try {
        await body(transaction)
        await step('commit', () => transaction.commit())
      } catch (error) {
        if (transaction.isActive() && !instance.machine.isDead) await step('abort', () => transaction.abort())
        throw error
      }
      if (!instance.machine.isDead) onCommitted()
    } finally {
      this.#transactionMs = null
    }
  }

  /** It is refused if the group has rebalanced. */
  async sendOffsets(
    transaction: Client.Transaction,
    offsets: Client.Offsets & { consumerGroupId: string }
  ): Promise<void> {
    const usual = this.#expectation()
    const mayFail = (error: Error): boolean => !isGivingUp(error) || usual.mayFail(error)
    await this.#call('sendOffsets', { ...usual, mayFail }, () => transaction.sendOffsets(offsets))
  }

  async #call<T>(name: string, expectation: Expectation, work: () => Promise<T>): Promise<T> {
    try {
      return await this.#instance.machine.call(name, expectation, work)
    } catch (error) {
      this.#rejectedMs = this.#instance.site.nowMs
      this.#isFenced ||= Reflect.get(Object(error), 'type') === 'INVALID_PRODUCER_EPOCH'
      throw error
    }
  }

  #expectationOfSend(messages: readonly Client.Message[]): Expectation {
    const { site, machine, times } = this.#instance
    const sentMs = site.nowMs
    const usual = this.#expectation()
    const own = { answeredMs: 0 }
    this.#unanswered.add(own)
    const isTooLarge = messages.some(each => each.value!.length > roomOf(site.plan))
    const isBufferFull = this.#openBytes > this.#bufferBytes
    const mayForget = site.plan.settings['producer.id.expiration.ms'] !== undefined && !machine.isCalmSince(sentMs)
    const mayFail = (error: Error & { type?: string }): boolean =>
      usual.mayFail(error) ||
      (isTooLarge && error.type === 'MESSAGE_TOO_LARGE') ||
      (isBufferFull && error.message.includes('maxBufferedBytes')) ||
      // Behind a batch that has failed with an unknown outcome, or at a leader that has forgotten the producer.
      (UNKNOWN_SEQUENCE.includes(error.type ?? '') && (this.#rejectedMs >= sentMs || mayForget)) ||
      (this.#hasDeadline && machine.wasLimitedSince(machine.startedMs) && site.nowMs - sentMs >= times.deliveryMs)
    return {
      ...usual,
      mayFail,
      retriesMs: times.sendRetriesMs,
      deadlineMs: times.deliveryMs,
      limitMs: () => times.deliveryMs,
      progressMs: () => (this.#hasDeadline ? 0 : Math.max(this.#acknowledgedMs, own.answeredMs))
    }
  }

  #expectation(): Expectation & { mayFail(error: Error): boolean } {
    const { site, service, times } = this.#instance
    const beganMs = this.#transactionMs
    // Only a retry finds a partition that was added after the producer's last metadata.
    const lacksRetry = (error: Error): boolean =>
      retriesMsOf(service, 'producer') === 0 &&
      Reflect.get(Object(error.cause), 'type') === 'UNKNOWN_TOPIC_OR_PARTITION'
    const isDoomed = (sinceMs: number): boolean => this.#rejectedMs >= sinceMs || site.hasChangedSince(sinceMs)
    const mayFail = (error: Error): boolean =>
      this.#instance.isStopping ||
      this.#isFenced ||
      (this.#isUndecided && Reflect.get(error, 'type') === 'INVALID_PRODUCER_EPOCH') ||
      lacksRetry(error) ||
      (beganMs !== null && (this.#instance.hasRival || site.nowMs - beganMs > times.transactionMs || isDoomed(beganMs)))
    return { needsBroker: true, retriesMs: Math.min(retriesMsOf(service, 'producer'), times.sendRetriesMs), mayFail }
  }

  async disconnect(): Promise<void> {
    const { machine, times } = this.#instance
    const expectation = { limitMs: () => times.deliveryMs + ENDING_MS, progressMs: () => this.#acknowledgedMs }
    await machine.call('producer.disconnect', expectation, () => this.producer.disconnect()).catch(ignore)
  }
}
