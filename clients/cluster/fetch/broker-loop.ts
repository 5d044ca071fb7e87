// The fetch loop for one broker. It has one request in flight, and runs while any of its partitions has free buffer space.
import type { Logger } from 'kafkajs'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { Cluster } from '../../kafkajs/cluster.ts'
import type { Failure } from '../../kafkajs/errors.ts'
import { errorOf, kafkajsErrorOf } from '../../kafkajs/errors.ts'
import type { Emitter } from '../../kafkajs/hooks/internals.ts'
import { logRetry } from '../../kafkajs/quiet-logger.ts'
import { keyOf } from '../by-topic.ts'
import { askForMetadata } from '../cluster.ts'
import type { Connection } from '../connection.ts'
import { isTransient, mayPass, ResponseError } from '../errors.ts'
import { pause } from '../pause.ts'
import { ignore, pauseMsAfter, SILENCE_MS, whileSilent } from '../waiting.ts'
import { corruptionAt, type PartitionBuffer } from './partition-buffer.ts'
import {
  type FetchSizes,
  IDLE_WAIT_MS,
  isFetchable,
  LONGEST_WAIT_MS,
  type Plan,
  planFetch,
  type Target
} from './plan.ts'
import type { ReadReplicas } from './read-replicas.ts'
import { FetchSession, hasIds } from './session.ts'
import { checkTruncation, leaderEpochOf } from './truncation.ts'

type Response = ResponseOf<typeof fetch>

/** The newest version with topic names. */
const FETCH_BY_NAME = 12
const FETCH_BY_ID = 13
/** Waiting this long for an open request is cheaper than reconnecting. */
const TOLERATED_WAIT_MS = 50
/** The part of the timeout that a backlog's response may take at the measured bandwidth. */
const TRANSFER_SHARE = 1 / 15
/** About what a fast reader handles. More than that per round trip gains nothing, and larger buffers cost CPU time. */
const READER_BYTES_PER_MS = 400_000
const FENCED_RESPONSES = 4
const SESSION_ERRORS: number[] = [ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH]

export interface FetchOptions extends FetchSizes {
  readonly cluster: Cluster
  readonly logger: Logger
  readonly emitter: Emitter
  readonly isolationLevel: number
  /** The shortest timeout that a slow response could exceed. */
  readonly timeoutMs: number
  /** The buffer has got records or a failure. */
  onFetched(buffer: PartitionBuffer): void
  /** A whole request has failed, and a retry cannot help. */
  onFailure(error: Failure): void
}

export interface LoopOwner {
  readonly replicas: ReadReplicas
  /** The memory limit for one broker. */
  readonly shareBytes: number
  readonly isIdle: boolean
  /** When records last arrived, or the reader interrupted an idle fetch. */
  activeMs: number
  route(): void
}

export class BrokerLoop {
  readonly #nodeId: number
  readonly #options: FetchOptions
  readonly #owner: LoopOwner
  readonly #targets = new Map<string, Target>()
  readonly #session = new FetchSession()
  #open: { plan?: Plan; connection: Connection } | undefined
  /** When the broker should have responded. */
  #dueMs = 0
  #isRunning = false
  #wasAborted = false
  /** Responses with FENCED_LEADER_EPOCH since the metadata was loaded from this broker. */
  #fencedResponses = 0
  #linkBytes = 0

  constructor(nodeId: number, options: FetchOptions, owner: LoopOwner) {
    this.#nodeId = nodeId
    this.#options = options
    this.#owner = owner
  }

