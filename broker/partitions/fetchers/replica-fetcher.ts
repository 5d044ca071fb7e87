// Fetches from one leader, with one connection and one fetch session (KIP-227), so that requests
// contain only changed partitions. A partition is left out of the fetch while its log is busy (records not synced yet,
// or a truncation) and during a pause after a failure. The other partitions continue. The next fetch waits until the
// records of the last response are synced, but only briefly if a log is slow. If a partition has changed since a
// request was sent, its part of the response is ignored (broker/partitions/partition/following.ts).
// In a continued session (broker/fetch/README.md), several fetches are in flight, and a partition stays in the session
// while it syncs. After anything but plain records it leaves the session, and returns with a synced fetch offset.

import { backoffMs } from '../../../protocol/backoff.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { Holds } from '../../../protocol/memory-pool.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import { INT64_MAX, type RequestDraft, type ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, Offset, Uuid } from '../../../protocol/types.ts'
import type { FetchPosition } from '../../../replication/follower.ts'
import { selectsReplicas } from '../../config/settings/replication.ts'
import { type Deadline, Deadlines } from '../../runtime/deadlines.ts'
import type { Logger } from '../../runtime/logger.ts'
import { PeerDenials } from '../../security/acls/peer-denials.ts'
import type { FetchedPartition, Following } from '../partition/following.ts'
import type { Partition } from '../partition/partition.ts'
import { type FetcherLink, LeaderLink, type LogBounds, SHORT_WAIT_MS } from './leader-link.ts'
import { ReplicaSession, type SessionMember } from './replica-session.ts'
import { ReplicaThrottling, type ReplicaThrottlingOptions } from './replica-throttling.ts'
import { SyncedReports } from './synced-reports.ts'

export interface ReplicaFetcherOptions extends ReplicaThrottlingOptions {
  readonly leaderId: BrokerId
  /** The epoch of this broker's registration. The leader refuses requests that have the epoch of an earlier
   *  registration (KIP-903). */
  readonly brokerEpoch: () => number
  readonly openLink: () => FetcherLink
  readonly asksToContinue: () => boolean
  readonly onFetched?: ((bytes: number) => void) | undefined
  readonly logger: Logger
}

interface Entry extends SessionMember {
  readonly partition: Partition
  following: Following
  /** The value of `following.backoffFailures` from which `retryAtMs` was computed. */
  backoffFailures: number
  retryAtMs: number
  isLocating: boolean
  /** True while the partition cannot be fetched, because its log is being synced or truncated. */
  isBusy: boolean
  /** The number of the response whose records the next fetch waits for; 0 if it does not wait for this partition. */
  round: number
  /** The end of these records. */
  roundEndOffset: Offset
}

/** What the next fetch waits for: a partition to fetch, the syncs of the last response, or the end of a backoff. */
type Pause = 'change' | 'syncs' | 'backoff'

const SHORTEST_BACKOFF_MS = 20
/** The shortest backoff after a fetch fails for one partition. It is short because the usual cause passes quickly: the
 *  new leader has not applied the latest metadata yet. */
const SHORTEST_PARTITION_BACKOFF_MS = 2
/** A retry takes time on both brokers for each partition. After a failover, quick retries of thousands of partitions would
 *  keep the new leader from applying the metadata. So a backoff lasts at least this long for each failing partition. */
const BACKOFF_MS_PER_PARTITION = 0.05
/** While the disk is short of space, no records are fetched. The leader is asked only for its log start offset, at this
 *  interval. */
const ROOM_BACKOFF_MS = 500
/** After a response, the next fetch waits at most this long until the fetched records are synced. */
const SYNC_ROUND_MS = 50
/** The fetches in flight in a continued session. The leader can send this many times in one round trip. */
const CONTINUED_FETCHES = 4
/** The window of a partition, in units of replica.fetch.max.bytes: one response is synced while the next one arrives. */
const WINDOW_RESPONSES = 2
const WINDOW_BYTES_MAX = 2 ** 31 - 1

