// One share partition on its leader, for one leader epoch. Connects the window with the log, the timers, the stored
// state and the fetches that wait.
import { isFailure } from '../../protocol/failure.ts'
import { lastOffset } from '../../protocol/records/batch.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../protocol/types.ts'
import { DONE, type Outcome, refused } from '../../replication/controller/decision.ts'
import {
  type AbortedTransaction,
  AbortFinder,
  type DamagedRange,
  damageOf,
  type ReadOptions,
  type ReadResult
} from '../../storage/log/log.ts'
import { errorCodeOf } from '../net/error-code.ts'
import { WITHOUT_ACCOUNT } from '../net/memory/responses.ts'
import type { RequestContext } from '../net/request-context.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Timer } from '../runtime/clock.ts'
import type { Waiting } from '../runtime/waiters.ts'
import { isRemote, readLocal } from '../tiering/reads/reads.ts'
import { BatchSelector, type Selection } from './batches.ts'
import { type DeadLetterOptions, DeadLetters } from './dead-letters.ts'
import { initialOffset, type ShareSettings } from './settings.ts'
import { NOT_LEADER, StoredWindow } from './stored-window.ts'
import { type Acknowledgements, acknowledge } from './window/acknowledge.ts'
import { Acquisition, type Demand, nextOffset } from './window/acquire.ts'
import { expire, releaseMember, untilExpiryMs } from './window/expiry.ts'
import type { Time } from './window/status.ts'
import type { Exhausted } from './window/stored.ts'
import { NEVER, type Window } from './window/window.ts'

/** The minimum delay of the timer, so that locks and delays that expire close together are handled together. */
const TIMER_MS_MIN = 5
/** The number of ranges of offsets that one log line names. */
const RANGES_LOGGED = 10

/** The records that the share partitions of this process have given up. */
export interface Archived {
  /** At the delivery limit. */
  exhausted: number
  /** Deleted from the log before the group had finished them. */
  deleted: number
}

export interface SharePartitionOptions extends Omit<DeadLetterOptions, 'onChange'> {
  readonly archived: Archived
  readonly onClose: () => void
}

export interface ReadDemand extends Demand {
  readonly maxBytes: number
  readonly context: Pick<RequestContext, 'holds' | 'responseMemory'>
  /**
   * Whether the records are still wanted. This function is called after the read, because the session may have ended
   * during the read.
   */
  readonly isWanted: () => boolean
}

export interface Delivery extends Selection {
  readonly acquisition: Acquisition
}

/** Null if no record was acquired. */
export type AcquireResult = Delivery | Outcome | null

/** `aborted` is set if the records come from the object store. */
type Read = ReadResult & { readonly aborted?: readonly AbortedTransaction[] }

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
  readonly #o: SharePartitionOptions
  readonly #leaderEpoch: LeaderEpoch
  readonly #selector: BatchSelector
  /** The settings that were in effect at the latest call of `expire`. Null forces the next `look` to call `expire`. */
  #appliedSettings: ShareSettings | null = null
  #timer: Timer | null = null
  #timerEndMs = NEVER
  #isWoken = false
  #readsWithoutDelivery = 0
  /** A range of offsets in which the last read found no batch. The range is read again only when the log has grown. */
  #empty: { readonly from: Offset; readonly upto: Offset } | null = null
  /** Set while the records at `from` are on their way from the object store. */
  #storeWait: { readonly from: Offset; readonly timer: Timer } | null = null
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
    this.deadLetters = new DeadLetters({ ...o, onChange: () => this.wake() })
    this.stored = new StoredWindow({
      key: { groupId, topicId: partition.topicId, partition: partition.topicPartition.partition },
      leaderEpoch: partition.leaderEpoch,
      persister: parts.persister,
      clock: parts.clock,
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

  /** False if the leader epoch has ended. Another leader may have changed the stored state since then. */
  get isCurrent(): boolean {
    const { isLeader, leaderEpoch, log } = this.partition
    return isLeader && leaderEpoch === this.#leaderEpoch && !log.isOffline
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
    return this.#nextOffset() !== NEVER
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
    const from = this.#nextOffset()
    const upto = this.readableEnd
    const estimate = this.#selector.bytesFor(Math.min(demand.maxRecords, settings.maxLocks))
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
      if (read === null || this.#hasLeftDisk(read)) return end(null)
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
      const read = this.#read(from, { upto, maxBytes, minOneMessage: demand.isFirst, mayExceed, holds, mayReadSync })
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

  /** A segment takes its index of aborted transactions with it. */
  #hasLeftDisk({ records: [first], aborted }: Read): boolean {
    return aborted === undefined && first !== undefined && lastOffset(first, 0) < this.partition.log.localStartOffset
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
    const hasUnwantedLetters = !settings.hasDeadLetters && window.summary.archiving > 0
    if (settings !== this.#appliedSettings || hasUnwantedLetters || untilExpiryMs(window, time) <= 0) {
      expire(window, settings, time)
    }
    this.#appliedSettings = settings
    this.#followLogStart(window)
    // Stop after a read that delivers nothing, and continue in the next `look`, so that a long search for deliverable
    // records does not block other requests.
    const readsWithoutDelivery = this.#readsWithoutDelivery
    for (const fetch of this.fetches) {
      if (this.isReading || this.#readsWithoutDelivery > readsWithoutDelivery || !this.hasRecords) break
      fetch.look()
    }
    this.stored.schedule()
    this.deadLetters.send(window)
    this.#setTimer(Math.max(TIMER_MS_MIN, untilExpiryMs(window, time)))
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
    const records = window.skip(startOffset, logStartOffset - 1)
    if (records === 0) return
    this.#o.archived.deleted += records
    this.#o.logger.warn({ records, startOffset, logStartOffset }, 'share-records-deleted')
  }

  #nextOffset(): Offset {
    const { window } = this.stored
    if (window === null) return NEVER
    this.#followLogStart(window)
    const from = nextOffset(window, this.#o.settings())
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
    const { log } = this.partition
    // Discard the read if `from` is now below the log start offset: retention may have deleted the segment during the
    // read, together with its index of aborted transactions.
    if (window === null || !this.isCurrent || from < log.logStartOffset || !demand.isWanted()) return null
    const finder = (): AbortFinder =>
      read.aborted ? new AbortFinder(read.aborted) : log.abortFinder(from, read.endOffset)
    const aborted = settings.isReadCommitted ? finder() : null
    const acquisition = new Acquisition(window, from, demand, settings, this.time)
    const { records, bytes } = this.#selector.select(read.records, acquisition, aborted, settings.obeysNotBefore)
    return acquisition.count === 0 ? null : { records, bytes, acquisition }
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
      this.#appliedSettings = null
      this.look()
    })
  }

  #closed(): void {
    this.#timer?.cancel()
    this.#storeWait?.timer.cancel()
    this.deadLetters.close()
    this.partition.consumers.delete(this)
    this.#o.onClose()
    for (const fetch of this.fetches) fetch.wake()
  }
}
