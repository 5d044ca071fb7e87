// A transactional producer that sends single requests to one broker. Unlike a real client, it can use any version, id
// and epoch, and it can continue a transaction on another broker program.
import assert from 'node:assert/strict'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import { until } from '../frame/suite.ts'
import type { Stage } from './stage.ts'

export interface Identity {
  transactionalId: string
  producerId: number
  producerEpoch: number
}

/** With protocol 2, brokers add the partitions, and each transaction has its own epoch (KIP-890). */
export type Protocol = 1 | 2

export const TIMEOUT_MS = 900_000
export const RECORD_TIME = 1_700_000_000_000
const LIMIT_MS = 60_000
/** The errors that every client retries. */
const RETRIABLE: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.CONCURRENT_TRANSACTIONS
]

/** Retries the request while it gets a retriable error, and returns the first other response. */
export function finalResponse<T extends { errorCode: number }>(send: () => Promise<T>): Promise<T> {
  return until('a final response', LIMIT_MS, async () => {
    const response = await send()
    return RETRIABLE.includes(response.errorCode) ? undefined : response
  })
}

export class WireProducer {
  stage: Stage
  identity: Identity
  readonly #protocol: Protocol
  /** The next sequence in partition 0 of each topic. */
  readonly #sequences = new Map<string, number>()

  constructor(stage: Stage, name: string, protocol: Protocol = 1) {
    this.stage = stage
    this.identity = { transactionalId: `${stage.tag}-${name}`, producerId: -1, producerEpoch: -1 }
    this.#protocol = protocol
  }

  async init(): Promise<this> {
    const { transactionalId } = this.identity
    await finalResponse(() => this.stage.send(findCoordinator, 3, { keyType: 1, key: transactionalId }))
    const request = { transactionalId, transactionTimeoutMs: TIMEOUT_MS }
    const response = await finalResponse(() => this.stage.send(initProducerId, 5, request))
    assert.equal(response.errorCode, ErrorCode.NONE)
    this.continueAs(response)
    return this
  }

  /** Takes the id and the epoch from a response, if the response contains them. */
  continueAs({ producerId, producerEpoch }: Omit<Identity, 'transactionalId'>): void {
    if (producerId < 0) return
    this.identity = { ...this.identity, producerId, producerEpoch }
    this.#sequences.clear()
  }

  /** Identities that differ from this producer's in one part. */
  wrongIdentities(): [what: string, identity: Identity][] {
    const { identity } = this
    return [
      ['empty id', { ...identity, transactionalId: '' }],
      ['unknown id', { ...identity, transactionalId: `${identity.transactionalId}-unknown` }],
      ['other producer id', { ...identity, producerId: identity.producerId + 1_000_000 }],
      ['older epoch', { ...identity, producerEpoch: identity.producerEpoch - 2 }],
      ['newer epoch', { ...identity, producerEpoch: identity.producerEpoch + 5 }]
    ]
  }

  async add(topic: string): Promise<void> {
    const { resultsByTopicV3AndBelow } = await this.stage.send(addPartitionsToTxn, 3, {
      v3AndBelowTransactionalId: this.identity.transactionalId,
      v3AndBelowProducerId: this.identity.producerId,
      v3AndBelowProducerEpoch: this.identity.producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [0] }]
    })
    assert.equal(resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode, ErrorCode.NONE)
  }

  batch(value: string, more: Partial<BatchDraft>): Buffer {
    const records = [{ timestamp: RECORD_TIME, key: Buffer.from(value), value: Buffer.from(value) }]
    return buildBatch({ ...this.identity, transactional: true, records, ...more })
  }

  async write(topic: string, value: string): Promise<void> {
    if (this.#protocol === 1) await this.add(topic)
    await this.writeWithoutAdding(topic, value)
  }

  async writeWithoutAdding(topic: string, value: string): Promise<void> {
    const baseSequence = this.#sequences.get(topic) ?? 0
    const { responses } = await this.stage.send(produce, this.#protocol === 1 ? 11 : 12, {
      transactionalId: this.identity.transactionalId,
      acks: -1,
      timeoutMs: LIMIT_MS,
      topicData: [{ name: topic, partitionData: [{ index: 0, records: this.batch(value, { baseSequence }) }] }]
    })
    assert.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
    this.#sequences.set(topic, baseSequence + 1)
  }

  async commitOffset(groupId: string, topic: string, committedOffset: number): Promise<void> {
    if (this.#protocol === 1) await this.stage.send(addOffsetsToTxn, 4, { ...this.identity, groupId })
    const { topics } = await this.stage.send(txnOffsetCommit, this.#protocol === 1 ? 4 : 5, {
      ...this.identity,
      groupId,
      topics: [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset }] }]
    })
    assert.equal(topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  }

  /** Resolves when all markers are written. */
  async end(how: 'commit' | 'abort'): Promise<void> {
    const request = { ...this.identity, committed: how === 'commit' }
    const response = await this.stage.send(endTxn, this.#protocol === 1 ? 4 : 5, request)
    assert.equal(response.errorCode, ErrorCode.NONE)
    this.continueAs(response)
    await this.settledState()
  }

  /** Waits until the coordinator is loaded and has no markers to write for this id. */
  settledState(): Promise<string> {
    const transactionalIds = [this.identity.transactionalId]
    return until(`a settled state of ${transactionalIds}`, LIMIT_MS, async () => {
      const [found] = (await this.stage.send(describeTransactions, 0, { transactionalIds })).transactionStates
      if (found === undefined || RETRIABLE.includes(found.errorCode)) return undefined
      return found.transactionState.startsWith('Prepare') ? undefined : found.transactionState
    })
  }

  /** Records the coordinator's description of this transactional id for the comparison. */
  async compareState(what: string): Promise<void> {
    await this.settledState()
    await this.stage.call(what, describeTransactions, 0, { transactionalIds: [this.identity.transactionalId] })
  }
}

/** Starts a producer at epoch 2, so that older epochs exist. */
export async function startedProducer(stage: Stage, name: string, protocol: Protocol = 1): Promise<WireProducer> {
  const producer = new WireProducer(stage, name, protocol)
  for (let epoch = 0; epoch <= 2; epoch++) await producer.init()
  return producer
}