export class ReplicaFetcher {
  readonly leaderId: BrokerId
  readonly #o: ReplicaFetcherOptions
  readonly #denials: PeerDenials
  readonly #entries = new Map<string, Entry>()
  /** Partitions whose fetch parameters may have changed, and have to be updated in the fetch session. */
  #changed = new Set<Entry>()
  readonly #backingOff = new Set<Entry>()
  #busyCount = 0
  /** Partitions for which the current fetch asks for 0 bytes, because their disk is full. These partitions are removed
   *  from the session after the response. */
  readonly #short = new Set<Entry>()
  /** Counts the responses. */
  #round = 1
  /** The number of partitions in the last response whose records are not synced yet. */
  #unsyncedCount = 0
  /** False after an empty response. An idle session needs only one fetch in flight. */
  #isActive = false
  readonly #deadlines: Deadlines
  readonly #session = new ReplicaSession()
  readonly #leader: LeaderLink
  readonly #reports: SyncedReports
  readonly #throttling: ReplicaThrottling<Entry>
  #failures = 0
  #retriesNow = false
  #pause: Pause | null = null
  #pauseEnd: Deadline | null = null
  #isRunning = false
  #isStopped = false

  constructor(options: ReplicaFetcherOptions) {
    this.#o = options
    this.#denials = new PeerDenials(options)
    this.leaderId = options.leaderId
    this.#leader = new LeaderLink(options)
    this.#reports = new SyncedReports(options, this.#session, this.#leader)
    this.#deadlines = new Deadlines(options.clock, 1)
    this.#throttling = new ReplicaThrottling(options)
  }

  get isIdle(): boolean {
    return this.#entries.size === 0
  }

