// Chooses which log to compact next. Logs are compacted one at a time, the log with the highest dirty ratio first. When
// no log needs compaction, the cleaner pauses. A log that cannot be compacted does not block other logs: its compaction
// is retried after a delay, and its last error stays visible. Settings and choice follow Kafka (LogCleaner.java,
// LogCleanerManager.java).
import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { Periodic } from '../files/periodic.ts'
import { expiryMs, latestMs, type StorageClock } from '../files/storage-clock.ts'
import type { Log } from '../log/log.ts'
import { partitionName } from '../log/segments/partition-name.ts'
import { type CleanOptions, type CleanResult, cleanLog, viewOf } from './clean-log.ts'
import { type Cleanable, cleanableOf } from './compaction.ts'
import { beingCompacted, isHeld } from './holds.ts'
import { OffsetMap } from './offset-map.ts'
import { pacing } from './pacing.ts'

/** The cleaner reads each setting again at every use. Pass getters for settings that may change while the broker
 *  runs. */
export interface CleanerSettings {
  /** log.cleaner.enable */
  readonly isEnabled: boolean
  /** log.cleaner.backoff.ms */
  readonly backoffMs: number
  /** log.cleaner.dedupe.buffer.size: memory limit of the key map. */
  readonly dedupeBufferBytes: number
  /** log.cleaner.io.buffer.load.factor */
  readonly dedupeBufferLoadFactor: number
  /** log.cleaner.io.buffer.size */
  readonly ioBufferBytes: number
  /** log.cleaner.io.max.bytes.per.second; Infinity: no limit. */
  readonly ioMaxBytesPerSecond: number
}

export type CleanerEvent = 'log-cleaned' | 'log-clean-failed'

export interface CleanerOptions {
  readonly clock: StorageClock
  readonly settings: CleanerSettings
  readonly logs: () => ReadonlyMap<string, Log>
  readonly highWatermarkOf: (log: Log) => Offset
  /** For each log, the offset at which its last compaction ended (cleaner-offset-checkpoint). */
  readonly recorded: { get(name: string): Offset | undefined; record(log: Log, offset: Offset): Promise<void> }
  /** Writes the synced end offsets and recovery points to their checkpoint files. Called before each compaction,
   *  because compaction leaves gaps between offsets, and recovery accepts gaps only below the checkpointed offsets. */
  readonly recordDurable?: () => Promise<void>
  readonly withCodec?: CleanOptions['withCodec']
  readonly onEvent: (level: 'info' | 'warn' | 'error', event: CleanerEvent, data: object) => void
}

/** The compaction state of one log. */
export interface CleanerStatus {
  readonly name: string
  readonly state: 'idle' | 'cleaning' | 'failed'
  readonly firstDirtyOffset: Offset
  readonly dirtyRatio: number
  readonly lastCleanedMs: TimestampMs | null
  readonly lastError: unknown
}

interface Trouble {
  readonly error: unknown
  readonly failures: number
  /** Time of the next attempt, on the monotonic clock. */
  readonly againMs: number
}

/** Longest delay before a failed compaction is retried. */
const LONGEST_REST_MS = 600_000
/** Two readings of the same clock differ by less. */
const DOUBT_MS = 500
/** The number of logs to examine before yielding to the event loop. */
const SLICE = 256

export class Cleaner {
  readonly #o: CleanerOptions
  readonly #periodic: Periodic
  readonly #troubles = new WeakMap<Log, Trouble>()
  readonly #lastCleaned = new WeakMap<Log, TimestampMs>()
  readonly #paused = new Set<Log>()
  #current: Log | null = null
  #cleaning: Promise<void> = Promise.resolve()
  #isStopping = false

