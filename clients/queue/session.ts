// A share session: the connection on which a worker fetches from one leader and sends acknowledgements to that leader.
// It has at most one request in flight, because each request carries the next epoch. The leader releases the session's
// locks when the connection ends.

import type { Address, Network } from '../../broker/net/network.ts'
import type { Clock } from '../../broker/runtime/clock.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { shareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../protocol/messages/share-fetch.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { Backoff } from '../cluster/backoff.ts'
import { Connection } from '../cluster/connection.ts'
import { SILENCE_MS, whileSilent } from '../cluster/waiting.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { isDenied } from '../operations/requests/denied.ts'
import { ResponseError, throwIfError } from '../operations/requests/remote.ts'
import { transportOf } from '../operations/requests/transport.ts'
import { acquiredIn } from './acquired.ts'
import { fetchIntervalMs, type LeaderState } from './fetch-plan.ts'
import { type Acknowledgements, HeldLocks, partitionKey, RETRY_MS, sourceKey } from './held-locks.ts'
import { deletionWarning } from './job-warnings.ts'
import { type Delivery, Lock, type SharePartition } from './lock.ts'
import type { QueueOptions } from './options.ts'
import type { Rules } from './rules.ts'

export interface SessionOptions {
  readonly groupId: string
  readonly memberId: string
  readonly clientId: string
  readonly network: Network
  readonly clock: Clock
  readonly requestTimeoutMs: number
  readonly requiresOrder: boolean
  readonly backoff: QueueOptions['backoff']
  /** The rules for a leader that sends none. */
  readonly derivedRules: () => Promise<Rules>
  readonly onDelivery: (delivery: Delivery) => void
  /** Called when a request has ended or a job was settled, because another request may be due then. */
  readonly onChange: () => void
  /** Called for a failed request or partition. The session tries again later. */
  readonly onFailure: (error: Error) => void
  /** Called at intervals while a response is late, because another broker may have become the leader. */
  readonly onSilence: () => void
  readonly onWarning: (warning: Error) => void
}

type Fetched = ResponseOf<typeof shareFetch>['responses'][number]['partitions'][number]

/** What applies to all records of a response. */
interface Grant {
  readonly rules: Rules
  readonly receivedMs: number
  readonly lockMs: number
}

