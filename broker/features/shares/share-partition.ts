// One share partition on its leader, for one leader epoch. Connects the window with the log, the timers, the stored
// state and the fetches that wait.
import { isFailure } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset, TimestampMs, Uuid } from '../../../protocol/types.ts'
import { DONE, type Outcome, refused } from '../../../replication/controller/decision.ts'
import { type DamagedRange, damageOf, type ReadOptions } from '../../../storage/log/log.ts'
import { isRemote } from '../../fetch/store-reads.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import { WITHOUT_ACCOUNT } from '../../net/memory/responses.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { Waiting } from '../../runtime/waiters.ts'
import { readLocal } from '../tiering/reads/reads.ts'
import { abortFinderOf, BatchSelector, isObsolete, type Read, type Selection } from './batches.ts'
import { type DeadLetterOptions, DeadLetters } from './dead-letters.ts'
import { KeyScanner } from './key-scanner.ts'
import { initialOffset, type ShareSettings } from './settings.ts'
import { NOT_LEADER, StoredWindow, type StoredWindowOptions } from './stored-window.ts'
import { type Acknowledgements, acknowledge } from './window/acknowledge.ts'
import { type AcquiredRange, Acquisition, type Demand, nextOffset, withdraw } from './window/acquire.ts'
import { expire, releaseMember, untilExpiryMs } from './window/expiry.ts'
import { type Stall, stallOf } from './window/limits.ts'
import { NEVER, type Range, type Time, type Waiting as WaitingStatus } from './window/status.ts'
import { type Exhausted, needsPages } from './window/stored.ts'
import type { Window } from './window/window.ts'

/** The minimum delay of the timer, so that locks and delays that expire close together are handled together. */
const TIMER_MS_MIN = 5
/** The number of ranges of offsets that one log line names. */
const RANGES_LOGGED = 10

export interface PartitionId {
  readonly topicId: Uuid
  readonly partitionIndex: number
}

/** The records that the share partitions of this process have given up. */
export interface Archived {
  /** At the delivery limit. */
  exhausted: number
  /** Deleted from the log before the group had finished them. */
  deleted: number
}

export interface SharePartitionOptions
  extends Omit<DeadLetterOptions, 'onChange' | 'onLoss'>,
    Pick<StoredWindowOptions, 'versions'> {
  readonly archived: Archived
  /** Counts the window's memory, and tells it whether it may grow. */
  readonly measure: () => void
  readonly onClose: () => void
}

export interface ReadDemand extends Demand {
  /** Earlier offsets are not acquired. */
  readonly from: Offset
  readonly maxBytes: number
  readonly context: Pick<RequestContext, 'holds' | 'responseMemory'>
  /**
   * Whether the records are still wanted. This function is called after the read, because the session may have ended
   * during the read.
   */
  readonly isWanted: () => boolean
}

export interface Delivery extends Selection {
  readonly ranges: AcquiredRange[]
  readonly previous: readonly Range<WaitingStatus>[]
  readonly count: number
  readonly isIsolated: boolean
  /** True if more records may be available beyond the reach of this read, because finished ones lie in between. */
  readonly isScattered: boolean
}

/** Null if no record was acquired. */
export type AcquireResult = Delivery | Outcome | null

export class SharePartition implements Waiting {
  readonly groupId: string
  readonly partition: Partition
  readonly stored: StoredWindow
  readonly deadLetters: DeadLetters
  readonly createdMs: TimestampMs
  /** The fetches that wait, the oldest first. The fetches get records in this order. */
  readonly fetches = new Set<Waiting>()
  /** Incremented by the periodic check, and reset to 0 whenever the share partition is used. */
  idleChecks = 0
  /** Only one fetch reads from the disk at a time, because a second fetch would read the same records. */
  isReading = false
  /** The number of unfinished records that were deleted, and of which no worker has been told. */
  unreportedDeletions = 0
  readonly #o: SharePartitionOptions
  readonly #leaderEpoch: LeaderEpoch
  readonly #selector: BatchSelector
  readonly #scanner: KeyScanner
  #stall: (Stall & { readonly sinceMs: number }) | null = null
  #timer: Timer | null = null
  #timerEndMs = NEVER
  #isWoken = false
  #readsWithoutDelivery = 0
  /** A range of offsets in which the last read found no batch. The range is read again only when the log has grown. */
  #empty: { readonly from: Offset; readonly upto: Offset } | null = null
  /** Set while the records at `from` are on their way from the object store. */
  #storeWait: { readonly from: Offset; readonly timer: Timer } | null = null
  /** The offset of the latest read, if the object store has failed to deliver it. */
  #storeFailedAt: Offset | null = null
  /** The damaged range at which the last read has failed. */
  #damage: DamagedRange | null = null

