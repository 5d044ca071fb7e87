// A share session: the connection on which a worker fetches from one leader and sends acknowledgements to that leader.
// The leader releases the session's locks when the connection ends. If the leader pipelines (protocol/EXTENSIONS.md), a
// request can follow a long poll, which it ends. Any other leader has at most one request in flight.

import type { Address, Network } from '../../broker/net/network.ts'
import type { Clock } from '../../broker/runtime/clock.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { shareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { shareFetch, WITHDRAWN_FETCHES_MAX } from '../../protocol/messages/share-fetch.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { Backoff } from '../cluster/backoff.ts'
import { Connection } from '../cluster/connection.ts'
import type { ClusterIdentity } from '../cluster/identity.ts'
import { SILENCE_MS } from '../cluster/waiting.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { isDenied } from '../operations/requests/denied.ts'
import { ResponseError, throwIfError } from '../operations/requests/remote.ts'
import { transportOf } from '../operations/requests/transport.ts'
import { acquiredIn } from './acquired.ts'
import { fetchIntervalMs, type LeaderState, LONG_POLL_MS } from './fetch-plan.ts'
import {
  type Acknowledgements,
  HeldLocks,
  type PartitionResult,
  partitionKey,
  RETRY_MS,
  sourceKey
} from './held-locks.ts'
import { deletionWarning } from './job-warnings.ts'
import { type Delivery, Lock, type SharePartition } from './lock.ts'
import type { QueueOptions } from './options.ts'
import type { Rules } from './rules.ts'
import { byPartition, byTopic, topicsWith } from './share-requests.ts'

export interface SessionOptions {
  readonly groupId: string
  readonly memberId: string
  readonly clientId: string
  readonly network: Network
  readonly identity: ClusterIdentity
  readonly clock: Clock
  readonly requestTimeoutMs: number
  readonly requiresOrder: boolean
  readonly backoff: QueueOptions['backoff']
  readonly unconfirmedMax: number
  /** The rules for a leader that sends none. */
  readonly derivedRules: () => Promise<Rules>
  readonly onDelivery: (delivery: Delivery) => void
  /** Called after the deliveries of a response, before any of their jobs begins. */
  readonly onDelivered: () => void
  /** Called when a request has ended or a job was settled, because another request may be due then. */
  readonly onChange: () => void
  /** Called for a failed request or partition. The session tries again later. */
  readonly onFailure: (error: Error) => void
  /** Called at intervals while a response is late, because another broker may have become the leader. */
  readonly onSilence: () => void
  readonly onWarning: (warning: Error) => void
}

type FetchResponse = ResponseOf<typeof shareFetch>
type Fetched = FetchResponse['responses'][number]['partitions'][number]

interface InFlight {
  readonly maxRecords: number
  readonly maxWaitMs: number
  readonly awaitsResults: boolean
  isWithdrawn: boolean
}

/** The acknowledgements for one partition in one request, until their result has arrived. */
interface Unconfirmed {
  readonly epoch: number
  readonly source: SharePartition
  readonly locks: readonly Lock[]
  readonly isRenewal: boolean
  readonly isAwaited: boolean
  readonly sentMs: number
  /** A result that nobody waits for comes with a later response. At this time, a request is sent if there is none. */
  readonly askMs: number
}

/** What applies to all records of a response. */
interface Grant {
  readonly rules: Rules
  readonly sentMs: number
  readonly lockMs: number
}

/** The first version of ShareFetch and ShareAcknowledge with renewals and with an exact limit on the records. */
export const SHARE_VERSION = 2
const VERSIONS = { from: SHARE_VERSION, upTo: SHARE_VERSION }
const RECORD_LIMIT_MODE = 1
const OPENING_EPOCH = 0
const CLOSING_EPOCH = -1
const EPOCH_MAX = 0x7fffffff
/** The size limit of a fetch. A leader returns the first batch even if that batch exceeds the limit. */
const FETCH_BYTES = 1024 * 1024
/** If the leader does not say which records are isolated, those with this delivery count are. With the default delivery
 *  limit, such a leader begins to isolate at the same count. */
const ISOLATED_FROM_DELIVERY = 4
const NO_RESULT = { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: 'the response omits the partition' }

