// Sends each batch to the leader of its partition, and retries exactly those that were not acknowledged. It keeps account
// by partition, not by broker, because a partition can move to a broker that has already responded.
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { type TopicPartition, ZERO_UUID } from '../../../protocol/types.ts'
import { byTopic } from '../by-topic.ts'
import { hasMeaning, isLost, meaningOf, ResponseError } from '../errors.ts'
import { pause } from '../pause.ts'
import { ignore, pauseMsAfter, Shared, SILENCE_MS, within } from '../waiting.ts'
import type { Batch } from './batch.ts'
import type { ProducerContext, ProducerRecord, TopicOrPartition } from './context.ts'
import { Dispatcher, type Entry, type Request } from './dispatcher.ts'
import type { OpenSends, PartitionResponse, Send } from './open-sends.ts'
import { PartitionQueue } from './partition-queue.ts'
import type { ProducerIdAndEpoch, ProducerIdSource } from './producer-id.ts'
import { type BatchFacts, causeOf, endsProducerId, recoveryOf } from './recovery.ts'
import { RequestLimit } from './request-limit.ts'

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
  readonly #context: ProducerContext
  readonly #sends: OpenSends
  readonly #producerIds: ProducerIdSource | undefined
  readonly #dispatcher: Dispatcher
  /** By topic and partition. */
  readonly #queues = new Map<string, Map<number, PartitionQueue>>()
  readonly #limit = new RequestLimit()
  readonly #backoffs = new Shared<number | undefined, void>()

  constructor(context: ProducerContext, sends: OpenSends, producerIds: ProducerIdSource | undefined) {
    this.#context = context
    this.#sends = sends
    this.#producerIds = producerIds
    this.#dispatcher = new Dispatcher({
      limit: this.#limit,
      timeoutMs: context.timeoutMs,
      leaderOf: place => context.cluster.leaderOf(place),
      deliver: request => this.#deliver(request)
    })
  }

  readonly onMetadata = (): void => {
    this.#followReplacedTopics()
    this.#dispatcher.followLeaders()
  }

  add({ topic, partition }: TopicPartition, send: Send, index: number, records: readonly ProducerRecord[]): void {
    const { cluster } = this.#context
    let queue = this.#queues.get(topic)?.get(partition)
    if (queue === undefined) {
      queue = new PartitionQueue({ topic, partition }, this.#context, this.#isSequenced)
      this.#queues.set(topic, (this.#queues.get(topic) ?? new Map()).set(partition, queue))
    }
    const batches = queue.waiting.length
    queue.add(send, index, records)
    if (queue.waiting.length === batches) return
    queue.waiting.at(-1)!.dividedFor = cluster.topics.get(topic)
    cluster.onMetadata.add(this.onMetadata)
    this.#dispatcher.wake(queue)
  }

  readonly #isSequenced = (batch: Batch): boolean =>
    batch.idAndEpoch !== undefined || this.#producerIds?.appliesTo(batch.firstSend.settings.acks) === true

  /** A topic that is created again or replaced may have another number of partitions. */
  #followReplacedTopics(): void {
    for (const [topic, queues] of this.#queues) {
      for (const queue of queues.values()) {
        if (queue.inFlight > 0) continue
        const misplaced = new Set(queue.waiting.filter(each => this.#isMisplaced(queue, each)))
        queue.waiting = queue.waiting.filter(each => !misplaced.has(each))
        for (const batch of misplaced) if (!this.#repartition(topic, batch)) queue.putBack(batch)
      }
    }
  }

  #isMisplaced({ topic, partition }: TopicPartition, { dividedFor, topicId: numberedFor, isInDoubt }: Batch): boolean {
    const { partitions: { length } = [], topicId } = this.#context.cluster.topics.get(topic) ?? {}
    const formerLength = dividedFor?.partitions.length ?? length
    // A transaction cannot continue without a batch that a deleted partition may have stored.
    if (length === 0 || (this.#isTransactional && length <= formerLength)) return false
    if (partition >= length) return true
    return length !== formerLength && dividedFor?.topicId !== topicId && !(isInDoubt && numberedFor === topicId)
  }

  get #isTransactional(): boolean {
    return this.#producerIds?.transactionalId !== undefined
  }

  /** Returns false, and changes nothing, unless the partitioner finds an existing partition for each record. */
  #repartition(topic: string, batch: Batch): boolean {
    const known = this.#context.cluster.topics.get(topic)!
    const { length } = known.partitions
    const choose = (record: ProducerRecord): number => {
      try {
        return this.#context.partitioner(known, record)
      } catch {
        return length
      }
    }
    const open = batch.parts.filter(each => !each.send.hasEnded && !each.hasFailed)
    const divided = open.map(part => ({ ...part, groups: [...groupedBy(part.records, choose)] }))
    if (divided.some(({ groups }) => groups.some(([partition]) => partition >= length))) return false
    // The partition comes back with an undelete, and then knows the sequence numbers of this batch. A topic is not
    // replaced while it has a batch of an open transaction.
    if (!this.#isTransactional) this.#retireIfInDoubt(batch, errorAt({ topic }, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
    for (const { send, index, groups } of divided) {
      for (const [at, [partition, records]] of groups.entries())
        this.add({ topic, partition }, send, at === 0 ? index : send.addPart(), records)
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
    // #write removes the entries that it does not write.
    const request = { ...taken, entries: [...taken.entries] }
    const { leader = -1, entries } = request
    const { cluster, purpose = 'main' } = this.#context
    let response: ResponseOf<typeof produce> | undefined
    try {
      response = await cluster.watch(leader, { partitions: entries, purpose }, this.#write(request))
    } catch (error) {
      for (const entry of entries) this.#recover(entry, error as Error)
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
      else this.#recover(entry, refusalOf(entry, code, result))
    }
    if (hasStored) this.#sends.noteProgress(response?.throttleTimeMs ?? 0)
    return hasStored && response !== undefined ? sentBytesOf(entries) : 0
  }

  #confirm({ queue, batch }: Entry, result: PartitionResponse | undefined): void {
    // An abandoned batch may belong to an earlier transaction.
    if (batch.sequence !== undefined && !batch.isAbandoned) this.#producerIds?.noteStored?.(batch.sequence.idAndEpoch)
    queue.confirm(batch, result)
  }

  async #write({ leader, entries, link, markWritten }: Request): Promise<ResponseOf<typeof produce> | undefined> {
    const { cluster, purpose } = this.#context
    const { batch: first, ...place } = entries[0]!
    if (leader === undefined) {
      // The partition may be a new one. A retry has just refreshed the metadata.
      await (first.failures.count === 0 && cluster.knows(place.topic)
        ? cluster.refresh()
        : cluster.learn([place.topic]))
      if (entries.every(each => cluster.leaderOf(each) === undefined))
        throw errorAt(place, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      for (const { queue, batch } of entries.splice(0)) queue.putBack(batch)
      return undefined
    }
    const { acks, timeout: timeoutMs, compression } = first.firstSend.settings
    failIfAbandoned(entries)
    const idAndEpoch =
      first.idAndEpoch ?? (this.#isSequenced(first) ? await this.#producerIds!.writingTo(entries) : undefined)
    if (compression !== 0) await Promise.all([...entries].map(each => this.#compress(each, entries)))
    failIfAbandoned(entries)
    if (leader < 0) throw errorAt(place, ErrorCode.LEADER_NOT_AVAILABLE)
    const connection = await cluster.connectionTo(leader, purpose)
    failIfAbandoned(entries)
    if (idAndEpoch !== undefined)
      for (const each of entries.splice(0)) if (this.#assignSequence(each, idAndEpoch)) entries.push(each)
    if (entries.length === 0) return undefined
    const transactionalId = this.#producerIds?.transactionalId ?? null
    const topicData = byTopic(entries).map(({ topic: name, partitions }) => ({
      name,
      topicId: cluster.topicIdOf(name) ?? ZERO_UUID,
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
      idAndEpoch !== undefined &&
      idAndEpoch.transactionVersion !== 1 &&
      entries.some(each => each.batch.isPipelined) &&
      (connection.offers.get(produce.key)?.maxVersion ?? 0) >= BY_ID.from
    const versions = isById ? BY_ID : idAndEpoch?.transactionVersion === 2 ? ADDING_VERSIONS : VERSIONS
    const transferMs = link.transferMsOf(sentBytesOf(entries))
    const response = connection.send(produce, body, {
      ...versions,
      timeoutMs: cluster.transport.requestTimeoutMs + transferMs
    })
    markWritten()
    if (transferMs > 0) void this.#watchTransfer(leader, response)
    const bytes = entries.reduce((sum, each) => sum + each.batch.bytes, 0)
    try {
      const result = await response
      if (compression === 0) this.#limit.noteAccepted(bytes)
      if (isById)
        for (const each of result.responses) each.name = topicData.find(own => own.topicId === each.topicId)?.name ?? ''
      return result
    } catch (error) {
      if (!isLost(error)) throw error
      link.size.shrink()
      if (idAndEpoch !== undefined) this.#producerIds?.noteLost?.(idAndEpoch)
      for (const { batch } of entries) if (++batch.losses > 1) this.#limit.noteClosed(bytes)
      throw error
    }
  }

  /** Only a response on another connection tells a slow link from a broken one. */
  async #watchTransfer(leader: number, response: Promise<unknown>): Promise<void> {
    const { cluster } = this.#context
    // Each probe opens a connection, so a very short request timeout must not set their rate.
    const timeoutMs = Math.max(this.#context.timeoutMs, SILENCE_MS)
    const hasEnded = response.catch(ignore).then(() => true)
    while (!(await within(timeoutMs / 3, hasEnded)))
      if (await cluster.brokers.listed.get(leader)?.responds(timeoutMs)) this.#sends.noteTransfer()
  }

  /** An application's codec may fail for some records only. Their batch is removed from `entries`. */
  async #compress(entry: Entry, entries: Entry[]): Promise<void> {
    try {
      await entry.batch.compress(this.#context.compress)
    } catch (error) {
      entries.splice(entries.indexOf(entry), 1)
      this.#recover(entry, error as Error, 'records')
    }
  }

  /** Returns false if the batch is not to be written. */
  #assignSequence({ queue, batch }: Entry, idAndEpoch: ProducerIdAndEpoch): boolean {
    if (batch.sequence === undefined) {
      batch.topicId = this.#context.cluster.topicIdOf(queue.topic)
      if (queue.sequences.isOvertaken(batch)) {
        this.#giveUp(queue, batch, errorAt(queue, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
        return false
      }
    }
    if (queue.sequences.assign(batch, idAndEpoch)) return true
    queue.putBack(batch)
    return false
  }

  #recover({ queue, batch }: Entry, error: Error, cause = causeOf(error)): void {
    const idAndEpoch = batch.sequence?.idAndEpoch
    // Even NOT_LEADER_OR_FOLLOWER can follow an append that the next leader keeps.
    batch.isInDoubt ||= idAndEpoch !== undefined && cause === 'transient' && !hasMeaning(error, 'busy')
    queue.sequences.noteFailure(batch)
    const facts = this.#factsOf(queue, batch, error)
    const recovery = recoveryOf(facts, cause)
    if (endsProducerId(facts, error, recovery)) this.#producerIds!.retire(idAndEpoch!, error)
    if (recovery === 'replace-id') this.#producerIds!.replace(idAndEpoch!, error)
    if (recovery === 'resend') this.#retry(queue, batch, error)
    else if (recovery === 'resend-with-new-id') this.#retry(queue, batch.withoutSequence(), error)
    else if (recovery === 'resend-as-new' || recovery === 'replace-id') queue.putBack(batch.withoutSequence())
    else if (recovery === 'resend-whole') queue.reunite(batch.whole!)
    else if (recovery === 'split') queue.split(batch, hasMeaning(error, 'too-large'))
    else this.#giveUp(queue, batch, error)
  }

  #factsOf(queue: PartitionQueue, batch: Batch, error: Error): BatchFacts {
    const { sequence, topicId } = batch
    const isNewTopic = topicId !== undefined && topicId !== (this.#context.cluster.topicIdOf(queue.topic) ?? topicId)
    const code = error instanceof ResponseError ? error.errorCode : undefined
    return {
      hasSequence: sequence !== undefined,
      isPipelined: batch.isPipelined,
      mayBeStored: batch.isInDoubt && !isNewTopic,
      isPiece: batch.whole !== undefined,
      isBehindGap: sequence !== undefined && queue.sequences.isBehindGap(batch),
      isAbandoned: batch.isAbandoned,
      isDivisible: queue.mayDivide(batch),
      isTransactional: this.#isTransactional,
      isIdReplaceable: sequence !== undefined && this.#producerIds!.mayReplace(sequence.idAndEpoch, code)
    }
  }

  #retry(queue: PartitionQueue, batch: Batch, error: Error): void {
    const { cluster, observer, countFailure } = this.#context
    observer?.onRetry(error, queue, batch.failures.count, !queue.isFailing)
    queue.isFailing = true
    this.#sends.noteFailure(error)
    const hasRetriesLeft = (each: Batch): boolean => {
      const last = countFailure(each.failures, error, queue.topic)
      if (last !== undefined) this.#giveUp(queue, each, last)
      return last === undefined
    }
    const isRetried = hasRetriesLeft(batch)
    // The failure also counts for the batches behind this one, or each would wait out its retries in turn.
    if (!queue.isBackingOff) queue.waiting = queue.waiting.filter(hasRetriesLeft)
    if (isRetried) queue.putBack(batch)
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

  #retireIfInDoubt({ idAndEpoch, isInDoubt, whole }: Batch, error: Error): void {
    if (isInDoubt || whole !== undefined) this.#producerIds?.retire(idAndEpoch!, error)
  }

  #giveUp(queue: PartitionQueue, batch: Batch, error: Error): void {
    // The other pieces must keep the producer id, and would reuse the sequence numbers of this one.
    if (batch.isInDoubt && batch.whole !== undefined) queue.markPiecesLost(error)
    this.#retireIfInDoubt(batch, error)
    this.#context.observer?.onGiveUp(error, queue)
    batch.fail(error)
  }
}

const sentBytesOf = (entries: Entry[]): number => entries.reduce((sum, each) => sum + each.batch.sentBytes, 0)

function errorAt({ topic, partition }: TopicOrPartition, code: number, reason?: string | null): ResponseError {
  const what = partition === undefined ? `topic ${topic}` : `topic ${topic}, partition ${partition}`
  return new ResponseError(code, what, reason, 'WRITE')
}

function refusalOf(entry: Entry, code: number, result: PartitionResponse | undefined): ResponseError {
  if (meaningOf(code) === 'too-large')
    return new ResponseError(code, `topic ${entry.topic}: a record of ${entry.batch.sentBytes} bytes`)
  return errorAt(entry, code, result?.recordErrors[0]?.batchIndexErrorMessage ?? result?.errorMessage)
}

/** The records of rejected sends are not written later. The other batches of the request are retried. */
function failIfAbandoned(entries: Entry[]): void {
  const abandoned = entries.find(each => each.batch.isAbandoned)
  if (abandoned !== undefined) throw errorAt(abandoned, ErrorCode.REQUEST_TIMED_OUT)
}
