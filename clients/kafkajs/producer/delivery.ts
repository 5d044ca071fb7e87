// Sends each batch to the leader of its partition, and retries exactly those that were not acknowledged. kafkajs keeps
// account by broker: it omits a partition that has moved to a broker which has responded, and after any error it reuses
// the sequence numbers of batches that are stored.

import type { Logger } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { pause } from '../../pause.ts'
import { byTopic, type Place } from '../by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { MAIN } from '../cluster/connections.ts'
import { errorOf, type Failure, type Identity } from '../internals.ts'
import { ignore, isRetriable, type Patience, pauseMsAfter, Shared, whileSilent } from '../waiting.ts'
import type { Batch } from './batch.ts'
import { Dispatcher, type Entry, type Request } from './dispatcher.ts'
import type { CheckedMessage } from './messages.ts'
import type { OpenSends, Send } from './open-sends.ts'
import { PartitionQueue, type PartitionResponse } from './partition-queue.ts'
import type { Partitioner } from './partitioner.ts'

/** Where an idempotent producer gets its id. */
export interface Identities {
  readonly transactionalId?: string
  /** The identity under which new batches for these partitions are written. */
  writingTo(places: Place[]): Promise<Identity>
  /** The next sequence number of a partition is not known. A guess could make the leader drop new records as duplicates. */
  retire(identity: Identity, cause: Error): void
  /** A send has missed its deadline or exceeded the memory limit. */
  noteIncomplete?(cause: Error): void
}

export interface Surroundings {
  readonly cluster: Cluster
  readonly patience: Patience
  readonly logger: Logger
  /** With `maxInFlightRequests: 1`, an application asks for ordered retries without idempotence. */
  readonly isSequential: boolean
}

/** moldau recognises stock kafkajs by version 7, and may store a write of it that it rejects. This producer retries every
 *  rejected write, so it must use another version. */
const PRODUCE_VERSION = 8
const FORGOTTEN = ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID']
const TOO_LARGE = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE']
const STORED: number[] = [ErrorCode.NONE, ErrorCode.DUPLICATE_SEQUENCE_NUMBER]

export class Delivery {
  readonly #with: Surroundings
  readonly #sends: OpenSends
  readonly #identities: Identities | undefined
  readonly #dispatcher: Dispatcher
  /** By topic and partition. */
  readonly #queues = new Map<string, Map<number, PartitionQueue>>()
  readonly #backoffs = new Shared<number | undefined, void>()

