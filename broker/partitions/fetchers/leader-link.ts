// The connection of a replica fetcher to a leader: sends the requests and enforces their timeouts. If the fetcher gets
// new partitions while a fetch waits at the leader, the leader is asked to end the wait.
import { syncedEnds } from '../../../protocol/cluster/synced-ends.ts'
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { Holds } from '../../../protocol/memory-pool.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Offset, TopicPartition } from '../../../protocol/types.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { VERSION } from '../../version.ts'

/** A connection to a leader, such as a PeerLink. Rejects with ERR_REFUSED, ERR_DISCONNECTED, ERR_TIMEOUT or
 *  ERR_CLOSED. */
export interface ReplicaLink {
  /** With `holds`, the bytes of the response are valid until `holds` is released. */
  send<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    timeoutMs?: number,
    holds?: Holds
  ): Promise<ResponseOf<A>>
  close(): void
}

export interface FetcherLink extends ReplicaLink {
  sendOneWay<A extends Api>(api: A, version: number, request: RequestDraft<A>): void
}

export interface LeaderLinkOptions {
  readonly nodeId: BrokerId
  readonly openLink: () => FetcherLink
  readonly config: BrokerConfig
  readonly clock: Clock
}

export interface FetchReceiver {
  answered(response: ResponseOf<typeof fetch>): void
  failed(error: unknown): void
}

/** Where the leader's log begins and ends. */
export interface LogBounds {
  readonly startOffset: Offset
  readonly endOffset: Offset
}

const FETCH_VERSION = 18
const LIST_OFFSETS_VERSION = 11
const END_WAITS_VERSION = 3
const END_WAITS = { clientSoftwareName: 'moldau', clientSoftwareVersion: VERSION, endsWaits: true }
/** The maximum wait time of a fetch that omits partitions whose logs are being synced or truncated. The wait is short,
 *  so that the next fetch can soon include those partitions. */
export const SHORT_WAIT_MS = 20
/** How long the follower waits for a response beyond the fetch's maxWaitMs before it closes the connection. This is
 *  much shorter than replica.socket.timeout.ms, because a firewall may have forgotten the connection. A busy leader may
 *  need more time, so the value doubles after each consecutive timeout. */
const RESPONSE_MARGIN_MS = 2_000
const DOUBLED_AT_MOST = 3
/** When partitions are added, a fetch that waits at the leader is interrupted after INTERRUPT_AFTER_MS, but not more
 *  often than every INTERRUPT_EVERY_MS. */
const INTERRUPT_AFTER_MS = 1
const INTERRUPT_EVERY_MS = 30
/** The request has no effect if it arrives while the leader is still reading for the fetch. */
const INTERRUPT_ATTEMPTS = 3

export class LeaderLink {
  readonly #o: LeaderLinkOptions
  #link: FetcherLink | null = null
  /** True while a fetch may be waiting at the leader for new records. */
  #isWaiting = false
  #inFlight = 0
  /** The time until which the fetches in flight may wait at the leader. */
  #waitsUntilMs = 0
  #interrupt: Timer | null = null
  #interruptedMs = Number.NEGATIVE_INFINITY
  /** Number of timeouts since the last successful fetch. */
  #timeOuts = 0

  constructor(options: LeaderLinkOptions) {
    this.#o = options
  }