/** The first version of ShareFetch and ShareAcknowledge with renewals and with an exact limit on the records. */
export const SHARE_VERSION = 2
const VERSIONS = { from: SHARE_VERSION, upTo: SHARE_VERSION }
const ACKNOWLEDGE_TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const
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
  /** The partitions to fetch from. The session may still have locks in other partitions. */
  assigned: readonly SharePartition[] = []
  requested = 0
  isBusy = false
  /** True while a response is late. */
  isSilent = false
  emptyFetches = 0
  fetchDueMs = 0
  /** True if the latest request was a fetch. */
  hasJustFetched = false
  readonly #address: Address
  readonly #o: SessionOptions
  readonly #backoff = new Backoff()
  #link: Connection | null = null
  #epoch = OPENING_EPOCH
  /** The partitions that the leader has in this session. */
  #registered: ReadonlyMap<string, SharePartition> = new Map()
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

  /** Sends a fetch. If there is no connection yet, only connects and sends ApiVersions. A fetch sent to a hung broker
   *  would tie up the worker's capacity until the timeout, and the worker could not fetch from other leaders. */
  fetch(maxRecords: number, maxWaitMs: number): void {
    if (this.#link === null) {
      void this.#track(this.#connect())
      this.#o.onChange()
      return
    }
    this.requested = maxRecords
    this.hasJustFetched = true
    void this.#track(this.#fetch(this.#link, maxRecords, maxWaitMs), maxWaitMs)
  }

  acknowledge(acknowledgements: Acknowledgements): void {
    this.hasJustFetched = false
    void this.#track(this.#acknowledge(acknowledgements))
  }

  /** Closes the session with an explicit request, so that the leader has removed the session when the promise
   *  resolves. */
  async close(): Promise<void> {
    if (this.#epoch !== OPENING_EPOCH) {
      const request = { ...this.#identity, shareSessionEpoch: CLOSING_EPOCH, topics: [] }
      // A failure is ignored, because closing the connection also ends the session.
      await this.#link?.send(shareAcknowledge, request, VERSIONS).catch(() => {})
    }
    this.disconnect('the session was closed')
  }

  /** Ends the connection. The next fetch opens a new session. */
  disconnect(reason: string): void {
    this.#link?.abandon()
    this.#link = null
    this.#isOrdered = false
    this.#epoch = OPENING_EPOCH
    this.#registered = new Map()
    this.locks.lose(this.locks.all, reason)
  }

  get #identity(): { groupId: string; memberId: string; shareSessionEpoch: number } {
    return { groupId: this.#o.groupId, memberId: this.#o.memberId, shareSessionEpoch: this.#epoch }
  }

  get #lacksOrder(): boolean {
    return this.#o.requiresOrder && !this.#isOrdered
  }

  get #title(): string {
    return `the broker at ${addressText(this.#address)}`
  }

  async #connect(): Promise<Connection> {
    const onLost = (): void => {
      this.disconnect(`the connection to ${this.#title} has ended`)
      this.#o.onChange()
    }
    this.#link = new Connection(this.#address, transportOf(this.#o), onLost, this.#backoff)
    return await this.#link.ready()
  }

  /** `waitMs` is how long the leader may wait on purpose before it responds. */
  async #track(request: Promise<unknown>, waitMs = 0): Promise<void> {
    const dueMs = this.#o.clock.monotonicMs() + this.#throttleMs + waitMs + SILENCE_MS / 2
    this.isBusy = true
    try {
      await whileSilent(request, async () => {
        this.isSilent = this.#o.clock.monotonicMs() >= dueMs
        if (this.isSilent) this.#o.onSilence()
      })
    } catch (cause) {
      const isOfConnection = isFailure(cause) && !(cause instanceof ResponseError)
      const error = isOfConnection ? new MoldauError(cause.code, `${this.#title}: ${cause.message}`) : (cause as Error)
      // After a failed request, the session epoch that the leader expects is unknown. So the session has to start over.
      this.disconnect(error.message)
      this.fetchDueMs = this.#o.clock.monotonicMs() + RETRY_MS
      this.#o.onFailure(error)
    }
    this.isBusy = false
    this.isSilent = false
    this.requested = 0
    this.#o.onChange()
  }

  #advanceEpoch(response: { errorCode: number; errorMessage: string | null; throttleTimeMs: number }): void {
    throwIfError(response.errorCode, `group ${this.#o.groupId}`, response.errorMessage, 'READ')
    this.#epoch = (this.#epoch % EPOCH_MAX) + 1
    this.#throttleMs = response.throttleTimeMs
  }

  async #fetch(link: Connection, maxRecords: number, maxWaitMs: number): Promise<void> {
    const startMs = this.#o.clock.monotonicMs()
    const sources = new Map(this.assigned.map(each => [sourceKey(each), each]))
    const forgotten = [...this.#registered.values()].filter(each => !sources.has(sourceKey(each)))
    const added = this.assigned.filter(each => !this.#registered.has(sourceKey(each)))
    this.#registered = sources
    const request = {
      ...this.#identity,
      maxWaitMs,
      minBytes: 1,
      maxBytes: FETCH_BYTES,
      // A leader that does not know `requiresOrder` would use up deliveries of records that the worker must not run.
      maxRecords: this.#lacksOrder ? 0 : maxRecords,
      wantsRules: true,
      requiresOrder: this.#o.requiresOrder,
      batchSize: maxRecords,
      shareAcquireMode: RECORD_LIMIT_MODE,
      topics: byTopic(added, each => ({ partitionIndex: each.partition, acknowledgementBatches: [] })),
      forgottenTopicsData: byTopic(forgotten, each => each.partition)
    }
    const timeoutMs = this.#o.requestTimeoutMs + this.#throttleMs + maxWaitMs
    const response = await link.send(shareFetch, request, { ...VERSIONS, timeoutMs })
    this.#advanceEpoch(response)
    const receivedMs = this.#o.clock.monotonicMs()
    const rules = response.groupRules[0] ?? (await this.#o.derivedRules())
    if (link !== this.#link) return
    this.#isOrdered = rules.isOrdered
    if (this.#lacksOrder) {
      throw new MoldauError('ERR_CONFIG', `it does not order group ${this.#o.groupId} by key, so its jobs are not run`)
    }
    this.emptyFetches++
    for (const [key, fetched] of byPartition(response.responses)) {
      const source = sources.get(key)
      if (source !== undefined)
        this.#receive(source, fetched, { rules, receivedMs, lockMs: response.acquisitionLockTimeoutMs })
    }
    this.fetchDueMs = startMs + Math.max(this.#throttleMs, fetchIntervalMs(this))
  }

  #receive(source: SharePartition, fetched: Fetched, { rules, receivedMs, lockMs }: Grant): void {
    const context = {
      rules,
      backoff: this.#o.backoff,
      nowMs: () => this.#o.clock.monotonicMs(),
      onSettled: this.#o.onChange
    }
    if (fetched.errorCode !== ErrorCode.NONE) {
      this.locks.fetchFailed(source, fetched)
      this.#o.onFailure(partitionError(source, fetched))
    }
    if (fetched.deletedRecords > 0) this.#o.onWarning(deletionWarning(source, fetched.deletedRecords))
    for (const part of acquiredIn(fetched.records ?? Buffer.alloc(0), fetched.acquiredRecords)) {
      this.emptyFetches = 0
      this.#lockMs = lockMs
      const lock = new Lock(source, { firstOffset: part.firstOffset, lastOffset: part.lastOffset }, context)
      lock.extend(receivedMs, lockMs)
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

  async #acknowledge({ isRenewal, partitions }: Acknowledgements): Promise<void> {
    const topics = byTopic(
      partitions.map(({ source, locks }) => ({ ...source, locks })),
      ({ partition, locks }) => ({
        partitionIndex: partition,
        acknowledgementBatches: locks.map(batchOf)
      })
    )
    const request = { ...this.#identity, isRenewAck: isRenewal, topics }
    // The leader delays its response while the share coordinator is unavailable. A timeout closes the session and
    // releases all its locks, so it gains nothing before those locks expire. A renewal does not need the coordinator.
    const timeoutMs = Math.max(this.#o.requestTimeoutMs + this.#throttleMs, isRenewal ? 0 : this.#lockMs)
    // Locks end with their connection, so there is one.
    const response = await this.#link!.send(shareAcknowledge, request, { ...VERSIONS, timeoutMs })
    this.#advanceEpoch(response)
    const nowMs = this.#o.clock.monotonicMs()
    const results = byPartition(response.responses)
    for (const { source, locks } of partitions) {
      const result = results.get(sourceKey(source)) ?? NO_RESULT
      if (result.errorCode !== ErrorCode.NONE) {
        this.locks.refused(locks, isRenewal, result, nowMs)
        const error = partitionError(source, result)
        if (isDenied(error)) this.#o.onFailure(error)
      } else if (isRenewal) {
        for (const lock of locks) lock.extend(nowMs, response.acquisitionLockTimeoutMs)
      } else {
        this.locks.confirm(locks)
        // The outcome may have made a record available, such as the next one of its key.
        this.emptyFetches = 0
        this.fetchDueMs = Math.min(this.fetchDueMs, nowMs + this.#throttleMs)
      }
    }
  }
}

function batchOf({ range, acknowledgement, workerError, delay, keepsAttempt }: Lock) {
  return {
    ...range,
    acknowledgeTypes: [ACKNOWLEDGE_TYPES[acknowledgement]],
    workerError,
    keepsAttempt,
    delayMs: delay?.isDefault === false ? delay.ms : -1,
    defaultDelayMs: delay?.isDefault ? delay.ms : -1
  }
}

function partitionError(source: SharePartition, result: Pick<Fetched, 'errorCode' | 'errorMessage'>): ResponseError {
  const what = `topic ${source.topic}, partition ${source.partition}`
  return new ResponseError(result.errorCode, what, result.errorMessage, 'READ')
}

function byTopic<S extends SharePartition, P>(
  sources: readonly S[],
  entryOf: (source: S) => P
): { topicId: string; partitions: P[] }[] {
  const topics = groupedBy(sources, each => each.topicId)
  return [...topics].map(([topicId, partitions]) => ({ topicId, partitions: partitions.map(entryOf) }))
}

function byPartition<P extends { readonly partitionIndex: number }>(
  topics: readonly { readonly topicId: string; readonly partitions: readonly P[] }[]
): ReadonlyMap<string, P> {
  return new Map(
    topics.flatMap(({ topicId, partitions }) =>
      partitions.map(each => [partitionKey(topicId, each.partitionIndex), each])
    )
  )
}
