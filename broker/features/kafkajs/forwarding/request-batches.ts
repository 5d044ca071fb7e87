// Holds the batches of one Produce request of kafkajs, and passes those that fail because a leader moves to writes.ts.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { type AppendValid, appendNow } from '../../../partitions/client-appends.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type {
  Forwarding,
  PartitionRequest,
  PartitionResponse,
  ProduceRequest,
  WriteResult
} from '../../../partitions/produce-checks.ts'
import type { Client, KafkajsContext } from '../clients/client.ts'
import { isInCluster } from '../clients/surroundings.ts'
import { appendIdempotent } from '../failover/reused-sequences.ts'
import { appendUnlessCopied } from './copies.ts'
import { type ForwardedWrites, isPlain, type Write } from './writes.ts'

export class RequestBatches implements Forwarding {
  readonly #writes: ForwardedWrites
  readonly #request: ProduceRequest
  readonly #context: KafkajsContext
  readonly #client: Client
  readonly #timeoutMs: number
  /** Copies of the batches that can still be forwarded. */
  #kept: Map<PartitionResponse, Write> | null = null

  /** Null unless kafkajs has sent the request. */
  static of(
    writes: ForwardedWrites,
    request: ProduceRequest,
    context: KafkajsContext,
    timeoutMs: number
  ): RequestBatches | null {
    return context.kafkajs === undefined ? null : new RequestBatches(writes, request, context, timeoutMs)
  }

  private constructor(writes: ForwardedWrites, request: ProduceRequest, context: KafkajsContext, timeoutMs: number) {
    this.#writes = writes
    this.#request = request
    this.#context = context
    this.#client = context.kafkajs!
    this.#timeoutMs = timeoutMs
  }

  get holdsBatches(): boolean {
    return this.#kept !== null && this.#kept.size > 0
  }

  /** The forwarder has received the batch with acks=0, or has acknowledged it. Or a stopping broker has ended the
   *  connection, and still stores its batches. */
  get isLastAttempt(): boolean {
    const { stamp } = this.#context
    return stamp?.patienceMs === 0 || stamp?.isAcknowledged === true || this.#client.isEndedByStop
  }

  keep(response: PartitionResponse, topic: string, { records, copies }: PartitionRequest): boolean {
    const client = this.#client
    if (records === null || !isInCluster(client.broker)) return false
    const write = {
      topic,
      partition: response.index,
      request: this.#request,
      records: Buffer.from(records),
      copies,
      sentMs: client.stamps.sentMs(this.#context.arrivedMs),
      deadlineMs: client.broker.clock.monotonicMs() + this.#timeoutMs
    }
    this.#kept ??= new Map()
    this.#kept.set(response, write)
    return !client.isForwarded && this.#writes.hasEarlier(client, write)
  }

  appendOf({ copies, records }: PartitionRequest): AppendValid {
    if (records !== null && !isPlain(records))
      return (partition, batch) => appendIdempotent(this.#client, partition, batch)
    return copies.length > 0 ? appendUnlessCopied(copies) : appendNow
  }

  noteUncommitted(response: PartitionResponse, leaderEpoch: LeaderEpoch, endOffset: Offset): void {
    const write = this.#kept?.get(response)
    if (write === undefined || !isPlain(write.records)) return
    const { baseOffset, logAppendTimeMs, logStartOffset } = response
    write.copies = [...write.copies, { leaderEpoch, baseOffset, endOffset, logAppendTimeMs, logStartOffset }]
  }

  watch(response: PartitionResponse, partition: Partition, leaderEpoch: LeaderEpoch, endOffset: Offset): void {
    const write = this.#kept?.get(response)
    if (write === undefined || !partition.hasFollowers) return
    this.noteUncommitted(response, leaderEpoch, endOffset)
    this.#writes.watch(this.#client, write, partition, endOffset)
  }

  forward(response: PartitionResponse): Promise<WriteResult> | null {
    const write = response.errorCode === ErrorCode.NONE ? undefined : this.#kept?.get(response)
    if (write === undefined) return null
    this.#kept?.delete(response)
    if (this.#client.isForwarded) response.copies = [...write.copies]
    return this.#writes.retry(this.#client, write, response.errorCode)
  }
}