export class Session implements LeaderState {
  readonly locks = new HeldLocks()
  pipelines = false
  isSilent = false
  emptyFetches = 0
  fetchDueMs = 0
  readonly #address: Address
  readonly #o: SessionOptions
  readonly #backoff = new Backoff()
  #link: Connection | null = null
  #isConnecting = false
  /** The epoch of the next request. */
  #epoch = OPENING_EPOCH
  #inFlight: InFlight[] = []
  #unconfirmed: Unconfirmed[] = []
  /** When the next response counts as late. */
  #lateMs = 0
  /** The partitions to fetch from. The session may still have locks in other partitions. */
  #assigned: ReadonlyMap<string, SharePartition> = new Map()
  /** The partitions that the leader has in this session. */
  #registered: ReadonlyMap<string, SharePartition> = new Map()
  /** What the next request has to carry. */
  #due: Acknowledgements | null = null
  /** True if the next request has to wait for the results of acknowledgements. */
  #needsResults = false
  #hasManyUnconfirmed = false
  /** The throttle time of the last response. If the worker has exceeded a quota, the next response is delayed by this
   *  time. */
  #throttleMs = 0
  /** The lock duration of the latest acquired records. */
  #lockMs = 0
  /** True if the latest response on this connection has confirmed the order by key. */
  #isOrdered = false

  constructor(address: Address, options: SessionOptions) {
    this.#address = address
    this.#o = options
  }

  get hasLocks(): boolean {
    return this.locks.size > 0
  }

  get hasPartitions(): boolean {
    return this.#assigned.size > 0
  }

  get hasRequests(): boolean {
    return this.#isConnecting || this.#inFlight.length > 0
  }

  get requested(): number {
    return this.#inFlight.reduce((sum, each) => sum + (each.isWithdrawn ? 0 : each.maxRecords), 0)
  }

  get longPoll(): number | null {
    const latest = this.#inFlight.at(-1)
    return latest !== undefined && latest.maxWaitMs > 0 ? latest.maxRecords : null
  }

