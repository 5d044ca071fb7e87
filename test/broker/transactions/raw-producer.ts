// A transactional producer for tests. It sends single requests and returns the names of their error codes.
import type { Connection } from '../../../clients/connection.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { NO_TIMESTAMP } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'

const WAIT_MS = 60_000

/** Repeats a request until `holds` accepts its result. */
export async function eventually<T>(ask: () => Promise<T>, holds: (result: T) => boolean): Promise<T> {
  const endMs = performance.now() + WAIT_MS
  for (;;) {
    const result = await ask()
    if (holds(result)) return result
    if (performance.now() > endMs) throw new Error(`the result is still ${JSON.stringify(result)}`)
  }
}

export class RawProducer {
  client: Connection
  readonly transactionalId: string
  /** The transaction version. */
  readonly version: 0 | 2
  producerId = -1
  producerEpoch = -1
  readonly #sequences = new Map<string, number>()

  constructor(client: Connection, transactionalId: string, version: 0 | 2) {
    this.client = client
    this.transactionalId = transactionalId
    this.version = version
  }

  get identity(): { transactionalId: string; producerId: number; producerEpoch: number } {
    const { transactionalId, producerId, producerEpoch } = this
    return { transactionalId, producerId, producerEpoch }
  }

  async init(transactionTimeoutMs = 60_000): Promise<string> {
    const { client, transactionalId } = this
    await client.send(findCoordinator, 3, { key: transactionalId, keyType: 1 })
    const ask = () => client.send(initProducerId, 5, { transactionalId, transactionTimeoutMs })
    return this.#take(await eventually(ask, ({ errorCode }) => errorCode !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
  }

  async add(name: string, partitions: number[] = [0], version = 3): Promise<string> {
    const { resultsByTopicV3AndBelow: results } = await this.client.send(addPartitionsToTxn, version, {
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.producerId,
      v3AndBelowProducerEpoch: this.producerEpoch,
      v3AndBelowTopics: [{ name, partitions }]
    })
    return [...new Set(results[0]!.resultsByPartition.map(each => errorName(each.partitionErrorCode)))].join()
  }

  /** Sends one record to partition 0, without adding the partition to the transaction. */
  async produce(name: string, value: string, o: { version?: number; sequence?: number } = {}): Promise<string> {
    const baseSequence = o.sequence ?? this.#sequences.get(name) ?? 0
    this.#sequences.set(name, baseSequence + 1)
    const record = { timestamp: NO_TIMESTAMP, key: null, value: Buffer.from(value) }
    const records = buildBatch({ ...this.identity, transactional: true, baseSequence, records: [record] })
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    const request = { transactionalId: this.transactionalId, acks: -1, timeoutMs: 30_000, topicData }
    const { responses } = await this.client.send(produce, o.version ?? (this.version === 2 ? 12 : 7), request)
    return errorName(responses[0]!.partitionResponses[0]!.errorCode)
  }

  /** Writes one record as a client of this transaction version does. */
  async write(name: string, value: string): Promise<string> {
    const added = this.version === 2 ? 'NONE' : await this.add(name)
    return added === 'NONE' ? await this.produce(name, value) : added
  }

  async commitOffset(groupId: string, name: string, committedOffset: number, member: object = {}): Promise<string> {
    const { client } = this
    if (this.version === 0) await client.send(addOffsetsToTxn, 3, { ...this.identity, groupId })
    await this.offsetOf(groupId, name, false)
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset }] }]
    const response = await client.send(txnOffsetCommit, this.version === 2 ? 5 : 3, {
      ...this.identity,
      groupId,
      topics,
      ...member
    })
    return errorName(response.topics[0]!.partitions[0]!.errorCode)
  }

  /** The group's offset in partition 0, or the name of an error. */
  async offsetOf(groupId: string, name: string, requireStable: boolean): Promise<number | string> {
    await this.client.send(findCoordinator, 3, { key: groupId })
    const request = { groupId, topics: [{ name, partitionIndexes: [0] }], requireStable }
    const { topics } = await eventually(
      () => this.client.send(offsetFetch, 7, request),
      each => each.errorCode === 0
    )
    const { errorCode, committedOffset } = topics[0]!.partitions[0]!
    return errorCode === ErrorCode.NONE ? committedOffset : errorName(errorCode)
  }

  async end(committed: boolean, version = this.version === 2 ? 5 : 3): Promise<string> {
    return this.#take(await this.client.send(endTxn, version, { ...this.identity, committed }))
  }

  /** The state at the coordinator, or the name of an error. */
  async state(): Promise<string> {
    const response = await this.client.send(describeTransactions, 0, { transactionalIds: [this.transactionalId] })
    const { errorCode, transactionState } = response.transactionStates[0]!
    return errorCode === ErrorCode.NONE ? transactionState : errorName(errorCode)
  }

  async reach(state: string): Promise<void> {
    await eventually(
      () => this.state(),
      found => found === state
    )
  }

  /** Ends the transaction and waits until its markers are written. */
  async finish(committed: boolean): Promise<void> {
    const code = await this.end(committed)
    if (code !== 'NONE') throw new Error(`EndTxn: ${code}`)
    await this.reach(committed ? 'CompleteCommit' : 'CompleteAbort')
  }

  #take({
    errorCode,
    producerId,
    producerEpoch
  }: {
    errorCode: number
    producerId: number
    producerEpoch: number
  }): string {
    if (producerId >= 0) {
      this.producerId = producerId
      this.producerEpoch = producerEpoch
      this.#sequences.clear()
    }
    return errorName(errorCode)
  }
}
