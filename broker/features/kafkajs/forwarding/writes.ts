// Passes batches of kafkajs on to the leader of their partition. The client gets the leader's response, so an
// acknowledgement means what it always does. The batches of one connection for one partition keep their order. Their
// requests count against the memory of the connection until they are answered. clients/order-rules.ts keeps a batch from being
// appended behind what its application has written since.

import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Offset, TopicPartition } from '../../../../protocol/types.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { WriteResult } from '../../../partitions/produce-checks.ts'
import type { Client } from '../clients/client.ts'
import { keyOf } from '../clients/surroundings.ts'
import { isAwaited, type Write } from './write-attempts.ts'
import { WriteForwarder } from './write-forwarder.ts'

/** The limit on copies of batches whose requests are answered. Each also has about 1 KiB of objects. */
const WATCHED_BYTES_MAX = 16 * 1024 * 1024
const WATCH_BYTES = 1024

export class ForwardedWrites {
  readonly #forwarders = new WeakMap<Client, WriteForwarder>()
  /** The batches in progress for which no client waits. Their connections may have ended. */
  readonly #unawaited = new Map<Write, Client>()
  /** For each partition, the last answered batch in any queue. */
  readonly #lastAnswered = new Map<string, { readonly client: Client; readonly ended: Promise<unknown> }>()
  #watchedBytes = 0

  get hasUnawaited(): boolean {
    return this.#unawaited.size > 0
  }

  get unawaitingClients(): Iterable<Client> {
    return this.#unawaited.values()
  }

  /** Whether a batch would overtake earlier ones if this broker appended it. */
  hasEarlier(client: Client, partition: TopicPartition): boolean {
    if (this.#lastAnswered.size > 0 && this.#lastAnswered.has(keyOf(partition))) return true
    return this.#forwarders.get(client)?.has(partition) ?? false
  }

  /** Takes over a batch that this broker has refused. Returns null if the client has to get that error. */
  forward(client: Client, write: Write, errorCode: number): Promise<WriteResult> | null {
    const forwarder = this.#forwarders.getOrInsertComputed(client, newForwarder)
    const last = this.#lastAnswered.size > 0 ? this.#lastAnswered.get(keyOf(write)) : undefined
    const result = forwarder.add(write, errorCode, last?.client === client ? undefined : last?.ended)
    if (result !== null && !isAwaited(write)) this.#noteUnawaited(client, write, result)
    return result
  }

  #noteUnawaited(client: Client, write: Write, result: Promise<WriteResult>): void {
    const forget = (): void => {
      this.#unawaited.delete(write)
      if (this.#lastAnswered.get(keyOf(write))?.ended === ended) this.#lastAnswered.delete(keyOf(write))
    }
    const ended: Promise<void> = result.then(forget, forget)
    this.#unawaited.set(write, client)
    if (write.isAnswered) this.#lastAnswered.set(keyOf(write), { client, ended })
  }

  /** With acks=0 or 1, the client does not wait for the followers. If the leader moves before they have the batch, it
   *  is passed on, unless it has been overtaken. */
  watch(client: Client, write: Write, partition: Partition, endOffset: Offset): void {
    const bytes = write.records.length + WATCH_BYTES
    if (this.#watchedBytes + bytes > WATCHED_BYTES_MAX) return
    this.#watchedBytes += bytes
    const release = (): void => {
      this.#watchedBytes -= bytes
    }
    // The whole request would keep its frame in memory.
    const { transactionalId, acks, timeoutMs } = write.request
    const kept = { ...write, isAnswered: true, request: { transactionalId, acks, timeoutMs } }
    const done = (errorCode: number): void => {
      const result = errorCode === ErrorCode.NONE ? null : this.forward(client, kept, errorCode)
      if (result === null) release()
      else void result.finally(release)
    }
    partition.whenCommitted(endOffset, { done })
  }
}

const newForwarder = (client: Client): WriteForwarder => new WriteForwarder(client)