  /** A fetch from Kafka takes only accepts along. It cannot both renew and acquire, and other results are awaited. */
  get isBusy(): boolean {
    if (!this.#maySend) return true
    return this.pipelines ? this.#hasManyUnconfirmed : this.#due !== null && !this.#due.onlyAccepts
  }

  get hasNews(): boolean {
    return this.#due !== null || this.#registered !== this.#assigned
  }

  /** True if no request in flight can bring a job, or has to end before the session can be closed. */
  get isQuiet(): boolean {
    return this.#inFlight.every(each => this.pipelines && (each.isWithdrawn || each.maxRecords === 0))
  }

  /** The times at which `update` has something to do. */
  get deadlines(): readonly number[] {
    return [this.fetchDueMs, this.hasRequests ? this.#lateMs : (this.#unconfirmed[0]?.askMs ?? 0)]
  }

  assign(partitions: readonly SharePartition[]): void {
    const isSame = partitions.length === this.#assigned.size && partitions.every(each => this.#isAssigned(each))
    if (!isSame) this.#assigned = new Map(partitions.map(each => [sourceKey(each), each]))
  }

  /** Finds out what is due. `fetch` or `sendDue` has to follow. With `isHurried`, all results are awaited. */
  update(nowMs: number, isHurried: boolean): void {
    const { locks } = this
    locks.expire(nowMs)
    locks.endPostponements(nowMs)
    if (this.hasRequests && nowMs >= this.#lateMs) {
      this.#lateMs = nowMs + SILENCE_MS
      this.isSilent = !this.#link?.isReceiving
      if (this.isSilent) this.#o.onSilence()
    }
    this.#due = this.#maySend ? locks.due(nowMs) : null
    this.#hasManyUnconfirmed = locks.settled > this.#o.unconfirmedMax
    const isUrgent = isHurried || this.#hasManyUnconfirmed
    this.#needsResults =
      (this.#due !== null && (isUrgent || this.#due.isAwaited)) ||
      this.#unconfirmed.some(each => isUrgent || each.isAwaited || (this.#inFlight.length === 0 && each.askMs <= nowMs))
  }

  /** Sends a fetch, with the acknowledgements that are due. If there is no connection yet, only connects and sends
   *  ApiVersions. A fetch sent to a hung broker would tie up the worker's capacity until the timeout. */
  fetch(maxRecords: number, maxWaitMs: number): void {
    if (this.#link !== null) {
      void this.#track(this.#fetch(this.#link, maxRecords, maxWaitMs))
      return
    }
    void this.#track(this.#connect())
    this.#o.onChange()
  }

  /** Has the leader undo the deliveries of the fetches in flight, whose records are then ignored. */
  withdraw(): void {
    for (const each of this.#inFlight) each.isWithdrawn = true
    void this.#track(this.#fetch(this.#link!, 0, LONG_POLL_MS, this.#inFlight.length))
  }

  /** Sends the acknowledgements that no fetch has taken along, or asks for results. */
  sendDue(): void {
    const due = this.#due
    if (due === null) {
      const isAsked = this.#inFlight.at(-1)?.awaitsResults
      if (this.pipelines && this.#needsResults && !isAsked && this.#maySend) this.fetch(0, LONG_POLL_MS)
      return
    }
    // The response to ShareAcknowledge waits for the share coordinator, and with it those to any renewals that follow.
    const isAlone = this.#inFlight.length === 0 && due.count === this.locks.size
    if (this.pipelines && !(isAlone && due.isAwaited)) this.fetch(0, LONG_POLL_MS)
    // Locks end with their connection, so there is one.
    else void this.#track(this.#acknowledge(this.#link!, due))
  }

  /** Closes the session with an explicit request, so that the leader has removed the session when the promise
   *  resolves. */
  async close(): Promise<void> {
    if (this.#epoch !== OPENING_EPOCH) {
      const { groupId, memberId } = this.#o
      const request = { groupId, memberId, shareSessionEpoch: CLOSING_EPOCH, topics: [] }
      // ShareAcknowledge could overtake a withdrawal, which waits at the leader for the end of the fetch before it.
      const api = this.pipelines ? shareFetch : shareAcknowledge
      // A failure is ignored, because closing the connection also ends the session.
      await this.#link?.send(api, request, VERSIONS).catch(() => {})
    }
    this.disconnect('the session was closed')
  }

  /** Ends the connection. The next fetch opens a new session. */
  disconnect(reason: string): void {
    this.#link?.abandon()
    this.#link = null
    this.#isOrdered = false
    this.pipelines = false
    this.isSilent = false
    this.#epoch = OPENING_EPOCH
    this.#inFlight = []
    this.#unconfirmed = []
    this.#due = null
    this.#registered = new Map()
    this.locks.lose(this.locks.all, reason)
  }

  #isAssigned(source: SharePartition): boolean {
    return this.#assigned.has(sourceKey(source))
  }

  /** Only a withdrawal is sent regardless of this. It must be able to name all requests in flight. */
  get #maySend(): boolean {
    if (this.#inFlight.length === 0) return !this.#isConnecting
    return this.pipelines && this.longPoll !== null && this.#inFlight.length < WITHDRAWN_FETCHES_MAX
  }

  get #lacksOrder(): boolean {
    return this.#o.requiresOrder && !this.#isOrdered
  }

  get #title(): string {
    return `the broker at ${addressText(this.#address)}`
  }

  async #connect(): Promise<void> {
    const onLost = (): void => {
      this.disconnect(`the connection to ${this.#title} has ended`)
      this.#o.onChange()
    }
    // The worker's other connections notice if a single broker is replaced.
    const expected = { identity: this.#o.identity, isReconnection: false }
    this.#link = new Connection(this.#address, transportOf(this.#o), onLost, this.#backoff, expected)
    this.#isConnecting = true
    this.#expectResponse()
    await this.#link.ready().finally(() => {
      this.#isConnecting = false
      this.isSilent = false
    })
  }

