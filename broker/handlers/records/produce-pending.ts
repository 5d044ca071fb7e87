// A Produce request between its appends and its response. The response is sent when all partitions are acknowledged, or
// when the request times out.
import { ACKS_ALL } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { AppendResult } from '../../../storage/log/log.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Waiter } from '../../partitions/partition/offset-waiters.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { PartitionResponse, ProduceRequest } from '../../partitions/produce-checks.ts'
import type { Deadline } from '../../runtime/deadlines.ts'
import { Later, type Releasable } from '../../runtime/later.ts'
import type { Response } from '../base/answer.ts'
import type { Services } from '../base/services.ts'
import {
  countFailures,
  emptyResponse,
  fail,
  leadersOf,
  refused,
  type TopicResponse,
  unacknowledged
} from './produce-responses.ts'
import { ProduceSender } from './produce-sender.ts'

/** The parts of the broker that a Produce request uses. */
export type Needs = Pick<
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
  | 'produceChecks'
>

export class Pending extends ProduceSender implements Releasable {
  readonly services: Needs
  readonly responses: TopicResponse[]
  readonly #acks: Acks[] = []
  /** Responses for partitions whose batches are not appended yet. */
  #unappended: Set<PartitionResponse> | null = null
  #remaining = 0
  #isSliced = false
  #later: Later<Response<typeof produce>> | null = null
  #deadline: Deadline | null = null

  constructor(request: ProduceRequest, context: RequestContext, services: Needs) {
    super(request, context, services.clock, services.produceChecks)
    this.responses = new Array(request.topicData.length)
    this.services = services
  }

  /** A request that only waits for followers needs its batches no more, because they read them from the log. */
  release(): boolean {
    if (this.#isSliced || this.forwarding?.holdsBatches || this.#unappended?.size) return false
    if (!this.#acks.every(each => each.isSynced)) return false
    for (const { partitionData } of this.request.topicData) for (const each of partitionData) each.records = null
    return true
  }

  /** Takes the result of an append, and waits for the acknowledgements that the client has asked for. */
  appended(response: PartitionResponse, partition: Partition, result: AppendResult): PartitionResponse {
    if (result.kind === 'refused') return refused(response, result, partition)
    const endOffset = result.lastOffset + 1
    if (result.kind === 'appended') {
      const counts = this.services.measures.topic(partition.topicPartition.topic)
      counts.recordsIn += endOffset - result.baseOffset
      counts.bytesIn += result.bytes
    }
    response.baseOffset = result.baseOffset
    response.logAppendTimeMs = result.logAppendTimeMs
    response.logStartOffset = partition.logStartOffset
    if (this.request.acks === 0) {
      this.forwarding?.watch(response, partition, partition.leaderEpoch, endOffset)
      return response
    }
    const awaited = new Acks(this, response, partition, endOffset)
    this.#acks.push(awaited)
    this.#remaining++
    if (this.request.acks === ACKS_ALL) partition.whenCommitted(endOffset, awaited)
    else partition.whenWritten(endOffset, awaited)
    return response
  }

  failed(response: PartitionResponse, error: Error): PartitionResponse {
    if (!isFailure(error)) this.services.logger.error({ err: error, api: produce.name }, 'request-failed')
    return fail(response, errorCodeOf(error), error.message)
  }

  /** Called whenever a response may have got an error. If its batch is forwarded, the other leader's result replaces it. */
  decided(response: PartitionResponse): PartitionResponse {
    const result = this.forwarding?.forward(response)
    if (!result) return response
    return this.#awaiting(response, result, written => Object.assign(response, emptyResponse(response.index), written))
  }

  /** Called if a batch cannot be appended at once, because its validation takes long, its transaction must be verified,
   *  or an earlier batch for the partition is still pending. */
  appending(response: PartitionResponse, partition: Partition, result: Promise<AppendResult>): PartitionResponse {
    return this.#awaiting(response, result, appended => this.appended(response, partition, appended))
  }

  #awaiting<T>(response: PartitionResponse, result: Promise<T>, onResult: (value: T) => void): PartitionResponse {
    this.#unappended ??= new Set()
    this.#unappended.add(response)
    this.#remaining++
    const done = (take: () => void): void => {
      if (!this.#unappended?.delete(response)) return // The response was already sent at the time limit.
      take()
      this.decided(response)
      this.partitionDone()
    }
    result.then(
      value => done(() => onResult(value)),
      error => done(() => this.failed(response, error))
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
    const { request, forwarding } = this.#pending
    const isAll = request.acks === ACKS_ALL
    if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER)
      forwarding?.noteUncommitted(this.#response, this.#leaderEpoch, this.#endOffset)
    if (errorCode !== ErrorCode.NONE) fail(this.#response, errorCode, undefined, this.#partition)
    else if (!isAll) forwarding?.watch(this.#response, this.#partition, this.#leaderEpoch, this.#endOffset)
    else if (this.#partition.hasTooFewReplicas) fail(this.#response, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
    this.#pending.decided(this.#response)
    this.#pending.partitionDone()
  }

  giveUp(): void {
    if (this.#isOver) return
    this.#isOver = true
    fail(this.#response, ErrorCode.REQUEST_TIMED_OUT)
  }
}
