// Correct producers that use the API versions of kafkajs, as Sarama and kafka-python do.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { type Connection, connect } from '../../../../clients/connection.ts'
import { ErrorCode, isRetriable } from '../../../../protocol/errors.ts'
import { addPartitionsToTxn } from '../../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../../protocol/messages/init-producer-id.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { eventually, until } from '../../../harness/waiting.ts'
import { Brokers, SPREAD, write } from './fixture.ts'

const PARTITIONS = [0, 1, 2]
const BATCH_RECORDS = 2
const LED_BY_FIRST = PARTITIONS.map(() => [1, 2, 3])

interface Options {
  readonly isTransactional: boolean
  readonly compression: 'none' | 'gzip'
}

/** An idempotent producer with one request in flight. After a retriable error or a lost connection, it looks up the
 *  leader of that partition alone, and repeats the records with their sequence numbers and new timestamps. Its topic,
 *  client id and transactional id are `name`. */
class Producer {
  readonly name: string
  readonly acknowledged: string[] = []
  readonly #brokers: Brokers
  readonly #transactionalId: string | null
  readonly #compression: Options['compression']
  readonly #leaders = PARTITIONS.map(() => 1)
  readonly #sequences = PARTITIONS.map(() => 0)
  readonly #connections = new Map<number, Connection>()
  #identity = { producerId: -1, producerEpoch: -1 }
  #sends = 0

  constructor(brokers: Brokers, name: string, { isTransactional, compression }: Options) {
    this.#brokers = brokers
    this.name = name
    this.#transactionalId = isTransactional ? name : null
    this.#compression = compression
  }

