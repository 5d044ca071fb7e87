// Sends each batch to the leader of its partition, and retries exactly those that were not acknowledged. kafkajs keeps
// account by broker: it omits a partition that has moved to a broker which has responded, and after any error it reuses
// the sequence numbers of batches that are stored.

import type { Logger } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import type { Cluster } from '../../kafkajs/cluster.ts'
import type { Failure } from '../../kafkajs/errors.ts'
import { errorOf, isRetriable, kafkajsErrorOf, means } from '../../kafkajs/errors.ts'
import { kafkajs } from '../../kafkajs/hooks/stock.ts'
import type { CheckedMessage } from '../../kafkajs/producer/messages.ts'
import type { Partitioner } from '../../kafkajs/producer/partitioner.ts'
import { logRetry } from '../../kafkajs/quiet-logger.ts'
import type { Patience } from '../../kafkajs/retry-policy.ts'
import { byTopic, type Place } from '../by-topic.ts'
import { isLost } from '../errors.ts'
import { pause } from '../pause.ts'
import { ignore, pauseMsAfter, Shared } from '../waiting.ts'
import type { Batch } from './batch.ts'
import { Dispatcher, type Entry, type Request } from './dispatcher.ts'
import type { Limits, OpenSends, Send } from './open-sends.ts'
import { PartitionQueue, type PartitionResponse } from './partition-queue.ts'
import type { Identities, Identity } from './producer-id.ts'
import { RequestLimit } from './request-limit.ts'

export interface Surroundings {
  readonly cluster: Cluster
  readonly patience: Patience
  readonly logger: Logger
  /** With `maxInFlightRequests: 1`, retries keep their order even without idempotence. */
  readonly isSequential: boolean
}

const VERSIONS = { upTo: 8 }
/** With this version, the leader adds the partition to the transaction (KIP-890). */
const ADDING_VERSIONS = { from: 12, upTo: 12 }
/** This version names topics by their ids. A topic that is created again does not know the producer, and would otherwise
 *  store a batch whose predecessor has found no topic. */
const BY_ID = { from: 13, upTo: 13 }
/** A leader that has stopped responding closes no connection, and nothing else tells a producer with acks 0. */
const UNACKNOWLEDGED_METADATA_MS = 5000
const STORED: number[] = [ErrorCode.NONE, ErrorCode.DUPLICATE_SEQUENCE_NUMBER]

export class Delivery {
  readonly #with: Surroundings
  readonly #sends: OpenSends
  readonly #identities: Identities | undefined
  readonly #dispatcher: Dispatcher
  /** By topic and partition. */
  readonly #queues = new Map<string, Map<number, PartitionQueue>>()
  readonly #limit = new RequestLimit()
  readonly #backoffs = new Shared<number | undefined, void>()