  constructor(o: CleanerOptions) {
    this.#o = o
    this.#periodic = new Periodic(
      o.clock,
      () => o.settings.backoffMs,
      () => this.cleanAll()
    )
  }

  start(): void {
    this.#periodic.start(this.#o.settings.backoffMs)
  }

  /** Resolves when no compaction is running. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#periodic.stop()
  }

  /** Does not compact the log until `resume`. Resolves when a running compaction of the log has stopped. */
  async pause(log: Log): Promise<void> {
    this.#paused.add(log)
    if (this.#current === log) await this.#cleaning
  }

  resume(log: Log): void {
    this.#paused.delete(log)
  }

  /** Compacts logs until none needs it. Never rejects. */
  async cleanAll(): Promise<void> {
    while (!this.#isStopping && this.#o.settings.isEnabled) {
      const chosen = await this.#dirtiest()
      if (chosen === null) return
      if (this.#paused.has(chosen.log) || isHeld(chosen.log)) continue
      this.#cleaning = this.#clean(chosen.log, chosen.range)
      await this.#cleaning
    }
  }

  /** The state of every compacted log. */
  *status(): Generator<CleanerStatus, void, undefined> {
    for (const [name, log] of this.#o.logs()) {
      if (!mayClean(log)) continue
      const trouble = this.#troubles.get(log)
      const { firstDirtyOffset, dirtyRatio } = this.#cleanableOf(log)
      yield {
        name,
        state: log === this.#current ? 'cleaning' : trouble ? 'failed' : 'idle',
        firstDirtyOffset,
        dirtyRatio,
        lastCleanedMs: this.#lastCleaned.get(log) ?? null,
        lastError: trouble?.error ?? null
      }
    }
  }

  #cleanableOf(log: Log): Cleanable {
    const recorded = this.#o.recorded.get(partitionName(log.topicPartition))
    return cleanableOf(viewOf(log, this.#o.highWatermarkOf(log)), recorded, log.config, expiryMs(this.#o.clock))
  }

  async #dirtiest(): Promise<{ log: Log; range: Cleanable } | null> {
    let best: { log: Log; range: Cleanable } | null = null
    let count = 0
    for (const log of [...this.#o.logs().values()].filter(each => each.config.compacts)) {
      if (++count % SLICE === 0) await this.#turn()
      if (this.#isStopping) return null
      if (!mayClean(log) || this.#isResting(log) || this.#paused.has(log) || isHeld(log)) continue
      try {
        const range = this.#cleanableOf(log)
        if (range.isDue && range.dirtyRatio > (best?.range.dirtyRatio ?? -1)) best = { log, range }
      } catch (error) {
        this.#failed(log, error)
      }
    }
    return best
  }

  #isResting(log: Log): boolean {
    const trouble = this.#troubles.get(log)
    return trouble !== undefined && this.#o.clock.monotonicMs() < trouble.againMs
  }

  async #clean(log: Log, range: Cleanable): Promise<void> {
    const { clock, settings, recorded, onEvent } = this.#o
    const startedMs = clock.monotonicMs()
    this.#current = log
    beingCompacted.add(log)
    try {
      await this.#o.recordDurable?.()
      const map = new OffsetMap(settings.dedupeBufferBytes, settings.dedupeBufferLoadFactor)
      const result: CleanResult = await cleanLog(log, range, {
        map,
        ioBufferBytes: settings.ioBufferBytes,
        nowMs: horizonTime(clock),
        pace: pacing(clock, settings),
        withCodec: this.#o.withCodec,
        isStopped: () => this.#isStopping || this.#paused.has(log)
      })
      await recorded.record(log, result.endOffset)
      this.#troubles.delete(log)
      this.#lastCleaned.set(log, clock.nowMs())
      const tookMs = Math.round(clock.monotonicMs() - startedMs)
      onEvent('info', 'log-cleaned', { partition: partitionName(log.topicPartition), ...result, tookMs })
    } catch (error) {
      // ERR_CLOSED means that the log was closed, moved or truncated during the compaction. That is not logged as a
      // failure.
      if (!isFailure(error, 'ERR_CLOSED')) this.#failed(log, error)
      else if (!this.#isStopping && !log.isOffline) this.#rest(log, error)
    } finally {
      this.#current = null
      beingCompacted.delete(log)
    }
  }

  #failed(log: Log, error: unknown): void {
    const { failures } = this.#rest(log, error)
    const partition = partitionName(log.topicPartition)
    this.#o.onEvent('error', 'log-clean-failed', { partition, failures, err: error })
  }

  #rest(log: Log, error: unknown): Trouble {
    const failures = (this.#troubles.get(log)?.failures ?? 0) + 1
    const restMs = Math.min(
      LONGEST_REST_MS,
      Math.max(1000, this.#o.settings.backoffMs) * 2 ** Math.min(failures - 1, 10)
    )
    const trouble = { error, failures, againMs: this.#o.clock.monotonicMs() + restMs }
    this.#troubles.set(log, trouble)
    return trouble
  }

  #turn(): Promise<void> {
    return new Promise(resolve => this.#o.clock.endOfTurn(resolve))
  }
}

/** A delete horizon from a clock that is behind would remove a tombstone early as soon as that clock is corrected. */
function horizonTime(clock: StorageClock): TimestampMs {
  const nowMs = expiryMs(clock)
  return latestMs(clock) - nowMs > DOUBT_MS ? Number.NEGATIVE_INFINITY : nowMs
}

/** The metadata log is never compacted, whatever its cleanup.policy: snapshots replace its old records (KIP-630). */
function mayClean(log: Log): boolean {
  return log.config.compacts && !log.isOffline && log.topicPartition.topic !== METADATA_TOPIC
}
