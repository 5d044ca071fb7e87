// A transactional producer for the benchmark, on one broker. It sends the requests of the Java client with transaction
// version 2, one at a time.

import { type Call, firstError, RawProducer } from '../../../clients/simulate/raw-producer.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { type BatchFrame, RecordsWriter, sealBatch } from '../../../protocol/records/builder.ts'
import type { Api } from '../../../protocol/schema.ts'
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

export class TransactionalProducer extends RawProducer<true> {
  readonly pipe: Pipe
  readonly #records: Buffer
  readonly #frame: BatchFrame

  private constructor(pipe: Pipe, id: string, recordCount: number) {
    super(id, 2)
    this.pipe = pipe
    const timestamp = Date.now()
    const writer = new RecordsWriter()
    for (let i = 0; i < recordCount; i++) writer.record(0, i, { key: null, value: Buffer.alloc(RECORD_BYTES) })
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
    await producer.initProducerId(TIMEOUT_MS, 'successor')
    return producer
  }

  /** Writes one batch to each partition from 0 to `partitions` - 1. The batch has sequence 0, so it must be the only
   *  write to these partitions in this transaction. */
  write(name: string, partitions: number): Promise<true> {
    const records = sealBatch({ ...this.identity, baseSequence: 0, transactional: true }, this.#frame, this.#records)
    return this.produceBatch(name, records, { timeoutMs: TIMEOUT_MS, partitions })
  }

  commitOffset(groupId: string, name: string, committedOffset: Offset): Promise<true> {
    return this.txnOffsetCommit(groupId, name, { partitionIndex: 0, committedOffset })
  }

  commit(): Promise<true> {
    return this.endTxn(true)
  }

  protected perform<A extends Api>({ api, version, request, read }: Call<A>): Promise<true> {
    return untilDone(api.name, async () => succeeded(firstError(read(await ask(this.pipe, api, version, request)))))
  }
}

/** Returns null if the request has to be repeated, and throws if it has failed. */
export function succeeded(errorCode: number = ErrorCode.UNKNOWN_SERVER_ERROR): true | null {
  if (errorCode === ErrorCode.NONE) return true
  if (TEMPORARY.has(errorCode)) return null
  throw new Error(`the broker has responded with ${errorName(errorCode)}`)
}
