// A transactional producer that sends single requests to one broker. Unlike a real client, it can use any version, id
// and epoch, and it can continue a transaction on another broker program.

import assert from 'node:assert/strict'
import {
  type Call,
  firstError,
  type ProducerIdentity,
  type Protocol,
  RawProducer
} from '../../../clients/simulate/raw-producer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import type { Api } from '../../../protocol/schema.ts'
import { until } from '../frame/suite.ts'
import type { Stage } from './stage.ts'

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

const recordsOf = (value: string) => [{ timestamp: RECORD_TIME, key: Buffer.from(value), value: Buffer.from(value) }]

export class WireProducer extends RawProducer<void> {
  stage: Stage

  constructor(stage: Stage, name: string, protocol: Protocol = 1) {
    super(`${stage.tag}-${name}`, protocol)
    this.stage = stage
  }

  /** Every request must succeed. Only InitProducerId is repeated, because it may find the coordinator loading. */
  protected async perform<A extends Api>({ api, version, request, read }: Call<A>): Promise<void> {
    const send = async () => ({ errorCode: firstError(read(await this.stage.send(api, version, request))) })
    const { errorCode } = await (api.name === 'InitProducerId' ? finalResponse(send) : send())
    assert.equal(errorCode, ErrorCode.NONE, `${api.name} has failed with error ${errorCode}`)
  }

  async init(): Promise<this> {
    await finalResponse(() => this.stage.send(findCoordinator, 3, { keyType: 1, key: this.identity.transactionalId }))
    await this.initProducerId(TIMEOUT_MS, 'successor')
    return this
  }

  /** Identities that differ from this producer's in one part. */
  wrongIdentities(): [what: string, identity: ProducerIdentity][] {
    const { identity } = this
    return [
      ['empty id', { ...identity, transactionalId: '' }],
      ['unknown id', { ...identity, transactionalId: `${identity.transactionalId}-unknown` }],
      ['other producer id', { ...identity, producerId: identity.producerId + 1_000_000 }],
      ['older epoch', { ...identity, producerEpoch: identity.producerEpoch - 2 }],
      ['newer epoch', { ...identity, producerEpoch: identity.producerEpoch + 5 }]
    ]
  }

  batch(value: string, more: Partial<BatchDraft>): Buffer {
    return buildBatch({ ...this.identity, transactional: true, records: recordsOf(value), ...more })
  }

  async write(topic: string, value: string): Promise<void> {
    if (this.protocol !== 2) await this.addPartitionsToTxn(topic)
    await this.writeWithoutAdding(topic, value)
  }

  writeWithoutAdding(topic: string, value: string): Promise<void> {
    return this.produceBatch(topic, this.batchOf(topic, recordsOf(value)), { timeoutMs: LIMIT_MS })
  }

  async commitOffset(groupId: string, topic: string, committedOffset: number): Promise<void> {
    if (this.protocol !== 2) await this.addOffsetsToTxn(groupId)
    await this.txnOffsetCommit(groupId, topic, { partitionIndex: 0, committedOffset })
  }

  /** Resolves when all markers are written. */
  async end(how: 'commit' | 'abort'): Promise<void> {
    await this.endTxn(how === 'commit')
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
