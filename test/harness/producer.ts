// A transactional producer for tests. It sends single requests and returns the names of their error codes.

import type { Connection } from '../../clients/connection.ts'
import { type Call, type Protocol, RawProducer } from '../../clients/simulate/raw-producer.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { describeTransactions } from '../../protocol/messages/describe-transactions.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { NO_TIMESTAMP } from '../../protocol/records/batch.ts'
import type { Api } from '../../protocol/schema.ts'
import { eventually } from './waiting.ts'

export class TestProducer extends RawProducer<string> {
  client: Connection

  constructor(client: Connection, transactionalId: string, protocol: Protocol) {
    super(transactionalId, protocol)
    this.client = client
  }

  protected async perform<A extends Api>({ api, version, request, read }: Call<A>): Promise<string> {
    const codes = read(await this.client.send(api, version, request))
    return [...new Set(codes.map(code => errorName(code)))].join()
  }

  async init(transactionTimeoutMs = 60_000): Promise<string> {
    await this.client.send(findCoordinator, 3, { key: this.identity.transactionalId, keyType: 1 })
    const ask = () => this.initProducerId(transactionTimeoutMs, 'successor')
    return await eventually(ask, error => error !== 'COORDINATOR_LOAD_IN_PROGRESS')
  }

  /** Sends one record to partition 0, without adding the partition to the transaction. */
  produce(name: string, value: string, o: { version?: number; sequence?: number } = {}): Promise<string> {
    const batch = this.batchOf(name, [{ timestamp: NO_TIMESTAMP, key: null, value: Buffer.from(value) }], o.sequence)
    return this.produceBatch(name, batch, { timeoutMs: 30_000, version: o.version })
  }

  /** Writes one record as a client of this protocol does. */
  async write(name: string, value: string): Promise<string> {
    const added = this.protocol === 2 ? 'NONE' : await this.addPartitionsToTxn(name)
    return added === 'NONE' ? await this.produce(name, value) : added
  }

  async commitOffset(groupId: string, name: string, committedOffset: number, member: object = {}): Promise<string> {
    if (this.protocol !== 2) await this.addOffsetsToTxn(groupId)
    await this.offsetOf(groupId, name, false)
    return await this.txnOffsetCommit(groupId, name, { partitionIndex: 0, committedOffset }, member)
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

  /** The state at the coordinator, or the name of an error. */
  async state(): Promise<string> {
    const response = await this.client.send(describeTransactions, 0, {
      transactionalIds: [this.identity.transactionalId]
    })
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
    const code = await this.endTxn(committed)
    if (code !== 'NONE') throw new Error(`EndTxn: ${code}`)
    await this.reach(committed ? 'CompleteCommit' : 'CompleteAbort')
  }
}