  constructor(o: SharePartitionOptions) {
    const { parts, groupId, partition, logger } = o
    this.#o = o
    this.groupId = groupId
    this.partition = partition
    this.createdMs = Math.floor(parts.dataClock.nowMs())
    this.#leaderEpoch = partition.leaderEpoch
    this.#selector = new BatchSelector(logger)
    this.deadLetters = new DeadLetters({
      onLoss: (...loss) => this.#noteLoss(...loss),
      ...o,
      onChange: () => this.wake()
    })
    this.#scanner = new KeyScanner({ ...o, onChange: () => this.wake() })
    this.stored = new StoredWindow({
      key: { groupId, topicId: partition.topicId, partition: partition.topicPartition.partition },
      leaderEpoch: partition.leaderEpoch,
      persister: parts.persister,
      clock: parts.clock,
      nowMs: () => parts.dataClock.nowMs(),
      versions: o.versions,
      logger,
      rules: o.settings,
      initialOffset: () => initialOffset(partition, o.settings().offsetReset, parts),
      logEndOffset: () => partition.logEndOffset,
      onChange: () => this.look(),
      onExhausted: records => this.#exhausted(records),
      onClose: () => this.#closed()
    })
    partition.consumers.add(this)
  }

  /** False if the leader epoch has ended. Another leader may have changed the stored state since then. Also false if
   *  order was switched on, because the locked records need not be the first of their keys. */
  get isCurrent(): boolean {
    const { isLeader, leaderEpoch, log } = this.partition
    const lacksOrder = this.stored.window?.order === null && this.isOrdered
    return isLeader && leaderEpoch === this.#leaderEpoch && !log.isOffline && !lacksOrder
  }

  get isOrdered(): boolean {
    return this.#o.settings().isOrdered
  }

  /** Why records wait, and for how long they have. */
  get stall(): (Stall & { readonly forMs: number }) | null {
    return this.#stall && { ...this.#stall, forMs: Math.round(this.time.monotonicMs - this.#stall.sinceMs) }
  }

  get readableEnd(): Offset {
    return this.#o.settings().isReadCommitted ? this.partition.lastStableOffset : this.partition.highWatermark
  }

  get time(): Time {
    const { dataClock, awakeMs } = this.#o.parts
    return { nowMs: dataClock.nowMs(), monotonicMs: awakeMs() }
  }

  get waitsForStore(): boolean {
    return this.#storeWait !== null
  }

  /** Whether a read may find records to acquire. */
  get hasRecords(): boolean {
    return this.hasRecordsFrom(0)
  }

  hasRecordsFrom(offset: Offset): boolean {
    return this.#nextOffset(offset) !== NEVER
  }

  /**
   * The number of bytes available for delivery, counted up to `enough`. Returns `enough` for a redelivery, which should
   * not wait for more bytes.
   */
  waitingBytes(enough: number): number {
    const from = this.#nextOffset()
    if (from === NEVER) return 0
    const { log } = this.partition
    const isOld =
      from < (this.stored.window as Window).endOffset ||
      from < log.localStartOffset ||
      log.isSegmentBehind(from, this.readableEnd)
    return isOld ? enough : log.bytesBetween(from, this.readableEnd, enough)
  }