  follow(partition: Partition, following: Following): void {
    const { topicId } = partition
    const index = partition.topicPartition.partition
    const key = keyOf(topicId, index)
    const known = this.#entries.get(key)
    if (known?.partition === partition && known.following === following) return
    if (known) this.unfollow(known.partition)
    const entry: Entry = {
      topicId,
      index,
      partition,
      following,
      sent: null,
      maxBytes: 0,
      highWatermark: INT64_MAX,
      windowBytes: 0,
      namedIn: 0,
      reportedOffset: -1,
      backoffFailures: 0,
      retryAtMs: 0,
      isLocating: false,
      isBusy: false,
      round: 0,
      roundEndOffset: -1
    }
    this.#entries.set(key, entry)
    following.onChange = () => this.#refresh(entry)
    this.#retriesNow = true
    this.#refresh(entry)
    this.#leader.interruptSoon(() => this.#changed.size > 0)
    if (this.#isRunning) return
    this.#isRunning = true
    // The first fetch is prepared at the end of the turn, so that it includes all partitions that are added in this
    // turn.
    this.#o.clock.endOfTurn(this.#fetch)
  }

  unfollow(partition: Partition): void {
    const key = keyOf(partition.topicId, partition.topicPartition.partition)
    const entry = this.#entries.get(key)
    if (entry?.partition !== partition) return
    this.#entries.delete(key)
    entry.following.onChange = () => {}
    for (const set of [this.#changed, this.#backingOff, this.#short]) set.delete(entry)
    this.#setBusy(entry, false)
    this.#leaveRound(entry)
    this.#throttling.delete(entry)
    this.#session.set(entry, null)
    this.#wake()
  }

  /** Retries the failed partitions at once, because the cause of their failure may be gone. */
  retryNow(): void {
    for (const entry of this.#backingOff) {
      entry.retryAtMs = 0
      this.#changed.add(entry)
    }
    this.#retriesNow = true
    this.#wake()
  }

  stop(): void {
    this.#isStopped = true
    for (const entry of this.#entries.values()) entry.following.onChange = () => {}
    this.#entries.clear()
    this.#leader.close()
    this.#deadlines.clear()
  }

  /** Sends as many fetches as may be in flight. */
  readonly #fetch = (): void => {
    if (this.#isStopped || this.#pause !== null) return
    while (this.#session.inFlight < this.#inFlightMax()) {
      this.#retriesNow = false
      const request = this.#prepare()
      if (request === null) {
        this.#wait('change', this.#untilRetryMs())
        return
      }
      this.#send(request)
    }
  }

  /** A change is sent even in an idle session, because the fetches in flight may wait at the leader for a long time. */
  #inFlightMax(): number {
    return this.#session.isContinued && (this.#isActive || this.#changed.size > 0) ? CONTINUED_FETCHES : 1
  }

  #send(request: RequestDraft<typeof fetch>): void {
    const number = this.#session.requested()
    // Keeps the pooled memory of the response from being reused while it is applied. The log itself holds the memory of
    // the records that it has appended.
    const holds = new Holds()
    this.#leader.fetch(request, holds, {
      answered: response => {
        if (!this.#isStopped && this.#session.awaits(number)) this.#answered(number, response)
        holds.letGo()
      },
      failed: error => {
        holds.letGo()
        if (!this.#isStopped && this.#session.awaits(number)) this.#failed(error)
      }
    })
  }

  #answered(request: number, response: ResponseOf<typeof fetch>): void {
    try {
      if (this.#take(request, response)) this.#wait('syncs', SYNC_ROUND_MS)
      else this.#backOff()
    } catch (error) {
      this.#failed(error)
    }
  }

  #failed(error: unknown): void {
    this.#session.lost()
    if (this.#failures++ === 0) this.#o.logger.warn({ err: error, leaderId: this.leaderId }, 'replica-fetch-failing')
    this.#backOff()
  }

  #backOff(): void {
    this.#wait('backoff', this.#backoffMs(this.#failures, SHORTEST_BACKOFF_MS, this.#entries.size))
  }

  /** Sends the next fetch when the reason for the pause is gone, or after `limitMs`. */
  #wait(pause: Pause, limitMs: number): void {
    if (this.#isStopped) return
    if (this.#pauseEnd !== null) this.#deadlines.cancel(this.#pauseEnd)
    this.#pauseEnd = null
    this.#pause = pause
    if (limitMs <= 0 || this.#isOver(pause)) this.#endPause()
    else if (Number.isFinite(limitMs)) this.#pauseEnd = this.#deadlines.add(limitMs, this.#endPause)
  }

  #isOver(pause: Pause): boolean {
    if (pause === 'syncs') return this.#unsyncedCount === 0
    return pause === 'change' ? this.#changed.size > 0 : this.#retriesNow
  }

  #wake(): void {
    if (this.#pause !== null && this.#isOver(this.#pause)) this.#endPause()
  }

  /** The fetch is sent at the end of the turn, so that it includes all changes of this turn. */
  readonly #endPause = (): void => {
    if (this.#pauseEnd !== null) this.#deadlines.cancel(this.#pauseEnd)
    this.#pause = this.#pauseEnd = null
    this.#o.clock.endOfTurn(this.#fetch)
  }

  #setBusy(entry: Entry, isBusy: boolean): void {
    if (isBusy === entry.isBusy) return
    entry.isBusy = isBusy
    this.#busyCount += isBusy ? 1 : -1
    this.#leaveRound(entry)
  }

  #leaveRound(entry: Entry): void {
    if (entry.round === this.#round) this.#unsyncedCount--
    entry.round = 0
  }

  /** Updates what to fetch for a partition. */
  #refresh(entry: Entry): void {
    const { following } = entry
    if (following.backoffFailures !== entry.backoffFailures) {
      entry.backoffFailures = following.backoffFailures
      const waitMs = this.#backoffMs(entry.backoffFailures, SHORTEST_PARTITION_BACKOFF_MS, this.#backingOff.size)
      entry.retryAtMs = entry.backoffFailures === 0 ? 0 : this.#o.clock.monotonicMs() + waitMs
    }
    this.#updateBusy(entry)
    if (this.#session.isContinued) this.#refreshContinued(entry)
    if (entry.retryAtMs > 0) this.#backingOff.add(entry)
    else this.#backingOff.delete(entry)
    this.#changed.add(entry)
    if (following.status === 'locating' && !entry.isLocating) void this.#locate(entry, following)
    this.#wake()
  }

  #refreshContinued(entry: Entry): void {
    if (!this.#isContinued(entry)) {
      this.#session.set(entry, null)
      return
    }
    this.#reports.note(entry)
    if (entry.following.syncedEndOffset >= entry.roundEndOffset) this.#leaveRound(entry)
  }

