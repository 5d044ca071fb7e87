// Produce, versions 3-13. Each partition succeeds or fails on its own. With acks=-1, the response waits until the high
// watermark includes the batch. With the default flush policy, every in-sync replica has then synced the batch. With
// acks=1, the response waits for the leader's write. With acks=0, there is no response. Version 8 names invalid records
// (KIP-467), version 10 the new leader (KIP-951), and version 13 uses topic ids. In a cluster, a batch of kafkajs that
// fails because a leader moves goes to features/kafkajs/forwarding/writes.ts.

import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { isTransactional } from '../../../protocol/records/batch.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import { readOnlyMessage } from '../../../replication/metadata/mirror-state.ts'
import type { AppendResult } from '../../../storage/log/log.ts'
import { usesZstd } from '../../../storage/log/write/validate.ts'
import { isInCluster } from '../../features/kafkajs/clients/surroundings.ts'
import { appendUnlessCopied } from '../../features/kafkajs/forwarding/copies.ts'
import { isPlain, type Write, type WriteResult } from '../../features/kafkajs/forwarding/writes.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import { CONDITIONAL_CLIENT_ID, type RequestContext } from '../../net/request-context.ts'
import { type AppendValid, appendNow } from '../../partitions/client-appends.ts'
import { appendIfAtEnd } from '../../partitions/conditional-appends.ts'
import type { Waiter } from '../../partitions/partition/offset-waiters.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { isInternalTopic, type Located } from '../../partitions/partitions.ts'
import type { Deadline } from '../../runtime/deadlines.ts'
import { Later, type Releasable } from '../../runtime/later.ts'
import { appendInTransaction } from '../../transactions/writes/transactional-append.ts'
import type { Answer, Response } from '../base/answer.ts'
import { type Check, divide, on } from '../base/check.ts'
import { endpointOf, type NodeEndpoint } from '../base/endpoints.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { ProduceSender } from './produce-sender.ts'
import { needsSlices, type Position, visitInSlices } from './produce-slices.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  | 'nodeId'
  | 'config'
  | 'hostGateway'
  | 'clock'
  | 'logger'
  | 'metadata'
  | 'partitions'
  | 'measures'
  | 'verification'
  | 'schemaChecks'
  | 'kafkajs'
  | 'softDeletedTopics'
>

type Request = RequestOf<typeof produce>
type TopicRequest = Request['topicData'][number]
type PartitionRequest = TopicRequest['partitionData'][number]
type PartitionResponse = Omit<ResponseOf<typeof produce>['responses'][number]['partitionResponses'][number], never>
interface TopicResponse {
  readonly name: string
  readonly topicId: string
  readonly partitionResponses: PartitionResponse[]
}

const ACKS_ALL = -1
const BATCH_HEADER_BYTES = 61
/** The first Produce version that may contain zstd batches. A client that uses an older version might not be able to
 *  read zstd back from the topic (KIP-110). */
const ZSTD_SINCE = 7
const WITHOUT_LOG_START: ReadonlySet<number> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.KAFKA_STORAGE_ERROR
])
/** Clients with this client id may write to internal topics (AdminUtils.ADMIN_CLIENT_ID). */
const ADMIN_CLIENT_ID = '__admin_client'

const NO_ERRORS: PartitionResponse['recordErrors'] = []
const NO_COPIES: PartitionResponse['copies'] = []
const TOPIC_IDS_SINCE = 13
const NO_LEADER: PartitionResponse['currentLeader'] = { leaderId: -1, leaderEpoch: -1 }
const NO_ENDPOINTS: NodeEndpoint[] = []

