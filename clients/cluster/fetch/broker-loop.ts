// The fetch loop for one broker. It has one request in flight, and runs while any of its partitions has free buffer space.

import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { keyOf } from '../by-topic.ts'
import { askForMetadata, type Cluster } from '../cluster.ts'
import type { Connection } from '../connection.ts'
import { isTransient, mayPass, ResponseError } from '../errors.ts'
import { pause } from '../pause.ts'
import { TransferSize } from '../transfer-size.ts'
import { ignore, pauseMsAfter, SILENCE_MS, whileSilent } from '../waiting.ts'
import { CorruptBatch, type PartitionBuffer } from './partition-buffer.ts'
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
type PartitionResponse = Response['responses'][number]['partitions'][number]

/** The newest version with topic names. */
export const FETCH_BY_NAME = 12
const FETCH_BY_ID = 13
/** Waiting this long for an open request is cheaper than reconnecting. */
const TOLERATED_WAIT_MS = 50
/** A slow link or a quota limits a response to no less than this. */
const LEAST_RESPONSE_BYTES = 64 * 1024
/** A response of up to this size may be a single batch, which a smaller request would get too. */
const BATCH_BYTES = 1024 * 1024
/** A larger response is given up for a smaller one if it has been arriving for this many checks, which is 4 s. */
const SLOW_CHECKS = 8
/** About what a fast reader handles. More than that per round trip gains nothing, and larger buffers cost CPU time. */
const READER_BYTES_PER_MS = 400_000
const FENCED_RESPONSES = 4
const NO_SESSION = { sessionEpoch: -1 }
const SESSION_ERRORS: number[] = [ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH]

export interface FetchOptions extends FetchSizes {
  readonly cluster: Cluster
  readonly isolationLevel: number
  /** For one of many brief readers of a cluster. It opens no fetch session, and leaves the connections open at its end. */
  readonly sharesConnections?: boolean
}

export interface FetchRetry {
  readonly error: Error
  readonly nodeId: number
  readonly buffers: readonly PartitionBuffer[]
  /** The number of earlier failures in a row. */
  readonly failures: number
  /** Set if the broker has responded with an error for one partition. */
  readonly response: PartitionResponse | undefined
}

export interface FetchObserver {
  /** The buffer has got records or a failure. */
  onFetched(buffer: PartitionBuffer): void
  /** A whole request has failed, and a retry cannot help. */
  onFailure(error: unknown): void
  /** Retries go on until the reader closes the fetcher. */
  onRetry(retry: FetchRetry): void
  onRequest?(nodeId: number): void
  onResponse?(nodeId: number, durationMs: number): void
}

export interface LoopOwner {
  readonly observer: FetchObserver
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
  readonly #size = new TransferSize(LEAST_RESPONSE_BYTES)
  #open: { plan?: Plan; connection: Connection } | undefined
  #receivingChecks = 0
  /** When the broker should have responded. */
  #dueMs = 0
  #isRunning = false
  #wasAborted = false
  /** Responses with FENCED_LEADER_EPOCH since the metadata was loaded from this broker. */
  #fencedResponses = 0
  #roundTripMs = 0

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

  get isReceiving(): boolean {
    return this.#open?.connection.isReceiving === true
  }

