// The producer of a process: its regular sends and its transactions.

import { ignore } from '../../../../clients/cluster/waiting.ts'
import type * as Client from '../../../../clients/kafkajs/types.ts'
import { type Options, type Producing, producerOptionsOf } from '../plan/plan.ts'
import { ENDING_MS, retriesMsOf } from '../plan/times.ts'
import type { Instance } from './instance.ts'
import type { Expectation } from './machine.ts'
import { optionsOf } from './option-values.ts'

const ABORT_ONE_IN = 6
/** Keeps bursts from multiplying the cost of a run. */
const PAUSE_MS_PER_SEND = 300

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
  #count = 0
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
    this.producer = instance.kafka.producer(optionsOf(instance, 'producer', options))
    instance.machine.clientCount++
    this.producer.on(this.producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName !== 'Produce') return
      for (const each of this.#unanswered) each.answeredMs = instance.site.nowMs
      this.#unanswered.clear()
    })
  }

  async connect(): Promise<void> {
    const expectation = { needsBroker: true, mayFail: () => this.#instance.isStopping }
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

  /** Records for random partitions, or for the given one. */
  messages(topic: string, count: number, partition?: number): Client.Message[] {
    const { machine, site } = this.#instance
    const { random } = machine.host
    return Array.from({ length: count }, () => {
      const value = `${machine.name}#${this.#count++}`
      const headers = this.#count % 3 === 0 ? { headers: { origin: machine.name } } : {}
      if (count === 1 && partition === undefined && random.isOneIn(2)) return { key: value, value, ...headers }
      return { partition: partition ?? random.below(site.sizeOf(topic)), value, ...headers }
    })
  }

  /** Sends records, in a transaction if the producer needs one. Never rejects. */
  async write(outgoing: Outgoing): Promise<void> {
    const { machine, site } = this.#instance
    if (!this.isTransactional) return (await this.send(this.producer, outgoing).catch(ignore))?.()
    if (this.#transactionMs !== null) return
    const values = outgoing.messages.map(each => String(each.value))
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
    const { machine, site, times } = this.#instance
    const { topic, messages, options, isBatch } = outgoing
    const sentMs = site.nowMs
    const own = { answeredMs: 0 }
    this.#unanswered.add(own)
    const expectation = {
      ...this.#expectation(),
      limitMs: () => times.deliveryMs,
      progressMs: () => (this.#hasDeadline ? 0 : Math.max(this.#acknowledgedMs, own.answeredMs))
    }
    const results = await machine.call(`send to ${topic}`, expectation, () =>
      isBatch
        ? sender.sendBatch({ ...options, topicMessages: [{ topic, messages }] })
        : sender.send({ ...options, topic, messages })
    )
    this.#acknowledgedMs = site.nowMs
    if ((options?.acks ?? -1) !== -1 || machine.isDead) return ignore
    const next = new Map(results.map(each => [each.partition, Number(each.baseOffset)]))
    const producer = this.#isIdempotent && !machine.hasMistake ? machine.name : undefined
    // In a topic that was created again, a key can move to a partition that has later records of other keys.
    const mayHaveMoved = !site.ledger.isSameSince(topic, this.#instance.startedMs)
    const records = messages.map(({ partition = results[0]!.partition, key, value }) => {
      const offset = next.get(partition) ?? Number.NaN
      const isOrdered = key === undefined || !mayHaveMoved
      next.set(partition, offset + 1)
      return { topic, partition, offset, value: String(value), sentMs, producer: isOrdered ? producer : undefined }
    })
    return () => {
      for (const each of records) site.ledger.add(each)
    }
  }

  /** Rejects after an abort. The process exits if the transaction's outcome is unknown, as the guide advises. */
  async transaction(body: (transaction: Client.Transaction) => Promise<void>, onCommitted: () => void): Promise<void> {
    const instance = this.#instance
    const step = <T>(name: string, work: () => Promise<T>): Promise<T> =>
      instance.machine.call(name, this.#expectation(), work).catch(error => {
        if (name === 'transaction' || !instance.service.producer?.isCareless) instance.exit(`${name} has failed`)
        throw error
      })
    this.#transactionMs = instance.site.nowMs
    try {
      const transaction = await step('transaction', () => this.producer.transaction())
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

  #expectation(): Expectation {
    const { site, machine, service, times } = this.#instance
    const beganMs = this.#transactionMs
    // Only a retry finds a partition that was added after the producer's last metadata.
    const lacksRetry = (error: Error): boolean =>
      retriesMsOf(service, 'producer') === 0 &&
      Reflect.get(Object(error.cause), 'type') === 'UNKNOWN_TOPIC_OR_PARTITION'
    const mayFail = (error: Error): boolean =>
      this.#instance.isStopping ||
      lacksRetry(error) ||
      (beganMs !== null &&
        (this.#instance.hasRival || site.nowMs - beganMs > times.transactionMs || !machine.isCalmSince(beganMs)))
    return { needsBroker: true, mayFail }
  }

  async disconnect(): Promise<void> {
    const { machine, times } = this.#instance
    const expectation = { limitMs: () => times.deliveryMs + ENDING_MS, progressMs: () => this.#acknowledgedMs }
    await machine.call('producer.disconnect', expectation, () => this.producer.disconnect()).catch(ignore)
  }
}