export const onProduce = handler({
  api: produce,
  permissions: {
    topic: on('TOPIC', 'WRITE'),
    transaction: on('TRANSACTIONAL_ID', 'WRITE', 'in a transaction')
  },
  guard: guardProduce,
  handle: (request, context, services: Needs) => {
    if (request.acks < -1 || request.acks > 1) return refuseAll(request, ErrorCode.INVALID_REQUIRED_ACKS)
    if (services.softDeletedTopics.outdatedProducers.refuses(request, context))
      return refuseAll(request, ErrorCode.LEADER_NOT_AVAILABLE)
    const pending = new Pending(request, context, services)
    const isSliced = needsSlices(request, context)
    for (let t = 0; t < request.topicData.length; t++) {
      const topic = request.topicData[t]!
      const partitionResponses = new Array<PartitionResponse>(topic.partitionData.length)
      pending.responses[t] = { name: topic.name, topicId: topic.topicId, partitionResponses }
      if (isSliced) continue
      for (let p = 0; p < partitionResponses.length; p++) {
        partitionResponses[p] = pending.forwardIfRefused(append(topic, topic.partitionData[p]!, pending))
      }
    }
    if (isSliced)
      pending.awaitSlices(
        visitInSlices(request, context, services.clock, at => pending.metered(() => appendAt(at, pending)))
      )
    return pending.answer()
  }
})

type ProduceCheck = Check<typeof produce, 'topic' | 'transaction'>

function guardProduce(request: RequestOf<typeof produce>, check: ProduceCheck): Answer<typeof produce> {
  const { transactionalId, topicData } = request
  if (transactionalId !== null && !check.has('transaction', transactionalId)) return producePartly(request, check)
  for (const topic of topicData) {
    const name = check.context.apiVersion < TOPIC_IDS_SINCE ? topic.name : check.nameOf(topic.topicId)
    if (name === null || !check.has('topic', name)) return producePartly(request, check)
  }
  return check.pass(request)
}

/**
 * The slow path of `guardProduce`, for a request that is at least partly refused. This path is a separate function so
 * that a fully authorized request is not copied and needs no promise.
 */
async function producePartly(request: RequestOf<typeof produce>, check: ProduceCheck) {
  const { transactionalId, topicData, acks } = request
  const isInTransaction = transactionalId !== null && hasTransactionalBatch(request)
  const ofAll = isInTransaction ? check.refusal('transaction', transactionalId) : ErrorCode.NONE
  const topics = divide(topicData, each => ofAll || check.topicRefusal('topic', each, TOPIC_IDS_SINCE), refusedTopic)
  const response = await check.responseTo({ ...request, topicData: topics.allowed })
  return acks === 0 ? unacknowledged(topics.merged([])) : { ...response, responses: topics.merged(response.responses) }
}

/** A Produce request that waits for acknowledgements. The response is sent when all partitions are acknowledged, or
 *  when the request times out. */
class Pending extends ProduceSender implements Releasable {
  readonly services: Needs
  readonly responses: TopicResponse[]
  readonly #acks: Acks[] = []
  /** Responses for partitions whose batches are not appended yet. */
  #unappended: Set<PartitionResponse> | null = null
  /** Copies of the batches that can still be forwarded. */
  #kept: Map<PartitionResponse, Write> | null = null
  #remaining = 0
  #isSliced = false
  #later: Later<Response<typeof produce>> | null = null
  #deadline: Deadline | null = null

  constructor(request: Request, context: RequestContext, services: Needs) {
    super(request, context, services.clock)
    this.responses = new Array(request.topicData.length)
    this.services = services
  }