  constructor(
    surroundings: Surroundings & { readonly partitioner: Partitioner; readonly limits: Limits },
    sends: OpenSends,
    identities: Identities | undefined
  ) {
    this.#with = surroundings
    this.#sends = sends
    this.#identities = identities
    this.#dispatcher = new Dispatcher({
      limit: this.#limit,
      timeoutMs: Math.min(surroundings.cluster.options.requestTimeout, surroundings.limits.timeoutMs),
      leaderOf: place => surroundings.cluster.leaderOf(place),
      deliver: request => this.#deliver(request)
    })
    surroundings.cluster.onMetadata.add(() => {
      this.#followReplacedTopics(surroundings.partitioner)
      this.#dispatcher.followLeaders()
    })
  }

  add({ topic, partition }: Place, send: Send, index: number, messages: readonly CheckedMessage[]): void {
    let queue = this.#queues.get(topic)?.get(partition)
    if (queue === undefined) {
      queue = new PartitionQueue({ topic, partition }, this.#with.isSequential, this.#isSequenced)
      this.#queues.set(topic, (this.#queues.get(topic) ?? new Map()).set(partition, queue))
    }
    const batches = queue.waiting.length
    queue.add(send, index, messages)
    if (queue.waiting.length === batches) return
    queue.waiting.at(-1)!.dividedFor = this.#with.cluster.topics.get(topic)
    this.#dispatcher.wake(queue)
  }

  readonly #isSequenced = (batch: Batch): boolean =>
    batch.identity !== undefined || this.#identities?.appliesTo(batch.firstSend.settings.acks) === true

  /** A topic that is created again or replaced may have another number of partitions. */
  #followReplacedTopics(partitioner: Partitioner): void {
    for (const [topic, queues] of this.#queues) {
      for (const queue of queues.values()) {
        if (queue.inFlight > 0) continue
        const misplaced = new Set(queue.waiting.filter(each => this.#isMisplaced(queue, each)))
        queue.waiting = queue.waiting.filter(each => !misplaced.has(each))
        for (const batch of misplaced) if (!this.#repartition(topic, batch, partitioner)) queue.putBack(batch)
      }
    }
  }

  #isMisplaced(place: Place, { dividedFor, topicId: stampedFor, isInDoubt }: Batch): boolean {
    const { length } = this.#with.cluster.partitionsOf(place.topic)
    const formerLength = dividedFor?.partitions.length ?? length
    // A transaction cannot continue without a batch that a deleted partition may have stored.
    if (length === 0 || (this.#isTransactional && length <= formerLength)) return false
    if (place.partition >= length) return true
    const topicId = this.#topicIdOf(place)
    return length !== formerLength && dividedFor?.topicId !== topicId && !(isInDoubt && stampedFor === topicId)
  }

  get #isTransactional(): boolean {
    return this.#identities?.transactionalId !== undefined
  }

  /** Returns false, and changes nothing, unless the partitioner finds an existing partition for each message. */
  #repartition(topic: string, batch: Batch, partitioner: Partitioner): boolean {
    const partitions = this.#with.cluster.partitionsOf(topic)
    const choose = (message: CheckedMessage): number => {
      try {
        return partitioner(topic, partitions, message)
      } catch {
        return partitions.length
      }
    }
    const open = batch.parts.filter(each => !each.send.hasEnded && !each.hasFailed)
    const divided = open.map(part => ({ ...part, groups: [...groupedBy(part.messages, choose)] }))
    if (divided.some(({ groups }) => groups.some(([partition]) => partition >= partitions.length))) return false
    // The partition comes back with an undelete, and then knows the sequence numbers of this batch. A topic is not
    // replaced while it has a batch of an open transaction.
    if (!this.#isTransactional) this.#retireIfInDoubt(batch, errorOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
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

  async #deliver(taken: Request): Promise<number> {
    // #stamp removes the entries that are not written.
    const request = { ...taken, entries: [...taken.entries] }
    const { leader = -1, entries } = request
    const { firstSend } = entries[0]!.batch
    const startMs = this.#sends.nowMs()
    for (const { queue } of entries) if (!queue.isFailing && queue.inFlight === 1) queue.progressMs = startMs
    let response: ResponseOf<typeof produce> | undefined
    try {
      response = await this.#with.cluster.watch(leader, { partitions: entries }, this.#write(request))
    } catch (thrown) {
      const error = kafkajsErrorOf(thrown)
      const isShared = entries.some(({ batch }) => batch.parts.some(each => each.send !== firstSend))
      for (const entry of entries) this.#fail(entry, error, isShared)
      return 0
    }
    const results = new Map<PartitionQueue | undefined, PartitionResponse>()
    for (const { name, partitionResponses } of response?.responses ?? []) {
      for (const each of partitionResponses) results.set(this.#queues.get(name)?.get(each.index), each)
    }
    let hasStored = false
    for (const entry of entries) {
      const result = results.get(entry.queue)
      const code = result?.errorCode ?? (response === undefined ? ErrorCode.NONE : ErrorCode.NETWORK_EXCEPTION)
      hasStored ||= STORED.includes(code)
      if (STORED.includes(code)) this.#confirm(entry, result)
      else this.#fail(entry, errorOf(code), entry.batch.parts.length > 1)
    }
    if (hasStored) this.#sends.noteProgress(response?.throttleTimeMs ?? 0)
    return hasStored && response !== undefined ? entries.reduce((sum, each) => sum + each.batch.sentBytes, 0) : 0
  }

  #confirm({ queue, batch }: Entry, result: PartitionResponse | undefined): void {
    // An abandoned batch may belong to an earlier transaction.
    if (batch.stamp !== undefined && !batch.isAbandoned) this.#identities?.noteStored?.(batch.stamp.identity)
    queue.confirm(batch, result)
    queue.progressMs = this.#sends.nowMs()
  }

  async #write({ leader, entries, markWritten }: Request): Promise<ResponseOf<typeof produce> | undefined> {
    const { cluster } = this.#with
    const { topic, batch: first } = entries[0]!
    if (leader === undefined) {
      await cluster.learn([topic])
      throw errorOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    }
    const { acks, timeout: timeoutMs, compression } = first.firstSend.settings
    failIfAbandoned(entries)
    const identity =
      first.identity ?? (this.#isSequenced(first) ? await this.#identities!.writingTo(entries) : undefined)
    if (compression !== 0) await Promise.all(entries.map(each => each.batch.compress()))
    failIfAbandoned(entries)
    const connection = await cluster.connectionTo(leader)
    failIfAbandoned(entries)
    if (identity !== undefined)
      for (const each of entries.splice(0)) if (this.#stamp(each, identity)) entries.push(each)
    if (entries.length === 0) return undefined
    const transactionalId = this.#identities?.transactionalId ?? null
    const topicData = byTopic(entries).map(({ topic: name, partitions }) => ({
      name,
      topicId: (this.#topicIdOf({ topic: name }) ?? ZERO_UUID) as Uuid,
      partitionData: partitions.map(each => ({
        index: each.partition,
        records: each.batch.seal(transactionalId !== null)
      }))
    }))
    const body = { transactionalId, acks, timeoutMs, topicData }
    if (acks === 0) {
      const written = connection.sendOneWay(produce, body, VERSIONS)
      markWritten()
      cluster.refreshIfOlder(UNACKNOWLEDGED_METADATA_MS).catch(ignore)
      return await written
    }
    const isById =
      identity !== undefined &&
      identity.transactionVersion !== 1 &&
      entries.some(each => each.batch.isFollower) &&
      (connection.offers.get(produce.key)?.maxVersion ?? 0) >= BY_ID.from
    const byName = identity?.transactionVersion === 2 ? ADDING_VERSIONS : VERSIONS
    const response = connection.send(produce, body, isById ? BY_ID : byName)
    markWritten()
    const bytes = entries.reduce((sum, each) => sum + each.batch.bytes, 0)
    try {
      const result = await response
      if (compression === 0) this.#limit.noteAccepted(bytes)
      if (isById)
        for (const each of result.responses) each.name = topicData.find(own => own.topicId === each.topicId)?.name ?? ''
      return result
    } catch (error) {
      if (!isLost(error)) throw error
      if (identity !== undefined) this.#identities?.noteLost?.(identity)
      for (const { batch } of entries) if (++batch.losses > 1) this.#limit.noteClosed(bytes)
      throw error
    }
  }

  /** Returns false if the batch is not to be written. */
  #stamp({ queue, batch }: Entry, identity: Identity): boolean {
    if (batch.stamp === undefined) {
      batch.topicId = this.#topicIdOf(queue)
      if (queue.sequences.isOvertaken(batch)) {
        this.#giveUp(queue, batch, errorOf(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
        return false
      }
    }
    if (queue.sequences.stamp(batch, identity)) return true
    queue.putBack(batch)
    return false
  }

  #topicIdOf({ topic }: Pick<Place, 'topic'>): string | undefined {
    return this.#with.cluster.topics.get(topic)?.topicId
  }

  /** With `isShared`, the error may be the fault of another send. */
  #fail({ queue, batch }: Entry, error: Failure, isShared: boolean): void {
    // Any other class comes from the application's codec, which would get the same input again.
    const mayRetry = error instanceof kafkajs.KafkaJSError && isRetriable(error)
    // Even NOT_LEADER_OR_FOLLOWER can follow an append that the next leader keeps.
    batch.isInDoubt ||= batch.stamp !== undefined && mayRetry && !means(error, 'busy')
    queue.sequences.noteFailure(batch)
    if (batch.stamp !== undefined && means(error, 'sequence-gap')) this.#afterGap(queue, batch, error)
    else if (batch.isAbandoned) this.#giveUp(queue, batch, error)
    else if (batch.stamp && !batch.whole && this.#identities?.replaceIfExpired?.(batch.stamp.identity, error)) {
      batch.stamp = undefined
      batch.isInDoubt = false
      queue.putBack(batch)
    } else if (mayRetry) this.#retry(queue, batch, error)
    else if (means(error, 'too-large') && queue.mayDivide(batch)) queue.lowerLimit(batch)
    else if (isShared && !batch.isIsolated) queue.isolate(batch)
    else this.#giveUp(queue, batch, error)
  }

  /** This leader has neither the batch nor the one before it. If it is outdated, another one may have both, so only a
   *  batch that is certainly not in the topic gets a new identity. */
  #afterGap(queue: PartitionQueue, batch: Batch, error: Failure): void {
    // This was its first attempt. The cause is the failure of an earlier batch, which decides what comes next.
    if (batch.isFollower) {
      batch.stamp = undefined
      queue.putBack(batch)
      return
    }
    const isAbsent = queue.sequences.isBehindGap(batch)
    if (batch.whole !== undefined && !isAbsent) {
      queue.reunite(batch.whole)
      return
    }
    const identities = this.#identities!
    const topicId = this.#topicIdOf(queue)
    const isNewTopic = topicId !== batch.topicId && topicId !== ZERO_UUID && batch.topicId !== ZERO_UUID
    identities.retire(batch.stamp!.identity, error)
    if (identities.transactionalId !== undefined || (batch.isInDoubt && !isNewTopic && !isAbsent)) {
      this.#giveUp(queue, batch, error)
      return
    }
    batch.stamp = undefined
    batch.whole = undefined
    batch.isInDoubt = false
    this.#retry(queue, batch, Object.assign(error, { retriable: true }))
  }

  #retry(queue: PartitionQueue, batch: Batch, error: Failure): void {
    const { cluster, patience, logger } = this.#with
    const { topic, partition } = queue
    if (!queue.isFailing && !means(error, 'busy'))
      logger.warn(`A partition has not acknowledged its records: ${error.message}`, { topic, partition })
    if (means(error, 'busy')) logRetry(logger, batch.failures.count, error, { topic, partition })
    queue.noteFailure(batch)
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

  #retireIfInDoubt({ identity, isInDoubt, whole }: Batch, error: Error): void {
    if (isInDoubt || whole !== undefined) this.#identities?.retire(identity!, error)
  }

  #giveUp(queue: PartitionQueue, batch: Batch, error: Error): void {
    const { topic, partition } = queue
    // The other pieces must keep the identity, and would reuse the sequence numbers of this one.
    if (batch.isInDoubt && batch.whole !== undefined) queue.markPiecesLost(error)
    this.#retireIfInDoubt(batch, error)
    this.#with.logger.error(`Failed to send messages: ${error.message}`, { topic, partition })
    batch.fail(error)
  }
}

/** The records of rejected sends are not written later. The other batches of the request are retried. */
function failIfAbandoned(entries: Entry[]): void {
  if (entries.some(each => each.batch.isAbandoned)) throw errorOf(ErrorCode.REQUEST_TIMED_OUT)
}