  get isThrottled(): boolean {
    return this.#open?.connection.isThrottled === true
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
    const linkBytes = Math.min(this.#size.bytes, this.#roundTripMs * READER_BYTES_PER_MS)
    const budget = { memoryBytes: shareBytes, linkBytes, responseBytes: this.#size.limitBytes, waitMs }
    return planFetch(this.#targets, this.#options, budget, performance.now())
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    for (let failures = 0; this.#plan() !== undefined;) {
      this.#wasAborted = false
      try {
        await whileSilent(this.#fetch(), () => this.#checkOverdue())
        failures = 0
      } catch (error) {
        this.#open = undefined
        this.#session.reset()
        if (this.#wasAborted || this.#targets.size === 0) continue
        if (!mayPass(error)) {
          this.#owner.observer.onFailure(error)
          break
        }
        const targets = [...this.#targets.values()]
        const wanted = targets.filter(each => isFetchable(each, this.#options))
        if (wanted.length > 0) this.#noteRetry(wanted, error as Error, failures)
        await this.#recover(targets, ++failures)
      }
    }
    this.#isRunning = false
  }

  #noteRetry(targets: Target[], error: Error, failures: number, response?: PartitionResponse): void {
    const buffers = targets.map(each => each.buffer)
    for (const each of buffers) each.failingSinceMs ??= performance.now()
    this.#owner.observer.onRetry({ error, nodeId: this.#nodeId, buffers, failures, response })
  }

  async #checkOverdue(): Promise<void> {
    const isLarge = (this.#open?.plan?.maxBytes ?? 0) > Math.max(BATCH_BYTES, this.#options.minBytes)
    // If a link falls to 200 KB/s, a response of 10 MB delivers its first record after 50 s, and one of 1 MB after 5 s.
    if (this.isReceiving && ++this.#receivingChecks >= SLOW_CHECKS) this.#size.shrink()
    if (isLarge && this.#receivingChecks >= SLOW_CHECKS) this.abort()
    else if (performance.now() < this.#dueMs + SILENCE_MS / 2) return
    else if (this.#targets.size === 0 && !this.#options.sharesConnections) this.abort()
    else await this.#options.cluster.refreshIfOlder()
  }

  async #fetch(): Promise<void> {
    const { cluster, isolationLevel, sharesConnections } = this.#options
    const { observer } = this.#owner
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
      ...(sharesConnections && NO_SESSION),
      isolationLevel,
      rackId: this.#owner.replicas.rackId
    }
    this.#open = { plan, connection }
    this.#receivingChecks = 0
    const sentMs = performance.now()
    this.#dueMs = sentMs + plan.maxWaitMs
    observer.onRequest?.(this.#nodeId)
    const timeoutMs = plan.maxWaitMs + cluster.transport.requestTimeoutMs
    const response = await connection.send(fetch, request, {
      upTo: hasIds(wanted) ? FETCH_BY_ID : FETCH_BY_NAME,
      timeoutMs
    })
    this.#open = undefined
    this.#roundTripMs = connection.roundTripMs
    if (response.throttleTimeMs > 0) this.#size.noteThrottle(plan.maxBytes)
    else this.#size.noteTransfer(recordBytesOf(response), performance.now() - sentMs, plan.maxWaitMs)
    observer.onResponse?.(this.#nodeId, Date.now() - startMs)
    if (response.errorCode === ErrorCode.NONE) this.#accept(response, plan)
    else if (SESSION_ERRORS.includes(response.errorCode) && request.sessionEpoch > 0) this.#session.confirm(wanted, 0)
    else throw new ResponseError(response.errorCode, `broker ${this.#nodeId}`)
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
    for (const each of buffers) if (each.failure !== undefined) this.#owner.observer.onFetched(each)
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
          if (this.#isTransient(target, fetched)) failed.push(target)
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

  #store(target: Target, fetched: PartitionResponse): void {
    const { buffer } = target
    const { fetchOffset } = buffer
    target.failures = 0
    buffer.failingSinceMs = undefined
    buffer.highWatermark = fetched.highWatermark
    buffer.lastStableOffset = fetched.lastStableOffset
    buffer.readableEnd =
      this.#options.isolationLevel === READ_COMMITTED ? buffer.lastStableOffset : buffer.highWatermark
    if (!fetched.records?.length) return
    this.#owner.activeMs = performance.now()
    buffer.append(fetched.records, fetched.abortedTransactions)
    // The others come first in the next full request, because the first partitions can fill the response (KIP-74).
    if (buffer.fetchOffset !== fetchOffset && this.#targets.delete(buffer.key)) this.#targets.set(buffer.key, target)
    this.#owner.observer.onFetched(buffer)
  }

  /** Passes any other error to the reader. */
  #isTransient(target: Target, response: PartitionResponse): boolean {
    const { buffer, failures } = target
    const { errorCode } = response
    const error = new ResponseError(errorCode, `topic ${buffer.topic}, partition ${buffer.partition}`, null, 'READ')
    const isCorrupt = errorCode === ErrorCode.CORRUPT_MESSAGE
    if (this.#options.cluster.leaderOf(buffer) !== this.#nodeId || (isTransient(errorCode) && !isCorrupt)) {
      this.#noteRetry([target], error, failures, response)
      return true
    }
    buffer.failure = isCorrupt ? new CorruptBatch(buffer, buffer.fetchOffset!, 'the broker cannot read it') : error
    this.#owner.observer.onFetched(buffer)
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