  async #track(request: Promise<void>): Promise<void> {
    try {
      await request
    } catch (cause) {
      const isOfConnection = isFailure(cause) && !(cause instanceof ResponseError)
      const error = isOfConnection ? new MoldauError(cause.code, `${this.#title}: ${cause.message}`) : (cause as Error)
      // After a failed request, the session epoch that the leader expects is unknown. So the session has to start over.
      this.disconnect(error.message)
      this.fetchDueMs = this.#o.clock.monotonicMs() + RETRY_MS
      this.#o.onFailure(error)
    }
    this.#o.onChange()
  }

  #expectResponse(): void {
    const waitMs = this.#throttleMs + (this.#inFlight[0]?.maxWaitMs ?? 0) + this.#link!.roundTripMs
    this.#lateMs = this.#o.clock.monotonicMs() + waitMs + SILENCE_MS
  }

  /** Notes a request that carries the due acknowledgements. Returns its epoch and its timeout. */
  #begin(request: InFlight): { readonly epoch: number; readonly timeoutMs: number } {
    const epoch = this.#epoch
    const due = this.#due
    this.#epoch = (epoch % EPOCH_MAX) + 1
    this.#due = null
    if (this.#inFlight.push(request) === 1) this.#expectResponse()
    const timeoutMs = this.#o.requestTimeoutMs + this.#throttleMs + request.maxWaitMs
    if (due === null) return { epoch, timeoutMs }
    const { isRenewal, isAwaited } = due
    const nowMs = this.#o.clock.monotonicMs()
    const askMs = nowMs + RETRY_MS
    this.locks.sent(due, nowMs + this.#lockMs)
    for (const { source, locks } of due.partitions)
      this.#unconfirmed.push({ epoch, source, locks, isRenewal, isAwaited, sentMs: nowMs, askMs })
    // A leader may delay its response while the share coordinator is unavailable. A timeout closes the session and
    // releases all its locks, so it gains nothing before those locks expire. A renewal does not need the coordinator.
    return { epoch, timeoutMs: Math.max(timeoutMs, isRenewal ? 0 : this.#lockMs) }
  }

  #check({ errorCode, errorMessage }: PartitionResult): void {
    throwIfError(errorCode, `group ${this.#o.groupId}`, errorMessage, 'READ')
  }

  #end(response: { readonly throttleTimeMs: number }): void {
    this.#throttleMs = response.throttleTimeMs
    this.#inFlight.shift()
    this.isSilent = false
    if (this.#inFlight.length > 0) this.#expectResponse()
  }

  async #fetch(link: Connection, maxRecords: number, maxWaitMs: number, withdrawnFetches = 0): Promise<void> {
    const { groupId, memberId, requiresOrder, clock } = this.#o
    const startMs = clock.monotonicMs()
    const sources = this.#assigned
    const partitions = this.#namePartitions()
    const isRenewAck = this.#due?.isRenewal ?? false
    const inFlight = { maxRecords, maxWaitMs, awaitsResults: this.#needsResults, isWithdrawn: false }
    const { epoch, timeoutMs } = this.#begin(inFlight)
    const request = {
      groupId,
      memberId,
      shareSessionEpoch: epoch,
      maxWaitMs,
      minBytes: 1,
      maxBytes: FETCH_BYTES,
      // A leader that does not know `requiresOrder` would use up deliveries of records that the worker must not run.
      maxRecords: this.#lacksOrder ? 0 : maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: RECORD_LIMIT_MODE,
      isRenewAck,
      topics: partitions.topics,
      forgottenTopicsData: partitions.forgotten,
      wantsRules: true,
      requiresOrder,
      isPipelined: true,
      awaitsResults: inFlight.awaitsResults,
      withdrawnFetches
    }
    const response = await link.send(shareFetch, request, { ...VERSIONS, timeoutMs })
    const receivedMs = clock.monotonicMs()
    this.#check(response)
    const rules: Rules = response.groupRules[0] ?? (await this.#o.derivedRules())
    if (link !== this.#link) return
    this.#end(response)
    this.pipelines = rules.pipelines === true
    this.#isOrdered = rules.isOrdered
    const fetched = byPartition(response.responses)
    this.#takeResults(response, fetched)
    if (this.#lacksOrder)
      throw new MoldauError('ERR_CONFIG', `it does not order group ${groupId} by key, so its jobs are not run`)
    this.emptyFetches++
    const grant = { rules, sentMs: startMs, lockMs: response.acquisitionLockTimeoutMs }
    for (const [key, each] of fetched) {
      const source = sources.get(key)
      if (source !== undefined) this.#receive(source, each, inFlight.isWithdrawn ? null : grant)
    }
    const hasOnlyErrors = this.emptyFetches > 0 && [...fetched.values()].some(each => each.errorCode !== ErrorCode.NONE)
    if (this.pipelines) this.emptyFetches = response.hasBacklog ? 0 : 1
    // A fetch for no records is not a turn.
    if (maxRecords > 0) this.fetchDueMs = startMs + fetchIntervalMs(this, hasOnlyErrors)
    if (this.#throttleMs > 0) this.fetchDueMs = Math.max(this.fetchDueMs, receivedMs + this.#throttleMs)
    this.#o.onDelivered()
  }

  /** A fetch adds every partition that it names to the session, even if only to acknowledge its records. */
  #namePartitions() {
    const registered = this.#registered
    const isChanged = registered !== this.#assigned
    const added = isChanged ? [...this.#assigned.values()].filter(each => !registered.has(sourceKey(each))) : []
    const known = isChanged ? new Map(registered) : new Map<string, SharePartition>()
    for (const { source } of this.#due?.partitions ?? []) known.set(sourceKey(source), source)
    const forgotten = [...known.values()].filter(each => !this.#isAssigned(each))
    this.#registered = this.#assigned
    return { topics: topicsWith(this.#due, added), forgotten: byTopic(forgotten, each => each.partition) }
  }

  #takeResults(response: FetchResponse, fetched: ReadonlyMap<string, Fetched>): void {
    const { results, acquisitionLockTimeoutMs: lockMs } = response
    this.#conclude(lockMs, each => {
      const key = sourceKey(each.source)
      if (this.pipelines)
        return results.find(
          to => to.shareSessionEpoch === each.epoch && partitionKey(to.topicId, to.partitionIndex) === key
        )
      const found = fetched.get(key)
      if (found === undefined) return NO_RESULT
      return { errorCode: found.acknowledgeErrorCode, errorMessage: found.acknowledgeErrorMessage }
    })
  }

  /** Without a `grant`, the records are ignored. */
  #receive(source: SharePartition, fetched: Fetched, grant: Grant | null): void {
    if (fetched.errorCode !== ErrorCode.NONE) {
      this.locks.fetchFailed(source, fetched)
      this.#o.onFailure(partitionError(source, fetched))
    }
    if (fetched.deletedRecords > 0) this.#o.onWarning(deletionWarning(source, fetched.deletedRecords))
    if (grant === null) return
    const { rules, sentMs, lockMs } = grant
    const context = {
      rules,
      backoff: this.#o.backoff,
      nowMs: () => this.#o.clock.monotonicMs(),
      onSettled: this.#o.onChange
    }
    for (const part of acquiredIn(fetched.records ?? Buffer.alloc(0), fetched.acquiredRecords)) {
      this.emptyFetches = 0
      this.#lockMs = lockMs
      const lock = new Lock(source, { firstOffset: part.firstOffset, lastOffset: part.lastOffset }, context)
      lock.extend(sentMs, lockMs)
      this.locks.add(lock)
      if (part.kind === 'record') {
        const isIsolated = rules.derived ? part.deliveryCount >= ISOLATED_FROM_DELIVERY : fetched.isIsolated
        this.#o.onDelivery({ lock, isIsolated, job: lock.jobFor(part.record, part.deliveryCount) })
      } else if (part.kind === 'gap') {
        lock.settle('gap')
      } else {
        lock.settle('release')
        const message = `${lock.title}: the record cannot be read and is released: ${part.error.message}`
        this.#o.onWarning(new MoldauError(part.error.code, message))
      }
    }
  }

  async #acknowledge(link: Connection, due: Acknowledgements): Promise<void> {
    const { groupId, memberId, clock } = this.#o
    const { epoch, timeoutMs } = this.#begin({ maxRecords: 0, maxWaitMs: 0, awaitsResults: true, isWithdrawn: false })
    const request = { groupId, memberId, shareSessionEpoch: epoch, isRenewAck: due.isRenewal, topics: topicsWith(due) }
    const response = await link.send(shareAcknowledge, request, { ...VERSIONS, timeoutMs })
    this.#check(response)
    if (link !== this.#link) return
    this.#end(response)
    const results = byPartition(response.responses)
    this.#conclude(response.acquisitionLockTimeoutMs, each =>
      each.epoch === epoch ? (results.get(sourceKey(each.source)) ?? NO_RESULT) : undefined
    )
    if (this.pipelines || due.isRenewal) return
    // The outcome may have made a record available, such as the next one of its key.
    this.emptyFetches = 0
    this.fetchDueMs = Math.min(this.fetchDueMs, clock.monotonicMs() + this.#throttleMs)
  }

  /** Applies the results that have arrived. */
  #conclude(lockMs: number, resultOf: (sent: Unconfirmed) => PartitionResult | undefined): void {
    const nowMs = this.#o.clock.monotonicMs()
    for (const sent of this.#unconfirmed.splice(0)) {
      const { source, locks, isRenewal } = sent
      const result = resultOf(sent)
      if (result === undefined) {
        this.#unconfirmed.push(sent)
      } else if (result.errorCode !== ErrorCode.NONE) {
        this.locks.refused(locks, isRenewal, result, nowMs)
        const error = partitionError(source, result)
        if (isDenied(error)) this.#o.onFailure(error)
      } else if (isRenewal) {
        for (const lock of locks) lock.extend(sent.sentMs, lockMs)
      } else {
        this.locks.confirm(locks)
      }
    }
  }
}

function partitionError(source: SharePartition, result: PartitionResult): ResponseError {
  const what = `topic ${source.topic}, partition ${source.partition}`
  return new ResponseError(result.errorCode, what, result.errorMessage, 'READ')
}