  /** Calls one method of `receiver`. The records in the response are valid until `holds` is released. */
  fetch(request: RequestDraft<typeof fetch>, holds: Holds, receiver: FetchReceiver): void {
    const { maxWaitMs = 0, topics = [], isContinued } = request
    if (isContinued || this.#inFlight > 0) this.#shortenEarlierWaits(maxWaitMs, topics.length > 0)
    this.#inFlight++
    this.#isWaiting = maxWaitMs > SHORT_WAIT_MS
    this.#open()
      .send(fetch, FETCH_VERSION, request, this.#limitMs(), holds)
      .then(
        response => {
          if (--this.#inFlight === 0) this.#isWaiting = false
          if (response.errorCode === ErrorCode.NONE) this.#timeOuts = 0
          receiver.answered(response)
        },
        error => {
          if (--this.#inFlight === 0) this.#isWaiting = false
          if (isFailure(error, 'ERR_TIMEOUT')) this.#timeOuts++
          receiver.failed(error)
        }
      )
  }

  /** The leader begins a fetch only when it has answered the earlier ones. */
  #shortenEarlierWaits(maxWaitMs: number, namesPartitions: boolean): void {
    const untilMs = this.#o.clock.monotonicMs() + maxWaitMs
    if (this.#inFlight === 0) this.#waitsUntilMs = 0
    else if (namesPartitions || untilMs + SHORT_WAIT_MS < this.#waitsUntilMs) this.#endWaits()
    this.#waitsUntilMs = Math.max(this.#waitsUntilMs, untilMs)
  }

  #endWaits(): void {
    this.#waitsUntilMs = 0
    // If the connection fails, the fetch reports it.
    this.#open()
      .send(apiVersions, END_WAITS_VERSION, END_WAITS, this.#o.config.get('replica.socket.timeout.ms'))
      .catch(error => isFailure(error) || Promise.reject(error))
  }

  /** A report is lost only with the connection, and the leader then refuses the session. */
  report(request: RequestDraft<typeof syncedEnds>): void {
    this.#link?.sendOneWay(syncedEnds, 0, request)
  }

  /** Asks the leader where its log begins and ends. Returns null if the leader refuses the request. */
  async locate(partition: TopicPartition, leaderEpoch: LeaderEpoch): Promise<LogBounds | null> {
    const offsets = [LATEST, EARLIEST].map(timestamp => this.#offsetAt(timestamp, partition, leaderEpoch))
    const [endOffset, startOffset] = await Promise.all(offsets)
    return endOffset == null || startOffset == null ? null : { startOffset, endOffset }
  }

  async #offsetAt(
    timestamp: number,
    { topic: name, partition: partitionIndex }: TopicPartition,
    currentLeaderEpoch: LeaderEpoch
  ): Promise<Offset | null> {
    const { topics } = await this.#open().send(
      listOffsets,
      LIST_OFFSETS_VERSION,
      {
        replicaId: this.#o.nodeId,
        isolationLevel: 0,
        topics: [{ name, partitions: [{ partitionIndex, currentLeaderEpoch, timestamp }] }]
      },
      this.#limitMs()
    )
    const found = topics[0]?.partitions[0]
    return found?.errorCode === ErrorCode.NONE && found.offset >= 0 ? found.offset : null
  }

  /** Asks the leader to answer the fetch that waits there, because newly added partitions would have to wait for its
   *  response. First waits briefly, in case more partitions are added, and then asks only if `isNeeded` still returns
   *  true. Apache Kafka ignores the request, and answers after replica.fetch.wait.max.ms. */
  interruptSoon(isNeeded: () => boolean, attempt = 1): void {
    if (!this.#isWaiting || this.#interrupt !== null) return
    const waited = this.#o.clock.monotonicMs() - this.#interruptedMs
    this.#interrupt = this.#o.clock.after(Math.max(INTERRUPT_AFTER_MS, INTERRUPT_EVERY_MS - waited), () => {
      this.#interrupt = null
      if (!this.#isWaiting || !isNeeded()) return
      this.#interruptedMs = this.#o.clock.monotonicMs()
      this.#endWaits()
      if (attempt < INTERRUPT_ATTEMPTS) this.interruptSoon(isNeeded, attempt + 1)
    })
  }

  close(): void {
    this.#interrupt?.cancel()
    this.#link?.close()
  }

  #open(): FetcherLink {
    this.#link ??= this.#o.openLink()
    return this.#link
  }

  /** The time limit for every request on this connection. It includes the waiting time of a fetch, because responses
   *  come in order, so any request may have to wait behind a fetch. */
  #limitMs(): number {
    const { config } = this.#o
    const marginMs = RESPONSE_MARGIN_MS * 2 ** Math.min(DOUBLED_AT_MOST, this.#timeOuts)
    return Math.min(config.get('replica.fetch.wait.max.ms') + marginMs, config.get('replica.socket.timeout.ms'))
  }
}