  add(buffer: PartitionBuffer): void {
    const target = { buffer, failures: 0, isBackingOff: false, omittedSinceMs: undefined }
    this.#targets.set(buffer.key, target)
    // A failover or rebalance is rare enough to be worth a new connection.
    if (this.#isKeptWaiting(target)) this.abort()
  }

  #isKeptWaiting(target: Target): boolean {
    const { key, fetchOffset } = target.buffer
    const isAsked = this.#open?.plan?.wanted.get(key)?.fetchOffset === fetchOffset
    return !isAsked && isFetchable(target, this.#options) && this.#dueMs > performance.now() + TOLERATED_WAIT_MS
  }

  remove(buffer: PartitionBuffer): void {
    this.#targets.delete(buffer.key)
  }

  /** The protocol cannot cancel a fetch, so this closes its connection. */
  abort(): void {
    if (this.#open === undefined) return
    this.#wasAborted = true
    this.#open.connection.abandon()
    this.#open = undefined
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  wakeFor({ key }: PartitionBuffer): void {
    const isIdleFetch = (this.#open?.plan?.maxWaitMs ?? 0) > LONGEST_WAIT_MS && this.#options.minBytes <= 1
    if (isIdleFetch && this.#isKeptWaiting(this.#targets.get(key)!)) {
      this.#owner.activeMs = performance.now()
      this.abort()
    }
    this.wake()
  }

  wake(): void {
    if (!this.#isRunning) void this.#run()
  }

  #plan(): Plan | undefined {
    const { shareBytes, isIdle } = this.#owner
    const waitMs = isIdle ? IDLE_WAIT_MS : LONGEST_WAIT_MS
    const budget = { memoryBytes: shareBytes, linkBytes: this.#linkBytes, waitMs }
    return planFetch(this.#targets, this.#options, budget, performance.now())
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    for (let failures = 0; this.#plan() !== undefined; ) {
      this.#wasAborted = false
      try {
        await whileSilent(this.#fetch(), () => this.#checkOverdue())
        failures = 0
      } catch (error) {
        this.#open = undefined
        this.#linkBytes = 0
        this.#session.reset()
        if (this.#wasAborted || this.#targets.size === 0) continue
        if (!mayPass(error)) {
          this.#options.onFailure(kafkajsErrorOf(error))
          break
        }
        const topic = this.#targets.values().next().value!.buffer.topic
        logRetry(this.#options.logger, failures, kafkajsErrorOf(error), { nodeId: this.#nodeId, topic })
        await this.#recover([...this.#targets.values()], ++failures)
      }
    }
    this.#isRunning = false
  }

  async #checkOverdue(): Promise<void> {
    if (performance.now() < this.#dueMs + SILENCE_MS / 2) return
    if (this.#targets.size === 0) this.abort()
    else await this.#options.cluster.refreshIfOlder()
  }

  async #fetch(): Promise<void> {
    const { cluster, emitter, isolationLevel } = this.#options
    const nodeId = String(this.#nodeId)
    const startMs = Date.now()
    this.#dueMs = performance.now()
    const connection = await cluster.connectionTo(this.#nodeId, 'fetch')
    while (this.#unchecked().length > 0) await this.#checkTruncation(connection)
    const plan = this.#plan()
    if (plan === undefined) return
    const { wanted, ...sizes } = plan
    const request = {
      ...sizes,
      ...this.#session.fieldsFor(wanted),
      isolationLevel,
      rackId: this.#owner.replicas.rackId
    }
    this.#open = { plan, connection }
    const sentMs = performance.now()
    this.#dueMs = sentMs + plan.maxWaitMs
    emitter.emit('consumer.fetch_start', { nodeId })
    const timeoutMs = plan.maxWaitMs + cluster.transport.requestTimeoutMs
    const response = await connection.send(fetch, request, {
      upTo: hasIds(wanted) ? FETCH_BY_ID : FETCH_BY_NAME,
      timeoutMs
    })
    this.#open = undefined
    // A lower bound, because the broker may have waited for records.
    const bytesPerMs = recordBytesOf(response) / Math.max(performance.now() - sentMs, 1)
    const timelyBytes = bytesPerMs * this.#options.timeoutMs * TRANSFER_SHARE
    this.#linkBytes = Math.min(timelyBytes, connection.roundTripMs * READER_BYTES_PER_MS)
    // kafkajs always reports 0 batches.
    emitter.emit('consumer.fetch', { numberOfBatches: 0, duration: Date.now() - startMs, nodeId })
    if (response.errorCode === ErrorCode.NONE) this.#accept(response, plan)
    else if (SESSION_ERRORS.includes(response.errorCode) && request.sessionEpoch > 0) this.#session.confirm(wanted, 0)
    else throw new ResponseError(response.errorCode, `broker ${nodeId}`)
    // The refresh has not brought the epoch that this broker has: the others lag, or their response is overdue.
    if (this.#fencedResponses < FENCED_RESPONSES) return
    this.#fencedResponses = 0
    cluster.accept(await askForMetadata(connection, [...cluster.targetTopics]))
  }

  #unchecked(): PartitionBuffer[] {
    const buffers: PartitionBuffer[] = []
    for (const target of this.#targets.values()) {
      const { buffer } = target
      if (buffer.checkedEpoch !== leaderEpochOf(this.#options.cluster, buffer) && isFetchable(target, this.#options))
        buffers.push(buffer)
    }
    return buffers
  }

  async #checkTruncation(connection: Connection): Promise<void> {
    const buffers = this.#unchecked()
    this.#open = { connection }
    const unanswered = await checkTruncation(this.#options.cluster, connection, buffers)
    this.#open = undefined
    for (const each of buffers) if (each.failure !== undefined) this.#options.onFetched(each)
    const targets = unanswered.flatMap(each => this.#targets.get(each.key) ?? [])
    if (targets.length > 0) void this.#backOff(targets)
  }

  #accept({ sessionId, responses }: Response, { wanted }: Plan): void {
    this.#session.confirm(wanted, sessionId)
    if (responses.some(({ partitions }) => partitions.some(each => each.errorCode === ErrorCode.FENCED_LEADER_EPOCH)))
      this.#fencedResponses++
    const failed: Target[] = []
    let isRedirected = false
    const names = new Map<string | undefined, string>()
    for (const each of wanted.values()) names.set(each.topicId, each.topic)
    for (const { topic: name, topicId, partitions } of responses) {
      const topic = names.get(topicId) ?? name
      for (const fetched of partitions) {
        const key = keyOf({ topic, partition: fetched.partitionIndex })
        const target = this.#targets.get(key)
        const asked = wanted.get(key)
        // The partition has moved to another broker, offset or topic since the request.
        if (target === undefined || asked === undefined) continue
        if (target.buffer.fetchOffset !== asked.fetchOffset || target.buffer.topicId !== asked.topicId) continue
        if (fetched.errorCode !== ErrorCode.NONE) {
          if (this.#isTransient(target, fetched.errorCode)) failed.push(target)
        } else if (fetched.preferredReadReplica >= 0 && fetched.preferredReadReplica !== this.#nodeId) {
          this.#owner.replicas.prefer(target.buffer, fetched.preferredReadReplica)
          isRedirected = true
        } else this.#store(target, fetched)
      }
    }
    for (const { buffer } of this.#targets.values()) {
      const isStill = buffer.skipped.length > 0 && buffer.fetchOffset === wanted.get(buffer.key)?.fetchOffset
      if (isStill) buffer.fetchSize.noteResponse(0, 0)
    }
    if (isRedirected) this.#owner.route()
    if (failed.length > 0) void this.#backOff(failed)
  }

  #store(target: Target, fetched: Response['responses'][number]['partitions'][number]): void {
    const { buffer } = target
    const { fetchOffset } = buffer
    target.failures = 0
    buffer.highWatermark = fetched.highWatermark
    buffer.lastStableOffset = fetched.lastStableOffset
    buffer.readableEnd =
      this.#options.isolationLevel === READ_COMMITTED ? buffer.lastStableOffset : buffer.highWatermark
    if (!fetched.records?.length) return
    this.#owner.activeMs = performance.now()
    buffer.append(fetched.records, fetched.abortedTransactions)
    // The others come first in the next full request, because the first partitions can fill the response (KIP-74).
    if (buffer.fetchOffset !== fetchOffset && this.#targets.delete(buffer.key)) this.#targets.set(buffer.key, target)
    this.#options.onFetched(buffer)
  }

  /** Passes any other error to the reader. */
  #isTransient({ buffer, failures }: Target, code: number): boolean {
    const { cluster, logger, onFetched } = this.#options
    const { topic, partition, fetchOffset: offset } = buffer
    const error = errorOf(code)
    if (code === ErrorCode.KAFKA_STORAGE_ERROR || code === ErrorCode.UNKNOWN_SERVER_ERROR)
      logger.warn(`A partition cannot be read: ${error.message}`, { topic, partition, offset: String(offset) })
    else logRetry(logger, failures, error, { topic, partition })
    const isCorrupt = code === ErrorCode.CORRUPT_MESSAGE
    if (cluster.leaderOf(buffer) !== this.#nodeId || (isTransient(code) && !isCorrupt)) return true
    buffer.failure = isCorrupt ? corruptionAt(buffer, offset!, 'the broker cannot read it') : error
    onFetched(buffer)
    return false
  }

  async #backOff(targets: Target[]): Promise<void> {
    let failures = Number.POSITIVE_INFINITY
    for (const each of targets) {
      each.isBackingOff = true
      failures = Math.min(failures, ++each.failures)
    }
    await this.#recover(targets, failures)
    for (const each of targets) each.isBackingOff = false
    this.wake()
  }

  /** New metadata moves partitions to other loops. */
  async #recover(targets: Target[], failures: number): Promise<void> {
    const pauseMs = pauseMsAfter(failures)
    if (this.#targets.size > 0) this.#options.cluster.refreshIfOlder(pauseMs / 2).catch(ignore)
    for (const { buffer } of targets) this.#owner.replicas.avoid(buffer)
    this.#owner.route()
    await pause(pauseMs)
  }
}

function recordBytesOf({ responses }: Response): number {
  let bytes = 0
  for (const { partitions } of responses) for (const each of partitions) bytes += each.records?.length ?? 0
  return bytes
}