  /** Reads once, and acquires records for a member. Requires `hasRecords`, and that no other read is in progress. */
  acquire(demand: ReadDemand): AcquireResult | Promise<AcquireResult> {
    const { holds, responseMemory = WITHOUT_ACCOUNT } = demand.context
    const settings = this.#o.settings()
    const from = this.#nextOffset(demand.from)
    const upto = this.readableEnd
    const wanted = Math.min(demand.maxRecords, settings.maxLocks)
    if (demand.from === 0) this.#scanner.wanted = wanted
    const estimate = this.#selector.bytesFor(wanted)
    const maxBytes = responseMemory.ask(Math.max(0, Math.min(demand.maxBytes, estimate)), demand.isFirst)
    let reservedBytes = maxBytes
    const mayExceed = (bytes: number): boolean => {
      if (bytes > reservedBytes && !responseMemory.exceed(reservedBytes, bytes)) return false
      reservedBytes = Math.max(reservedBytes, bytes)
      return true
    }
    const end = (result: AcquireResult): AcquireResult => {
      responseMemory.settle(reservedBytes, result !== null && 'bytes' in result ? result.bytes : 0)
      if (result === null) this.#readsWithoutDelivery++
      this.isReading = false
      this.wake()
      return result
    }
    const done = (read: Read | null): AcquireResult => {
      if (read === null || isObsolete(this.partition, from, read)) return end(null)
      if (read.records.length === 0 && demand.isFirst && !responseMemory.isLacking) this.#empty = { from, upto }
      return end(this.#deliver(from, read, demand, settings))
    }
    const failed = (error: unknown): AcquireResult => {
      end(null)
      if (!isFailure(error)) throw error
      // Members wait for the repair as they would for new records.
      this.#damage = damageOf(error)
      if (this.#damage !== null) return null
      return from < this.partition.logStartOffset ? null : refused(errorCodeOf(error))
    }
    this.isReading = true
    try {
      const mayReadSync = demand.isFirst && this.#o.parts.config.get('moldau.sendfile')
      // With order, the response gets only a part of a batch.
      const minOneMessage = demand.isFirst || (settings.isOrdered && demand.from > 0)
      const read = this.#read(from, { upto, maxBytes, minOneMessage, mayExceed, holds, mayReadSync })
      return read instanceof Promise ? read.then(done).catch(failed) : done(read)
    } catch (error) {
      return failed(error)
    }
  }

  /** Null if the read has to be repeated later. Trouble with the object store looks to members like an empty queue. */
  #read(from: Offset, o: ReadOptions): Read | null | Promise<Read | null> {
    const { partition } = this
    const { reads } = this.#o.parts.tiering
    const remote = isRemote(partition, from)
      ? reads.read(partition, from, { ...o, loading: 'urgent', isConsumer: true })
      : null
    if (remote?.kind !== 'wait') this.#storeFailedAt = null
    else if (remote.failure !== null) this.#storeFailedAt = from
    if (remote?.kind === 'records') return remote
    if (remote?.kind === 'wait') {
      this.#storeWait?.timer.cancel()
      const timer = reads.whenToRetry(remote, () => {
        this.#storeWait = null
        this.wake()
      })
      this.#storeWait = { from, timer }
      return null
    }
    return readLocal(partition, remote?.from ?? from, o)
  }

  /** Resolves when the acknowledgements are stored. */
  acknowledge(acknowledgements: Acknowledgements): Outcome | Promise<Outcome> {
    const { window } = this.stored
    if (window === null) {
      return this.stored.verify().then(loaded => (loaded === DONE ? this.acknowledge(acknowledgements) : loaded))
    }
    const result = acknowledge(window, acknowledgements, this.#o.settings(), this.time)
    if (typeof result !== 'boolean') return result
    this.wake()
    const isLate = (acknowledgements.batches[0]?.firstOffset ?? NEVER) < window.startOffset
    return result || (isLate && !this.stored.isStartStored) ? this.stored.write() : DONE
  }

  withdraw(memberId: string, previous: Delivery['previous']): void {
    if (this.stored.window === null) return
    withdraw(this.stored.window, memberId, previous)
    this.wake()
  }

  release(memberId: string): void {
    if (this.stored.window === null) return
    releaseMember(this.stored.window, memberId, this.#o.settings(), this.time)
    this.wake()
  }

  wake(): void {
    if (this.#isWoken) return
    this.#isWoken = true
    this.#o.parts.clock.endOfTurn(() => {
      this.#isWoken = false
      this.look()
    })
  }

  endWait(): void {
    for (const fetch of this.fetches) fetch.endWait()
  }

  /**
   * Brings the share partition up to date after a change of the window, the log, the settings or the time: expires
   * locks and delays, serves waiting fetches, stores changes, and writes dead letters.
   */
  look(): void {
    if (!this.isCurrent) this.stored.close(NOT_LEADER)
    const { window } = this.stored
    if (window === null) return
    const settings = this.#o.settings()
    const { time } = this
    expire(window, settings, time, this.readableEnd)
    this.#followLogStart(window)
    if (needsPages(window, settings)) window.ranges.pack()
    this.#o.measure()
    // Stop after a read that delivers nothing, and continue in the next `look`, so that a long search for deliverable
    // records does not block other requests.
    const readsWithoutDelivery = this.#readsWithoutDelivery
    for (const fetch of this.fetches) {
      if (this.isReading || this.#readsWithoutDelivery > readsWithoutDelivery || !this.hasRecords) break
      fetch.look()
    }
    this.stored.schedule()
    this.deadLetters.send(window)
    this.#scanner.look(window, this.readableEnd)
    const stall = stallOf(window, settings, this.readableEnd) ?? this.#fault(window)
    const sinceMs = this.#stall?.reason === stall?.reason ? this.#stall?.sinceMs : undefined
    this.#stall = stall && { ...stall, sinceMs: sinceMs ?? time.monotonicMs }
    this.#setTimer(Math.max(TIMER_MS_MIN, untilExpiryMs(window, time, this.readableEnd)))
  }

  #fault(window: Window): Stall | null {
    if (this.stored.isFailing) return { reason: 'state', offset: -1 }
    const next = nextOffset(window, this.#o.settings())
    const offset = next === this.#storeFailedAt || this.#isDamaged(next) ? next : this.#scanner.unreadableOffset
    return offset === undefined ? null : { reason: 'unreadable', offset }
  }

  #exhausted(ranges: readonly Exhausted[]): void {
    const { archived, logger, settings } = this.#o
    const { deliveryLimit, hasDeadLetters, deadLetterTopic } = settings()
    const records = ranges.reduce((sum, each) => sum + each.lastOffset - each.firstOffset + 1, 0)
    archived.exhausted += records
    const offsets = ranges.slice(0, RANGES_LOGGED).map(each => `${each.firstOffset}-${each.lastOffset}`)
    const details = { records, offsets, deliveryLimit, deadLetterTopic: hasDeadLetters ? deadLetterTopic : null }
    logger.warn(details, 'share-records-archived')
  }

  #followLogStart(window: Window): void {
    const { logStartOffset } = this.partition
    const { startOffset } = window
    if (startOffset >= logStartOffset) return
    const records = window.skipBefore(logStartOffset)
    if (records === 0) return
    this.#noteLoss(window, records, logStartOffset - 1)
    this.#o.logger.warn({ records, startOffset, logStartOffset }, 'share-records-deleted')
  }

  #noteLoss(window: Window, records: number, lastOffset: Offset): void {
    const count = (window.discards?.count ?? 0) + records
    window.discards = { count, offset: lastOffset, timeMs: Math.floor(this.time.nowMs) }
    this.unreportedDeletions += records
    this.#o.archived.deleted += records
  }