  /** A request that only waits for followers needs its batches no more, because they read them from the log. Those of
   *  kafkajs stay: the leader may move before the followers have them, and they are then forwarded. */
  release(): boolean {
    if (this.#isSliced || this.#kept?.size || this.#unappended?.size) return false
    if (!this.#acks.every(each => each.isSynced)) return false
    for (const { partitionData } of this.request.topicData) for (const each of partitionData) each.records = null
    return true
  }

  /** Copies a batch of kafkajs before the log changes it. Returns true if it has to follow forwarded batches. */
  keep(response: PartitionResponse, topic: string, { records, copies }: PartitionRequest): boolean {
    const client = this.context.kafkajs
    if (client === undefined || records === null || !isInCluster(client.broker)) return false
    const { request } = this
    const sentMs = client.stamps.sentMs(this.context.arrivedMs)
    const deadlineMs = client.broker.clock.monotonicMs() + this.timeoutMs
    const write = {
      topic,
      partition: response.index,
      request,
      records: Buffer.from(records),
      copies,
      sentMs,
      deadlineMs
    }
    this.#kept ??= new Map()
    this.#kept.set(response, write)
    return !client.isForwarded && this.services.kafkajs.writes.hasEarlier(client, write)
  }

  /** Called while the response still has the offsets of the append. */
  noteAppended(response: PartitionResponse, leaderEpoch: number, endOffset: number): void {
    const write = this.#kept?.get(response)
    if (write === undefined || !isPlain(write.records)) return
    const { baseOffset, logAppendTimeMs, logStartOffset } = response
    write.copies = [...write.copies, { leaderEpoch, baseOffset, endOffset, logAppendTimeMs, logStartOffset }]
  }

  /** Called when a batch with acks=0 or 1 has succeeded. */
  watch(response: PartitionResponse, partition: Partition, leaderEpoch: number, endOffset: number): void {
    const client = this.context.kafkajs
    const write = this.#kept?.get(response)
    if (client === undefined || write === undefined || !partition.hasFollowers) return
    this.noteAppended(response, leaderEpoch, endOffset)
    this.services.kafkajs.writes.watch(client, write, partition, endOffset)
  }

  forwardIfRefused(response: PartitionResponse): PartitionResponse {
    const client = this.context.kafkajs
    const write = response.errorCode === ErrorCode.NONE ? undefined : this.#kept?.get(response)
    if (client === undefined || write === undefined) return response
    this.#kept?.delete(response)
    if (client.isForwarded) response.copies = [...write.copies]
    const result = this.services.kafkajs.writes.retry(client, write, response.errorCode)
    const take = (written: WriteResult) => Object.assign(response, emptyResponse(response.index), written)
    return result === null ? response : this.#awaiting(response, result, take)
  }

  acksOf(response: PartitionResponse, partition: Partition, endOffset: number): Acks {
    const awaited = new Acks(this, response, partition, endOffset)
    this.#acks.push(awaited)
    this.#remaining++
    return awaited
  }

  /** Called if a batch cannot be appended at once, because its validation takes long, its transaction must be verified,
   *  or an earlier batch for the partition is still pending. */
  appending(response: PartitionResponse, partition: Partition, result: Promise<AppendResult>): PartitionResponse {
    return this.#awaiting(response, result, appended => answered(response, appended, partition, this))
  }

  #awaiting<T>(response: PartitionResponse, result: Promise<T>, onResult: (value: T) => void): PartitionResponse {
    this.#unappended ??= new Set()
    this.#unappended.add(response)
    this.#remaining++
    const done = (take: () => void): void => {
      if (!this.#unappended?.delete(response)) return // The response was already sent at the time limit.
      take()
      this.forwardIfRefused(response)
      this.partitionDone()
    }
    result.then(
      value => done(() => onResult(value)),
      error => done(() => failed(response, error, this))
    )
    return response
  }

  answer(): Response<typeof produce> | Later<Response<typeof produce>> {
    if (this.#remaining === 0) return this.#response()
    this.#later = new Later()
    this.#later.releasable = this
    if (!this.#isSliced) this.#setDeadline()
    return this.#later
  }

  /** The request is appended over several turns. Its timeout begins after them. */
  awaitSlices(appended: Promise<void>): void {
    this.#isSliced = true
    this.#remaining++
    const onAppended = (): void => {
      this.#isSliced = false
      this.#setDeadline()
      this.partitionDone()
    }
    appended.then(onAppended, error => this.#later?.fail(error))
  }

  #setDeadline(): void {
    // With acks=0, a timeout would close the connection, and take batches that are still to be stored out of its account.
    if (this.request.acks === 0) return
    const { partitions } = this.services
    if (this.#unappended !== null) this.beginTimeout()
    this.#deadline = partitions.deadlines.add(this.timeoutMs, () => {
      this.hasTimedOut = true
      partitions.appends.dropBatchesOf(this)
      for (const each of this.#acks) each.giveUp()
      for (const each of this.#unappended ?? []) fail(each, ErrorCode.REQUEST_TIMED_OUT)
      this.#unappended = null
      this.#end()
    })
  }

  /** Called when one partition has succeeded or failed. */
  partitionDone(): void {
    if (--this.#remaining > 0 || this.#later === null) return
    if (this.#deadline !== null) this.services.partitions.deadlines.cancel(this.#deadline)
    this.#end()
  }

  #end(): void {
    let response: Response<typeof produce>
    try {
      response = this.#response()
    } catch (error) {
      this.#later?.fail(error)
      return
    }
    this.#later?.settle(response)
  }

  #response(): Response<typeof produce> {
    const { responses, context, services } = this
    countFailures(responses, services)
    if (this.request.acks === 0) return unacknowledged(responses)
    return { responses, nodeEndpoints: leadersOf(responses, context, services) }
  }
}

/** Waits for the acknowledgements of one partition. */
class Acks implements Waiter {
  readonly #pending: Pending
  readonly #response: PartitionResponse
  readonly #partition: Partition
  readonly #leaderEpoch: number
  readonly #endOffset: number
  #isOver = false

  constructor(pending: Pending, response: PartitionResponse, partition: Partition, endOffset: number) {
    this.#pending = pending
    this.#response = response
    this.#partition = partition
    this.#leaderEpoch = partition.leaderEpoch
    this.#endOffset = endOffset
  }

  get isSynced(): boolean {
    return this.#isOver || this.#partition.log.syncedEndOffset >= this.#endOffset
  }

  done(errorCode: number): void {
    if (this.#isOver) return
    this.#isOver = true
    const isAll = this.#pending.request.acks === ACKS_ALL
    if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER)
      this.#pending.noteAppended(this.#response, this.#leaderEpoch, this.#endOffset)
    if (errorCode !== ErrorCode.NONE) fail(this.#response, errorCode, undefined, this.#partition)
    else if (!isAll) this.#pending.watch(this.#response, this.#partition, this.#leaderEpoch, this.#endOffset)
    else if (this.#partition.hasTooFewReplicas) fail(this.#response, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
    this.#pending.forwardIfRefused(this.#response)
    this.#pending.partitionDone()
  }

  giveUp(): void {
    if (this.#isOver) return
    this.#isOver = true
    fail(this.#response, ErrorCode.REQUEST_TIMED_OUT)
  }
}

function appendAt({ topicAt, partitionAt }: Position, pending: Pending): void {
  const topic = pending.request.topicData[topicAt]!
  const sent = topic.partitionData[partitionAt]!
  pending.responses[topicAt]!.partitionResponses[partitionAt] =
    pending.mayBeDropped && pending.isGone
      ? fail(emptyResponse(sent.index), ErrorCode.REQUEST_TIMED_OUT)
      : pending.forwardIfRefused(append(topic, sent, pending))
}

function append(topic: TopicRequest, sent: PartitionRequest, pending: Pending): PartitionResponse {
  const { index, records } = sent
  const { request, context, services } = pending
  const byId = context.apiVersion >= TOPIC_IDS_SINCE
  const located = services.partitions.locate(byId ? null : topic.name, byId ? topic.topicId : null, index)
  const response = emptyResponse(index)
  if (pending.keep(response, located.topic, sent)) return fail(response, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  if (located.errorCode === ErrorCode.NONE || located.errorCode === ErrorCode.KAFKA_STORAGE_ERROR) {
    services.measures.topic(located.topic).produceRequests++
  }
  const refusal = refusalOf(located, records, pending)
  if (refusal !== null) return fail(response, refusal.errorCode, refusal.message, located)
  const { partition } = located as { partition: Partition }
  if (request.acks === ACKS_ALL && partition.hasTooFewWritableReplicas)
    return fail(response, ErrorCode.NOT_ENOUGH_REPLICAS)
  const admission = services.kafkajs.writers.admit(partition, records as Buffer, context)
  if (admission !== ErrorCode.NONE) return fail(response, admission)
  const appendValid = appendOf(records as Buffer, sent, pending)
  // A staged topic gets records that another topic has accepted, and its name has no subjects.
  const isUnchecked = partition.log.config.schemaChecks === undefined || partition.clientRules.isStaged
  const check = isUnchecked ? null : services.schemaChecks
  try {
    const result = services.partitions.appends.append({
      partition,
      records: records as Buffer,
      clock: services.clock,
      sender: pending,
      append: appendValid,
      check
    })
    return result instanceof Promise
      ? pending.appending(response, partition, result)
      : answered(response, result, partition, pending)
  } catch (error) {
    if (!isFailure(error)) throw error
    return failed(response, error, pending)
  }
}

function appendOf(records: Buffer, { copies }: PartitionRequest, pending: Pending): AppendValid {
  const { request, context, services } = pending
  if (request.transactionalId !== null && isTransactional(records, 0))
    return appendInTransaction(request.transactionalId, context.apiVersion, services.verification, (partition, batch) =>
      services.partitions.appends.appendAfterWait(partition, batch, pending)
    )
  if (context.clientId === CONDITIONAL_CLIENT_ID) return appendIfAtEnd(records)
  if (context.kafkajs !== undefined && copies.length > 0) return appendUnlessCopied(copies)
  return appendNow
}

function answered(
  response: PartitionResponse,
  result: AppendResult,
  partition: Partition,
  pending: Pending
): PartitionResponse {
  return result.kind === 'refused'
    ? refused(response, result, partition)
    : accepted(response, result, partition, pending.request.acks, pending)
}

function failed(response: PartitionResponse, error: Error, { services }: Pending): PartitionResponse {
  if (!isFailure(error)) services.logger.error({ err: error, api: produce.name }, 'request-failed')
  return fail(response, errorCodeOf(error), error.message)
}

function refusalOf(
  located: Located,
  records: Buffer | null,
  { request, context }: Pending
): { errorCode: number; message?: string } | null {
  if (located.partition === null) return located
  const { mirror } = located.partition
  if (mirror !== null) return { errorCode: ErrorCode.POLICY_VIOLATION, message: readOnlyMessage(located.topic, mirror) }
  if (isInternalTopic(located.topic) && context.clientId !== ADMIN_CLIENT_ID) {
    return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, message: `only the broker may write to ${located.topic}` }
  }
  if (records === null || records.length < BATCH_HEADER_BYTES) {
    return {
      errorCode: ErrorCode.INVALID_RECORD,
      message: 'a produce request must contain exactly one complete record batch'
    }
  }
  if (context.apiVersion < ZSTD_SINCE && usesZstd(records)) {
    return { errorCode: ErrorCode.UNSUPPORTED_COMPRESSION_TYPE }
  }
  if (request.transactionalId === null && isTransactional(records, 0)) {
    const message = 'a request with a transactional batch needs a transactional id'
    return { errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, message }
  }
  return null
}

function accepted(
  response: PartitionResponse,
  result: Exclude<AppendResult, { kind: 'refused' }>,
  partition: Partition,
  acks: number,
  pending: Pending
): PartitionResponse {
  if (result.kind === 'appended') {
    const counts = pending.services.measures.topic(partition.topicPartition.topic)
    counts.recordsIn += result.lastOffset - result.baseOffset + 1
    counts.bytesIn += result.bytes
  }
  response.baseOffset = result.baseOffset
  response.logAppendTimeMs = result.logAppendTimeMs
  response.logStartOffset = partition.logStartOffset
  if (acks === 0) {
    pending.watch(response, partition, partition.leaderEpoch, result.lastOffset + 1)
    return response
  }
  const awaited = pending.acksOf(response, partition, result.lastOffset + 1)
  if (acks === ACKS_ALL) partition.whenCommitted(result.lastOffset + 1, awaited)
  else partition.whenWritten(result.lastOffset + 1, awaited)
  return response
}

/** Counts the failed partitions in the topic metrics. NOT_LEADER_OR_FOLLOWER is not counted, because the client just
 *  retries at the new leader. */
function countFailures(responses: readonly TopicResponse[], { metadata, measures }: Needs): void {
  for (const { name, topicId, partitionResponses } of responses) {
    for (const { errorCode } of partitionResponses) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) continue
      const { topicsByName, topicsById } = metadata.image
      const topic = name === '' ? topicsById.get(topicId) : topicsByName.get(name)
      if (topic !== undefined) measures.topic(topic.name).failedProduceRequests++
    }
  }
}

/** Fills in the response for a refused batch. The response includes the log start offset, which an idempotent producer
 *  needs (KIP-360). The offset is -1 if the batch was refused before it reached the log
 *  (ReplicaManager.appendToLocalLog). */
function refused(
  response: PartitionResponse,
  result: AppendResult & { kind: 'refused' },
  partition: Partition
): PartitionResponse {
  response.recordErrors = result.recordErrors.map(each => ({ ...each }))
  fail(response, result.errorCode, result.errorMessage ?? undefined)
  if (!WITHOUT_LOG_START.has(result.errorCode)) response.logStartOffset = partition.logStartOffset
  return response
}

/** `leader` is the new leader, if this broker knows it. */
function fail(
  response: PartitionResponse,
  errorCode: number,
  message?: string,
  leader?: { readonly leaderId: number; readonly leaderEpoch: number }
): PartitionResponse {
  response.errorCode = errorCode
  response.baseOffset = -1
  response.logAppendTimeMs = -1
  response.logStartOffset = -1
  response.errorMessage = message ?? errorMessage(errorCode)
  if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && leader) {
    response.currentLeader = { leaderId: leader.leaderId, leaderEpoch: leader.leaderEpoch }
  }
  return response
}

function emptyResponse(index: number): PartitionResponse {
  return {
    index,
    errorCode: ErrorCode.NONE,
    baseOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset: -1,
    recordErrors: NO_ERRORS,
    errorMessage: null,
    currentLeader: NO_LEADER,
    copies: NO_COPIES
  }
}

/** With acks=0 there is no response, so an error is signalled by closing the connection. That makes the client refresh
 *  its metadata. */
function unacknowledged(responses: readonly { partitionResponses: readonly PartitionResponse[] }[]): null {
  const failed = responses.flatMap(topic => topic.partitionResponses).find(each => each.errorCode !== ErrorCode.NONE)
  if (failed) throw new MoldauError('ERR_CLOSED', `a produce with acks=0 failed: ${failed.errorMessage}`)
  return null
}

function hasTransactionalBatch({ topicData }: Request): boolean {
  const isInTransaction = ({ records }: PartitionRequest): boolean =>
    records !== null && records.length >= BATCH_HEADER_BYTES && isTransactional(records, 0)
  return topicData.some(({ partitionData }) => partitionData.some(isInTransaction))
}

function refusedTopic({ name, topicId, partitionData }: TopicRequest, errorCode: number): TopicResponse {
  return { name, topicId, partitionResponses: partitionData.map(each => fail(emptyResponse(each.index), errorCode)) }
}

function refuseAll(request: Request, errorCode: number): Response<typeof produce> {
  const responses = request.topicData.map(topic => refusedTopic(topic, errorCode))
  return request.acks === 0 ? unacknowledged(responses) : { responses }
}

/** Returns the addresses of the new leaders that the response names. */
function leadersOf(responses: readonly TopicResponse[], context: RequestContext, services: Needs): NodeEndpoint[] {
  let ids: Set<number> | null = null
  for (const { partitionResponses } of responses) {
    for (const { currentLeader } of partitionResponses) {
      if (currentLeader.leaderId >= 0) ids = (ids ?? new Set()).add(currentLeader.leaderId)
    }
  }
  return ids === null ? NO_ENDPOINTS : [...ids].flatMap(id => endpointOf(id, context, services) ?? [])
}