  #updateBusy(entry: Entry): void {
    const { status } = entry.following
    // No fetch waits for a partition that waits for the object store or for the controller.
    const isAway = status === 'offline' || status === 'loading' || status === 'outdated'
    this.#setBusy(entry, !isAway && this.#positionOf(entry) === null)
  }

  #isContinued(entry: Entry): boolean {
    return this.#session.isContinued && this.#session.continuesAt(entry, entry.following.endPosition())
  }

  /** Either what the leader's session has already, or a synced position. */
  #positionOf(entry: Entry): FetchPosition | null {
    return this.#isContinued(entry) ? entry.sent : entry.following.position()
  }

  /** Returns the next fetch, or null if there is nothing to fetch. */
  #prepare(): RequestDraft<typeof fetch> | null {
    const { config, nodeId, brokerEpoch } = this.#o
    const nowMs = this.#o.clock.monotonicMs()
    for (const entry of this.#backingOff) {
      if (entry.retryAtMs > nowMs) continue
      this.#backingOff.delete(entry)
      entry.retryAtMs = 0
      this.#changed.add(entry)
    }
    this.#session.askToContinue(this.#o.asksToContinue())
    if (this.#session.isFull) {
      this.#session.restart()
      this.#changed.clear()
      for (const entry of this.#entries.values()) this.#changed.add(entry)
    }
    this.#updateSession()
    if (this.#session.size === 0) {
      this.#session.restart()
      return null
    }
    return {
      replicaState: { replicaId: nodeId, replicaEpoch: brokerEpoch() },
      isContinued: this.#session.asksToContinue,
      maxWaitMs: this.#maxWaitMs(),
      minBytes: config.get('replica.fetch.min.bytes'),
      maxBytes: config.get('replica.fetch.response.max.bytes'),
      isolationLevel: 0,
      sessionId: this.#session.id,
      sessionEpoch: this.#session.epoch,
      topics: this.#session.takeTopics(),
      forgottenTopicsData: this.#session.takeForgotten(),
      rackId: ''
    }
  }

  /** Passes the changed partitions to the session. */
  #updateSession(): void {
    const { config } = this.#o
    // Ask for at least 1 byte even if the setting is 0, because the leader takes 0 to mean that this follower's disk is
    // full.
    const wantedBytes = Math.max(1, config.get('replica.fetch.max.bytes'))
    const servesConsumers = selectsReplicas(config.get('replica.selector.class'))
    this.#throttling.admit(this.#changed, wantedBytes)
    for (const entry of this.#changed) {
      const allowedBytes = this.#throttling.allowedBytes(entry, wantedBytes)
      const isShort = entry.following.isShortOfRoom
      this.#setLimits(entry, isShort ? 0 : allowedBytes)
      const position = entry.retryAtMs > 0 || allowedBytes === 0 ? null : this.#positionOf(entry)
      if (isShort && position !== null) this.#short.add(entry)
      else this.#short.delete(entry)
      if (servesConsumers) entry.highWatermark = entry.following.highWatermark
      this.#session.set(entry, position)
      if (position === null) this.#updateBusy(entry)
    }
    this.#changed = new Set()
  }

  #setLimits(entry: Entry, maxBytes: number): void {
    // A throttle reserves bytes for one response at a time.
    const hasWindow = this.#session.asksToContinue && !this.#throttling.isThrottled(entry)
    const windowBytes = hasWindow ? Math.min(WINDOW_RESPONSES * maxBytes, WINDOW_BYTES_MAX) : 0
    // If a limit has changed, remove and re-add the partition. Otherwise the session would not send the new limit until
    // the fetch offset changes.
    if (maxBytes !== entry.maxBytes || windowBytes !== entry.windowBytes) this.#session.set(entry, null)
    entry.maxBytes = maxBytes
    entry.windowBytes = windowBytes
  }

  /** Stops fetching records until there is space again. Meanwhile the replica falls behind and leaves the in-sync
   *  set. */
  #waitForRoom(entry: Entry): void {
    entry.retryAtMs = Math.max(entry.retryAtMs, this.#o.clock.monotonicMs() + ROOM_BACKOFF_MS)
    this.#backingOff.add(entry)
    this.#changed.add(entry)
  }

  #maxWaitMs(): number {
    const longest = this.#o.config.get('replica.fetch.wait.max.ms')
    const limit = this.#busyCount > 0 ? Math.min(longest, SHORT_WAIT_MS) : longest
    return Math.max(0, Math.min(limit, Math.ceil(this.#untilRetryMs())))
  }

  #untilRetryMs(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const { retryAtMs } of this.#backingOff) earliest = Math.min(earliest, retryAtMs)
    return Math.max(1, Math.min(earliest - this.#o.clock.monotonicMs(), this.#throttling.waitMs))
  }

  #backoffMs(failures: number, shortestMs: number, partitions: number): number {
    const longestMs = this.#o.config.get('replica.fetch.backoff.ms')
    const leastMs = Math.min(Math.floor(partitions * BACKOFF_MS_PER_PARTITION), longestMs)
    return Math.max(leastMs, backoffMs(failures, shortestMs, longestMs))
  }

  /** Applies a response. Returns false if there has to be a backoff before the next fetch. */
  #take(request: number, { errorCode, sessionId, responses, isContinued }: ResponseOf<typeof fetch>): boolean {
    if (errorCode !== ErrorCode.NONE) {
      this.#session.refused(errorCode)
      this.#failures++
      // Back off only after repeated errors. The first error usually means that the leader has lost the fetch session,
      // so the next fetch opens a new session at once.
      return this.#failures === 1
    }
    if (this.#failures > 0) this.#o.logger.info({ leaderId: this.leaderId }, 'replica-fetch-recovered')
    this.#failures = 0
    this.#session.answered(sessionId, isContinued)
    this.#isActive = responses.length > 0
    this.#round++
    this.#unsyncedCount = 0
    // A continued session waits for its syncs only after a large response, which bounds the unsynced bytes of a backlog.
    let leftBytes = this.#o.config.get('replica.fetch.response.max.bytes') / CONTINUED_FETCHES
    for (const { topicId, partitions } of responses) {
      for (const answer of partitions) {
        const bytes = answer.records?.length ?? 0
        leftBytes -= bytes
        this.#o.onFetched?.(bytes)
        const entry = this.#entries.get(keyOf(topicId, answer.partitionIndex))
        // The partition was added again during the fetch. Only a new or continued session repeats the leader's offsets.
        if (entry?.sent === null && answer.errorCode === ErrorCode.NONE && !isContinued) this.#session.lost()
        if (!entry?.sent || request < entry.namedIn) continue
        this.#apply(entry, entry.sent, answer)
        if (sessionId === 0 && bytes > 0) this.#moveToEnd(entry)
        if (entry.isBusy || (isContinued && leftBytes < 0 && this.#isContinued(entry))) this.#joinRound(entry)
      }
    }
    for (const entry of this.#short) if (request >= entry.namedIn) this.#waitForRoom(entry)
    return true
  }

  #apply(entry: Entry, position: FetchPosition, answer: FetchedPartition): void {
    const { following } = entry
    const hasRecords = (answer.records?.length ?? 0) > 0
    this.#denials.note('Fetch', answer.errorCode, this.leaderId)
    // If there is no disk space, the records are dropped. The other fields of the response are still applied, because
    // the leader's high watermark, its log start offset or a truncation may free disk space.
    const isDropped = hasRecords && !following.admits(answer.records!.length)
    following.answered(position, isDropped ? { ...answer, records: null } : answer)
    if (this.#session.isContinued) {
      if (answer.errorCode !== ErrorCode.NONE) this.#session.set(entry, null)
      else if (hasRecords) this.#session.received(entry, answer.nextOffset, following.endPosition())
    }
    this.#throttling.answered(entry, answer)
    this.#refresh(entry)
    if (isDropped) this.#waitForRoom(entry)
  }

  /** Makes the next fetch wait for this partition. */
  #joinRound(entry: Entry): void {
    if (entry.round === this.#round || this.#throttling.isThrottled(entry)) return
    entry.roundEndOffset = entry.partition.logEndOffset
    if (!entry.isBusy && entry.following.syncedEndOffset >= entry.roundEndOffset) return
    entry.round = this.#round
    this.#unsyncedCount++
  }

  /** Moves a partition to the end of the fetch order. Only the first partition with records may get an oversized batch,
   *  so the partitions must take turns being first. Without a fetch session, the leader does not rotate the order. */
  #moveToEnd(entry: Entry): void {
    const key = keyOf(entry.topicId, entry.index)
    if (this.#entries.delete(key)) this.#entries.set(key, entry)
  }

  async #locate(entry: Entry, following: Following): Promise<void> {
    entry.isLocating = true
    let found: LogBounds | null = null
    try {
      found = await this.#leader.locate(entry.partition.topicPartition, following.leaderEpoch)
    } catch (error) {
      this.#o.logger.debug(
        { err: error, leaderId: this.leaderId, partition: String(entry.partition) },
        'leader-log-not-located'
      )
    }
    if (entry.following !== following) return
    entry.isLocating = false
    following.located(found)
  }
}

function keyOf(topicId: Uuid, partition: number): string {
  return `${topicId}:${partition}`
}