  #nextOffset(least: Offset = 0): Offset {
    const { window } = this.stored
    if (window === null) return NEVER
    this.#followLogStart(window)
    const from = nextOffset(window, this.#o.settings(), Math.max(least, this.deadLetters.withheldEnd))
    const upto = this.readableEnd
    if (from === this.#storeWait?.from || this.#isDamaged(from)) return NEVER
    return from >= upto || (this.#empty?.from === from && this.#empty.upto === upto) ? NEVER : from
  }

  #isDamaged(offset: Offset): boolean {
    const range = this.#damage
    if (range === null || offset < range.start.offset || offset >= range.endOffset) return false
    const { damagedRanges, gaps } = this.partition.log
    return damagedRanges.includes(range) || gaps.includes(range)
  }

  #deliver(from: Offset, read: Read, demand: ReadDemand, settings: ShareSettings): Delivery | null {
    const { window } = this.stored
    if (window === null || !this.isCurrent || !demand.isWanted() || from < this.deadLetters.withheldEnd) return null
    const aborted = settings.isReadCommitted ? abortFinderOf(this.partition, from, read) : null
    const isScattered = from < window.endOffset
    const acquisition = new Acquisition(window, from, demand, settings, this.time)
    const options = { readsHeaders: settings.obeysNotBefore, cuts: window.order ? 'all' : 'small parts' } as const
    const selection = this.#selector.select(read.records, acquisition, aborted, options)
    const { ranges, previous, count, isIsolated } = acquisition
    return count === 0 ? null : { ...selection, ranges, previous, count, isIsolated, isScattered }
  }

  /** Sets the timer, unless it is already due to fire earlier. So most requests do not have to replace the timer. */
  #setTimer(afterMs: number): void {
    const { dataClock } = this.#o.parts
    const endMs = dataClock.monotonicMs() + afterMs
    if (endMs >= this.#timerEndMs - 1) return
    this.#timer?.cancel()
    this.#timerEndMs = endMs
    this.#timer = dataClock.after(afterMs, () => {
      this.#timerEndMs = NEVER
      this.look()
    })
  }

  #closed(): void {
    this.#timer?.cancel()
    this.#storeWait?.timer.cancel()
    this.deadLetters.close()
    this.#scanner.close()
    this.partition.consumers.delete(this)
    this.#o.onClose()
    for (const fetch of this.fetches) fetch.wake()
  }
}
