// A transactional producer for the benchmark, on one broker. It sends the requests of the Java client with transaction
// version 2, one at a time.
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { type BatchFrame, RecordsWriter, sealBatch } from '../../../protocol/records/builder.ts'
import type { Offset } from '../../../protocol/types.ts'
import { CannotRun } from '../workload.ts'
import { Pipe } from './pipe.ts'
import { ask, type ClusterAdmin, untilDone } from './preparation.ts'

export const RECORD_BYTES = 100
const TRANSACTION_KEY = 1
const TIMEOUT_MS = 60_000
const TEMPORARY: ReadonlySet<number> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER
])

export class TransactionalProducer {
  readonly pipe: Pipe
  readonly #id: string
  readonly #records: Buffer
  readonly #frame: BatchFrame
  #producerId = -1
  #producerEpoch = -1

  private constructor(pipe: Pipe, id: string, recordCount: number) {
    this.pipe = pipe
    this.#id = id
    const timestamp = Date.now()
    const writer = new RecordsWriter()
    for (let i = 0; i < recordCount; i++)
      writer.record(0, i, { timestamp, key: null, value: Buffer.alloc(RECORD_BYTES) })
    this.#records = writer.written
    this.#frame = { lastOffsetDelta: recordCount - 1, baseTimestamp: timestamp, maxTimestamp: timestamp, recordCount }
  }

  static async open(cluster: ClusterAdmin, id: string, recordsPerBatch: number): Promise<TransactionalProducer> {
    const software = { clientSoftwareName: 'bench', clientSoftwareVersion: '1' }
    const { finalizedFeatures } = await ask(cluster.pipe, apiVersions, 3, software)
    if (!finalizedFeatures.some(each => each.name === 'transaction.version' && each.maxVersionLevel >= 2)) {
      throw new CannotRun('the cluster does not have transaction.version 2')
    }
    const pipe = await Pipe.open(await cluster.coordinator(id, TRANSACTION_KEY))
    const producer = new TransactionalProducer(pipe, id, recordsPerBatch)
    const request = { transactionalId: id, transactionTimeoutMs: TIMEOUT_MS }
    await untilDone('InitProducerId', async () => producer.#take(await ask(pipe, initProducerId, 5, request)))
    return producer
  }

  /** Writes one batch to each partition from 0 to `partitions` - 1. The batch has sequence 0, so it must be the only
   *  write to these partitions in this transaction. */
  write(name: string, partitions: number): Promise<true> {
    const draft = {
      producerId: this.#producerId,
      producerEpoch: this.#producerEpoch,
      baseSequence: 0,
      transactional: true
    }
    const records = sealBatch(draft, this.#frame, this.#records)
    const partitionData = Array.from({ length: partitions }, (_, index) => ({ index, records }))
    const request = { transactionalId: this.#id, acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name, partitionData }] }
    return untilDone('Produce', async () => {
      const results = (await ask(this.pipe, produce, 12, request)).responses[0]?.partitionResponses ?? []
      return succeeded((results.find(each => each.errorCode !== ErrorCode.NONE) ?? results[partitions - 1])?.errorCode)
    })
  }

  commitOffset(groupId: string, name: string, committedOffset: Offset): Promise<true> {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset }] }]
    const request = {
      transactionalId: this.#id,
      producerId: this.#producerId,
      producerEpoch: this.#producerEpoch,
      groupId,
      topics
    }
    return untilDone('TxnOffsetCommit', async () =>
      succeeded((await ask(this.pipe, txnOffsetCommit, 5, request)).topics[0]?.partitions[0]?.errorCode)
    )
  }

  commit(): Promise<true> {
    const request = {
      transactionalId: this.#id,
      producerId: this.#producerId,
      producerEpoch: this.#producerEpoch,
      committed: true
    }
    return untilDone('EndTxn', async () => this.#take(await ask(this.pipe, endTxn, 5, request)))
  }

  #take(response: { errorCode: number; producerId: number; producerEpoch: number }): true | null {
    this.#producerId = response.producerId
    this.#producerEpoch = response.producerEpoch
    return succeeded(response.errorCode)
  }
}

/** Returns null if the request has to be repeated, and throws if it has failed. */
export function succeeded(errorCode: number = ErrorCode.UNKNOWN_SERVER_ERROR): true | null {
  if (errorCode === ErrorCode.NONE) return true
  if (TEMPORARY.has(errorCode)) return null
  throw new Error(`the broker has responded with ${errorName(errorCode)}`)
}