  constructor(
    surroundings: Surroundings & { readonly partitioner: Partitioner },
    sends: OpenSends,
    identities: Identities | undefined
  ) {
    this.#with = surroundings
    this.#sends = sends
    this.#identities = identities
    this.#dispatcher = new Dispatcher({
      isSequential: identities !== undefined || surroundings.isSequential,
      leaderOf: place => surroundings.cluster.leaderOf(place),
      deliver: request => this.#deliver(request)
    })
    surroundings.cluster.onMetadata.add(() => {
      // A transaction cannot continue without a batch that may be stored.
      if (identities?.transactionalId === undefined) this.#leaveMissingPartitions(surroundings.partitioner)
      this.#dispatcher.followLeaders()
    })
  }

  add({ topic, partition }: Place, send: Send, index: number, messages: readonly CheckedMessage[]): void {
    let queue = this.#queues.get(topic)?.get(partition)
    if (queue === undefined) {
      queue = new PartitionQueue(topic, partition)
      this.#queues.set(topic, (this.#queues.get(topic) ?? new Map()).set(partition, queue))
    }
    const batches = queue.waiting.length
    queue.add(send, index, messages)
    if (queue.waiting.length > batches) this.#dispatcher.wake(queue)
  }

  /** A topic that is created again or replaced may have fewer partitions. */
  #leaveMissingPartitions(partitioner: Partitioner): void {
    for (const [topic, queues] of this.#queues) {
      const { length } = this.#with.cluster.partitionsOf(topic)
      for (const queue of queues.values()) {
        if (length === 0 || queue.partition < length || queue.inFlight > 0) continue
        queue.waiting = queue.waiting.filter(batch => !this.#repartition(topic, batch, partitioner))
      }
    }
  }

  /** Returns false, and changes nothing, unless the partitioner finds an existing partition for each message. */
  #repartition(topic: string, { parts, stamp, isInDoubt }: Batch, partitioner: Partitioner): boolean {
    const partitions = this.#with.cluster.partitionsOf(topic)
    const choose = (message: CheckedMessage): number => {
      try {
        return partitioner(topic, partitions, message)
      } catch {
        return partitions.length
      }
    }
    const open = parts.filter(each => !each.send.hasEnded)
    const divided = open.map(part => ({ ...part, groups: [...groupedBy(part.messages, choose)] }))
    if (divided.some(({ groups }) => groups.some(([partition]) => partition >= partitions.length))) return false
    // The partition comes back with an undelete, and then knows the sequence numbers of this batch.
    if (stamp !== undefined && isInDoubt)
      this.#identities?.retire(stamp.identity, errorOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
    for (const { send, index, groups } of divided) {
      for (const [at, [partition, messages]] of groups.entries())
        this.add({ topic, partition }, send, at === 0 ? index : send.addPart(), messages)
    }
    return true
  }

  /** Frees the waiting batches whose sends have missed their deadlines. */
  dropAbandoned(error: Error): void {
    for (const queues of this.#queues.values()) {
      for (const queue of queues.values()) {
        while (queue.waiting[0]?.isAbandoned) this.#giveUp(queue, queue.waiting.shift()!, error)
      }
    }
  }

  async #deliver(request: Request): Promise<void> {
    const { entries } = request
    const { firstSend } = entries[0]!.batch
    let response: ResponseOf<typeof produce> | undefined
    try {
      response = await whileSilent(this.#write(request), isWaiting => this.#abortIfMoved(request, isWaiting))
    } catch (error) {
      const isShared = entries.some(({ batch }) => batch.parts.some(each => each.send !== firstSend))
      for (const entry of entries) this.#fail(entry, error as Failure, isShared)
      return
    }
    const results = new Map<PartitionQueue | undefined, PartitionResponse>()
    for (const { name, partitionResponses } of response?.responses ?? []) {
      for (const each of partitionResponses) results.set(this.#queues.get(name)?.get(each.index), each)
    }
    for (const entry of entries) {
      const result = results.get(entry.queue)
      const code = result?.errorCode ?? (response === undefined ? ErrorCode.NONE : ErrorCode.NETWORK_EXCEPTION)
      if (STORED.includes(code)) entry.queue.confirm(entry.batch, result)
      else this.#fail(entry, errorOf(code), entry.batch.parts.length > 1)
    }
  }

  async #write({ leader, entries, markWritten }: Request): Promise<ResponseOf<typeof produce> | undefined> {
    const { cluster } = this.#with
    const { topic, batch: first } = entries[0]!
    if (leader === undefined) {
      await cluster.learn([topic])
      throw errorOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    }
    const { acks, timeout: timeoutMs, compression } = first.firstSend.settings
    const identity = first.stamp?.identity ?? (await this.#identities?.writingTo(entries))
    if (compression !== 0) await Promise.all(entries.map(each => each.batch.compress()))
    failIfAbandoned(entries)
    const connection = await cluster.connectionTo(leader, MAIN)
    failIfAbandoned(entries)
    if (identity !== undefined) for (const { queue, batch } of entries) queue.stamp(batch, identity)
    const transactionalId = this.#identities?.transactionalId ?? null
    const topicData = byTopic(entries).map(({ topic: name, partitions }) => ({
      name,
      partitionData: partitions.map(each => ({
        index: each.partition,
        records: each.batch.seal(transactionalId !== null)
      }))
    }))
    const options = { maxVersion: PRODUCE_VERSION, expectResponse: acks !== 0 }
    const response = connection.call(produce, { transactionalId, acks, timeoutMs, topicData }, options)
    markWritten()
    return await response
  }

  async #abortIfMoved({ leader = -1, entries }: Request, isWaiting: () => boolean): Promise<void> {
    const { cluster } = this.#with
    const broker = cluster.listedBroker(leader)
    if (broker === undefined) return
    await cluster.refreshIfOlder()
    if (isWaiting() && entries.some(each => cluster.leaderOf(each) !== leader)) broker.connectionPool.cut(MAIN)
  }

  /** With `isShared`, the error may be the fault of another send. */
  #fail({ queue, batch }: Entry, error: Failure, isShared: boolean): void {
    const { stamp } = batch
    const isForgotten = stamp !== undefined && FORGOTTEN.includes(error.type ?? '')
    if (isForgotten) this.#identities?.retire(stamp.identity, error)
    if (isForgotten && this.#identities?.transactionalId === undefined) {
      // The leader has neither this batch nor the one before it, for example because the topic was created again.
      batch.stamp = undefined
      batch.isInDoubt = false
      Object.assign(error, { retriable: true })
    }
    // Even NOT_LEADER_OR_FOLLOWER can follow an append that the next leader keeps.
    batch.isInDoubt ||= batch.stamp !== undefined && (isRetriable(error) || (error.type ?? 'UNKNOWN') === 'UNKNOWN')
    if (batch.isAbandoned) this.#giveUp(queue, batch, error)
    else if (isRetriable(error)) this.#retry(queue, batch, error)
    else if (isShared && !batch.isIsolated) queue.isolate(batch, TOO_LARGE.includes(error.type ?? ''))
    else this.#giveUp(queue, batch, error)
  }

  #retry(queue: PartitionQueue, batch: Batch, error: Failure): void {
    const { cluster, patience, logger } = this.#with
    const { topic, partition } = queue
    if (!queue.isFailing)
      logger.warn(`A partition has not acknowledged its records: ${error.message}`, { topic, partition })
    queue.isFailing = true
    this.#sends.noteFailure(error)
    const hasRetriesLeft = (each: Batch): boolean => {
      const last = patience.count(each.failures, error)
      if (last !== undefined) this.#giveUp(queue, each, last)
      return last === undefined
    }
    // The failure also counts for the batches behind this one, or each would wait out its retries in turn.
    if (!queue.isBackingOff) queue.waiting = queue.waiting.filter(hasRetriesLeft)
    if (hasRetriesLeft(batch)) queue.putBack(batch)
    if (queue.waiting.length === 0) cluster.expireMetadata()
    if (queue.isBackingOff || queue.waiting.length === 0) return
    queue.isBackingOff = true
    const backOff = async (): Promise<void> => {
      await pause(pauseMsAfter(batch.failures.count))
      // Otherwise the deadline has passed, and the producer may have disconnected.
      if (queue.waiting.length > 0) await cluster.refresh().catch(ignore)
    }
    void this.#backoffs.run(queue.leader, backOff).then(() => {
      queue.isBackingOff = false
      this.#dispatcher.wake(queue)
    })
  }

  #giveUp({ topic, partition }: Place, { stamp, isInDoubt, parts }: Batch, error: Error): void {
    if (stamp !== undefined && isInDoubt) this.#identities?.retire(stamp.identity, error)
    this.#with.logger.error(`Failed to send messages: ${error.message}`, { topic, partition })
    for (const { send } of parts) send.failPart(error)
  }
}

/** The records of rejected sends are not written later. The other batches of the request are retried. */
function failIfAbandoned(entries: Entry[]): void {
  if (entries.some(each => each.batch.isAbandoned)) throw errorOf(ErrorCode.REQUEST_TIMED_OUT)
}
