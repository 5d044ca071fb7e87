// Writes idempotent and transactional records to one broker, and remembers what the broker has acknowledged. It uses no
// client library, so that it can repeat a batch after a restart.
import assert from 'node:assert/strict'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { onlyInOrder, violationsOf } from '../../../scripts/harness/ledger.ts'
import { eventually } from '../../harness/waiting.ts'
import { createTopics, sendToFirst } from '../frame/cluster-requests.ts'

const PARTITIONS = [...Array(16).keys()]
const LIMIT_MS = 30_000
const TRANSACTIONAL_ID = 'ledger'
const TRANSACTION_COORDINATOR = 1
/** The batches of partition 0 bypass the journal. Outside of transactions, the others add up to a commit that a fast disk
 *  writes directly. */
function paddingOf(partition: number, isTransactional: boolean): Buffer {
  if (partition === 0) return Buffer.alloc(200_000)
  return Buffer.alloc(isTransactional ? 1500 : 30_000)
}

interface Producer {
  readonly transactionalId: string | null
  readonly producerId: number
  readonly producerEpoch: number
}

/** One record in each partition of a topic. */
interface Write {
  readonly key: string
  readonly topic: string
  readonly producer: Producer
  readonly baseSequence: number
  isAcknowledged: boolean
  /** 'unknown' while a commit has no response. */
  isVisible: boolean | 'unknown'
}

export class Writer {
  readonly #bootstrap: string
  readonly #topics: string[] = []
  readonly #writes: Write[] = []
  #topicCount = 0
  #idempotent!: Producer
  #transactional!: Producer

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap
  }

  async open(): Promise<void> {
    const request = { key: TRANSACTIONAL_ID, keyType: TRANSACTION_COORDINATOR }
    await untilAccepted(() => sendToFirst(this.#bootstrap, findCoordinator, 3, request))
    this.#idempotent = await this.#newProducer(null)
    this.#transactional = await this.#newProducer(TRANSACTIONAL_ID)
  }

  async addTopic(): Promise<string> {
    const topic = `topic-${this.#topicCount++}`
    await createTopics(this.#bootstrap, [topic], PARTITIONS.length)
    this.#topics.push(topic)
    return topic
  }

  async append(topic: string): Promise<void> {
    await this.#send(this.#newWrite(topic, this.#idempotent))
  }

  async transact(topic: string, ending: 'commit' | 'abort' | 'leave open'): Promise<void> {
    const producer = this.#transactional
    await untilAccepted(async () => {
      const response = await sendToFirst(this.#bootstrap, addPartitionsToTxn, 3, {
        v3AndBelowTransactionalId: TRANSACTIONAL_ID,
        v3AndBelowProducerId: producer.producerId,
        v3AndBelowProducerEpoch: producer.producerEpoch,
        v3AndBelowTopics: [{ name: topic, partitions: PARTITIONS }]
      })
      return { errorCode: response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode }
    })
    const write = this.#newWrite(topic, producer)
    await this.#send(write)
    if (ending === 'leave open') return
    const committed = ending === 'commit'
    if (committed) write.isVisible = 'unknown'
    const request = { ...producer, transactionalId: TRANSACTIONAL_ID, committed }
    await untilAccepted(() => sendToFirst(this.#bootstrap, endTxn, 3, request))
    write.isVisible = committed
  }

  /** Called after a restart. Ends the open transaction, and compares all partitions with the ledger. */
  async verify(): Promise<void> {
    const previous = this.#transactional
    this.#transactional = await this.#newProducer(TRANSACTIONAL_ID)
    assert.equal(this.#transactional.producerId, previous.producerId, 'the transactional id keeps its producer id')
    const idempotent = this.#writes.filter(each => each.producer === this.#idempotent)
    for (const write of idempotent) if (!write.isAcknowledged) await this.#send(write)
    await this.#compare()
    // Only after the comparison, because a repeated batch would replace a lost one.
    for (const last of new Map(idempotent.map(each => [each.topic, each])).values()) await this.#send(last)
    await this.#compare()
  }

  async #compare(): Promise<void> {
    const kafka = new Kafka({ brokers: [this.#bootstrap], logLevel: logLevel.NOTHING, connectionTimeout: LIMIT_MS })
    const found = new Map(this.#topics.map(topic => [topic, PARTITIONS.map((): string[] => [])]))
    for await (const { topic, partition, message } of kafka.replay({ topics: this.#topics })) {
      found.get(topic)![partition]!.push(String(message.key))
    }
    for (const [topic, partitions] of found) {
      const writes = this.#writes.filter(each => each.topic === topic)
      for (const each of writes) if (each.isVisible === 'unknown') each.isVisible = partitions[0]!.includes(each.key)
      const expected = writes.filter(each => each.isVisible).map(each => each.key)
      const acknowledged = expected.map(value => ({ value }))
      for (const [partition, keys] of partitions.entries()) {
        const violations = violationsOf({ log: keys.entries(), acknowledged, ...onlyInOrder(expected) })
        assert.deepEqual(violations, [], `${topic}-${partition} has [${keys}] instead of [${expected}]`)
      }
    }
  }

  async #newProducer(transactionalId: string | null): Promise<Producer> {
    const request = { transactionalId, transactionTimeoutMs: 10 * LIMIT_MS }
    const response = await untilAccepted(() => sendToFirst(this.#bootstrap, initProducerId, 2, request))
    return { transactionalId, producerId: response.producerId, producerEpoch: response.producerEpoch }
  }

  #newWrite(topic: string, producer: Producer): Write {
    const baseSequence = this.#writes.filter(each => each.topic === topic && each.producer === producer).length
    const isVisible = producer.transactionalId === null
    const write = { key: String(this.#writes.length), topic, producer, baseSequence, isAcknowledged: false, isVisible }
    this.#writes.push(write)
    return write
  }

  async #send(write: Write): Promise<void> {
    const { transactionalId, ...producer } = write.producer
    const header = { ...producer, baseSequence: write.baseSequence, transactional: transactionalId !== null }
    const partitionData = PARTITIONS.map(index => {
      const record = {
        timestamp: Date.now(),
        key: Buffer.from(write.key),
        value: paddingOf(index, header.transactional)
      }
      return { index, records: buildBatch({ ...header, records: [record] }) }
    })
    const topicData = [{ name: write.topic, partitionData }]
    const request = { transactionalId, acks: -1, timeoutMs: LIMIT_MS, topicData }
    const { responses } = await sendToFirst(this.#bootstrap, produce, 9, request)
    for (const { index, errorCode } of responses[0]!.partitionResponses) {
      assert.equal(errorCode, 0, `${write.topic}-${index}: error ${errorCode}`)
    }
    write.isAcknowledged = true
  }
}

/** A coordinator refuses requests while it loads, and while it ends the previous transaction. */
function untilAccepted<T extends { errorCode: number }>(send: () => Promise<T>): Promise<T> {
  return eventually(send, ({ errorCode }) => errorCode === 0, { what: 'the coordinator accepts', limitMs: LIMIT_MS })
}
