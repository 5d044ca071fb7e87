// Holds the batches of one Produce request of kafkajs, and passes those that another broker has to append to writes.ts.
import { ACKS_ALL } from '../../../../protocol/constants.ts'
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
import { isPlain, type Write } from './write-attempts.ts'
import type { ForwardedWrites } from './writes.ts'

export class RequestBatches implements Forwarding {
  readonly #writes: ForwardedWrites
  readonly #request: ProduceRequest
  readonly #context: KafkajsContext
  readonly #client: Client
  readonly #timeoutMs: number
  #times: Pick<Write, 'sentMs' | 'deadlineMs'> | null = null
  /** The batches that can still be forwarded. */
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

  /** A former leader has answered the batch, and passes it on. */
  get isLastAttempt(): boolean {
    const { stamp } = this.#context
    return stamp?.patienceMs === 0 || stamp?.isAcknowledged === true
  }

  keep(response: PartitionResponse, topic: string, { records, copies }: PartitionRequest, isLeader: boolean): boolean {
    const client = this.#client
    if (records === null || !isInCluster(client.broker)) return false
    const partition = response.index
    const mustFollow = !client.isForwarded && this.#writes.hasEarlier(client, { topic, partition })
    // The log changes the batch that it appends. With acks=all, a forwarder has the original, and gets every failure.
    const needsCopy = isLeader && !mustFollow && !(client.isForwarded && this.#request.acks === ACKS_ALL)
    this.#times ??= {
      sentMs: client.stamps.sentMs(client.connection, this.#context.arrivedMs),
      deadlineMs: client.broker.clock.monotonicMs() + this.#timeoutMs
    }
    this.#kept ??= new Map()
    this.#kept.set(response, {
      topic,
      partition,
      request: this.#request,
      records: needsCopy ? Buffer.from(records) : records,
      sentMs: this.#times.sentMs,
      deadlineMs: this.#times.deadlineMs,
      isAnswered: false,
      isPlain: isPlain(records),
      copies
    })
    return mustFollow
  }

  appendOf({ copies, records }: PartitionRequest): AppendValid {
    if (records !== null && !isPlain(records))
      return (partition, batch) => appendIdempotent(this.#client, partition, batch)
    return copies.length > 0 ? appendUnlessCopied(copies) : appendNow
  }

  noteUncommitted(response: PartitionResponse, leaderEpoch: LeaderEpoch, endOffset: Offset): void {
    const write = this.#kept?.get(response)
    if (write === undefined || !write.isPlain) return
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
    if (!this.#client.isForwarded) return this.#writes.forward(this.#client, write, response.errorCode)
    // The broker that has sent the batch gets the refusal with the copies, and goes on with them.
    response.copies = [...write.copies]
    return null
  }
}