  async begin(): Promise<void> {
    const { name } = this
    const transactionalId = this.#transactionalId
    await this.#brokers.create(name, LED_BY_FIRST)
    await this.#atCoordinator(async coordinator => {
      const response = await coordinator.send(initProducerId, 1, { transactionalId, transactionTimeoutMs: 600_000 })
      this.#identity = { producerId: response.producerId, producerEpoch: response.producerEpoch }
      return response.errorCode
    })
    if (transactionalId === null) return
    await this.#atCoordinator(async coordinator => {
      const response = await coordinator.send(addPartitionsToTxn, 1, {
        v3AndBelowTransactionalId: name,
        v3AndBelowProducerId: this.#identity.producerId,
        v3AndBelowProducerEpoch: this.#identity.producerEpoch,
        v3AndBelowTopics: [{ name, partitions: PARTITIONS }]
      })
      return response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode
    })
  }

  async send(): Promise<void> {
    const partition = this.#sends++ % PARTITIONS.length
    const values = Array.from({ length: BATCH_RECORDS }, (_, index) => `${this.#sends}-${index}`)
    await this.#retry(async () => {
      const errorCode = await this.#attempt(partition, values).catch(() => ErrorCode.NETWORK_EXCEPTION)
      if (errorCode !== ErrorCode.NONE) this.#leaders[partition] = this.#brokers.state(this.name, partition, 2)!.leader
      return errorCode
    })
    this.#sequences[partition]! += BATCH_RECORDS
    this.acknowledged.push(...values)
  }

  async end(): Promise<void> {
    for (const each of this.#connections.values()) each.destroy()
    if (this.#transactionalId === null) return
    const request = { transactionalId: this.name, ...this.#identity, committed: true }
    await this.#atCoordinator(async coordinator => (await coordinator.send(endTxn, 1, request)).errorCode)
  }

  async #attempt(index: number, values: readonly string[]): Promise<number> {
    const nodeId = this.#leaders[index]!
    let leader = this.#connections.get(nodeId)
    if (leader === undefined || leader.failure) {
      leader = await connect('127.0.0.1', this.#brokers.cluster.node(nodeId).port, { clientId: this.name })
      this.#connections.set(nodeId, leader)
    }
    const records = buildBatch({
      ...this.#identity,
      baseSequence: this.#sequences[index]!,
      transactional: this.#transactionalId !== null,
      compression: this.#compression,
      records: values.map((value, at) => ({ timestamp: Date.now() + at, key: null, value: Buffer.from(value) }))
    })
    const topicData = [{ name: this.name, partitionData: [{ index, records }] }]
    const request = { transactionalId: this.#transactionalId, acks: -1, timeoutMs: 30_000, topicData }
    const { responses } = await leader.send(produce, 7, request)
    return responses[0]!.partitionResponses[0]!.errorCode
  }

  #atCoordinator(ask: (coordinator: Connection) => Promise<number>): Promise<void> {
    return this.#retry(async () => {
      const found = await (await this.#brokers.open(2)).send(findCoordinator, 3, { key: this.name, keyType: 1 })
      return found.errorCode === ErrorCode.NONE ? await ask(await this.#brokers.open(found.nodeId)) : found.errorCode
    })
  }

  async #retry(attempt: () => Promise<number>): Promise<void> {
    const errorCode = await eventually(attempt, code => code === ErrorCode.NONE || !isRetriable(code))
    assert.equal(errorCode, ErrorCode.NONE, `${this.name} has got the error ${errorCode}`)
  }
}

/** Makes a send at the moment at which broker 1 closes its side of the producer's connection. */
function sendAcrossEnd(brokers: Brokers, producer: Producer): Promise<void> {
  const accepted = brokers.accepted(1).find(each => each.clientId === producer.name)!
  const drain = accepted.drain.bind(accepted)
  const { promise, resolve } = Promise.withResolvers<void>()
  accepted.drain = () => {
    resolve(producer.send())
    return drain()
  }
  return promise
}

async function sendDuring(work: Promise<unknown>, producer: Producer): Promise<void> {
  let isOver = false
  void work.finally(() => {
    isOver = true
  })
  while (!isOver) await producer.send()
}

for (const habit of ['never pauses', 'writes as its connection ends']) {
  test(`a graceful shutdown neither duplicates the records of a producer that ${habit}, nor fails it`, async t => {
    const brokers = await Brokers.start(t)
    const producers = [
      new Producer(brokers, 'idempotent', { isTransactional: false, compression: 'none' }),
      new Producer(brokers, 'compressing', { isTransactional: false, compression: 'gzip' }),
      new Producer(brokers, 'transactional', { isTransactional: true, compression: 'none' })
    ]
    for (const each of producers) await each.begin()
    for (const each of producers) await each.send()
    const stop = brokers.cluster.node(1).stop()
    const sends = producers.map(each =>
      habit === 'never pauses' ? sendDuring(stop, each) : sendAcrossEnd(brokers, each)
    )
    await Promise.all([stop, ...sends])
    for (const each of producers) await each.end()
    const replicas = [2, 3].flatMap(nodeId => [...brokers.services(nodeId).partitions.all()])
    await until(
      () => replicas.every(each => !each.isLeader || each.lastStableOffset === each.logEndOffset),
      'the markers'
    )
    for (const { name, acknowledged } of producers)
      t.strictSame((await brokers.values(name)).sort(), acknowledged.sort(), name)
  })
}

test('a producer without an id gets the workarounds only if it writes the epoch of kafkajs', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', [[2, 3, 1]])
  const refused = await write(await brokers.open(1), 'orders', 'other', { producerEpoch: -1 })
  t.strictSame(refused, [ErrorCode.NOT_LEADER_OR_FOLLOWER, -1])
  t.strictSame(await write(await brokers.open(1), 'orders', 'kafkajs', { producerEpoch: 0 }), [ErrorCode.NONE, 0])
})

test('a library that shares only the version of Metadata with kafkajs gets the true leaders at its retry', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  const seeds = await Promise.all([1, 2, 3].map(nodeId => brokers.open(nodeId)))
  const leadersAt = async (seed: Connection) => {
    const { topics } = await seed.send(metadata, 6, { topics: [{ name: 'orders' }] })
    return topics[0]!.partitions.map(each => each.leaderId)
  }
  const [gateway] = await leadersAt(seeds[0]!)
  for (const seed of seeds) t.strictSame(await leadersAt(seed), [gateway, gateway, gateway])
  await write(await brokers.open(gateway!), 'orders', 'a', { version: 6 })
  for (const seed of seeds) t.strictSame(await leadersAt(seed), [1, 2, 3])

  await t.test('and a producer of kafkajs that replaces it keeps its gateway', async t => {
    await write(await brokers.open(gateway!), 'orders', 'b', { producerEpoch: 0 })
    const seed = await brokers.open(1)
    for (let refresh = 0; refresh < 2; refresh++) t.equal(new Set(await leadersAt(seed)).size, 1)
  })
})
