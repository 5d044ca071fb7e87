// The periodic work of a log directory. Each task loops over all logs, so that no partition needs its own timer, and
// yields to the event loop regularly. Intervals and the initial delay are Kafka's (LogManager.startup).

import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { Cleaner, type CleanerOptions } from '../cleaner/cleaner.ts'
import { checkAges } from '../cleaner/trusted-timestamp.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import type { OpenFiles } from '../files/open-files.ts'
import { Periodic } from '../files/periodic.ts'
import { expiryMs, type StorageClock } from '../files/storage-clock.ts'
import { checkpoint } from '../log/checkpoint.ts'
import type { Log } from '../log/log.ts'
import { CHEAP_TO_WALK_BYTES } from '../log/state/recovery.ts'
import type { CatalogSettings } from './catalog-options.ts'
import type { CatalogFiles } from './directory/catalog-files.ts'
import { partitionName } from './directory/partition-names.ts'

/** If a log advances its recovery point between two periodic checkpoints, the recovery points are written to their file
 *  after this delay. */
const RECORD_MS = 500
/** The number of logs to process before yielding to the event loop. */
const SLICE = 256
/** A periodic checkpoint takes at most this many logs with few new bytes, and the next one takes others. A checkpoint
 *  costs six syncs, which is more than a start needs to check these bytes. */
const SMALL_CHECKPOINTS_MAX = 256
/** Of these, at most this many are tiny. A start checks a tiny log sooner than it would read the files of its checkpoint,
 *  so that checkpoint only saves time for other programs (directory/shutdown-record.ts). */
const TINY_CHECKPOINTS_MAX = 32
const TINY_BYTES = 4096

export interface HousekeepingOptions extends Pick<CleanerOptions, 'withCodec'> {
  readonly clock: StorageClock
  readonly settings: CatalogSettings
  readonly files: CatalogFiles
  readonly logs: () => ReadonlyMap<string, Log>
  readonly openFiles: OpenFiles
  readonly diskSpace: DiskSpace
  /** Called when periodic work has failed. */
  readonly fail: (error: unknown) => void
  readonly onEvent: CleanerOptions['onEvent']
}

export class Housekeeping {
  readonly #o: HousekeepingOptions
  readonly #soon: Periodic[]
  readonly #later: Periodic[]
  readonly cleaner: Cleaner
  /** The logs with few new bytes that wait for a periodic checkpoint, in the order in which they began to wait. */
  readonly #waiting = new Set<Log>()
  #isStopping = false
  #retention: Promise<void> | null = null
  /** False during log.initial.task.delay.ms. */
  #hasRetentionBegun = false
  #recording: { cancel(): void } | null = null
  #recorded: Promise<void> = Promise.resolve()

  constructor(o: HousekeepingOptions) {
    const { clock, settings, files, logs, onEvent } = o
    this.#o = o
    this.cleaner = new Cleaner({
      clock,
      settings: settings.cleaner,
      withCodec: o.withCodec,
      logs,
      highWatermarkOf: log => files.highWatermarkOf(partitionName(log.topicPartition)),
      recorded: {
        get: name => files.cleanerPointOf(name),
        record: (log, offset) => files.recordCleanerPoint(log, offset, logs())
      },
      recordDurable: async () => {
        await files.writeSyncedEnds(logs())
        await files.writeRecoveryPoints(logs())
      },
      onEvent
    })
    const task = (intervalMs: () => number, work: () => Promise<void>) =>
      new Periodic(clock, intervalMs, () => work().catch(error => o.fail(error)))
    this.#soon = [
      task(
        () => settings.highWatermarkCheckpointIntervalMs,
        async () => {
          await this.#writeEnds()
          // Producers are refused until a trim or a shorter retention has taken effect.
          if (this.#hasRetentionBegun && o.diskSpace.wasLow) await this.#runRetention()
        }
      )
    ]
    this.#later = [
      task(
        () => settings.retentionCheckIntervalMs,
        () => this.#runRetention()
      ),
      task(
        () => settings.flushOffsetCheckpointIntervalMs,
        () => this.checkpoint()
      ),
      task(
        () => settings.flushStartOffsetCheckpointIntervalMs,
        () => files.writeLogStartOffsets(logs())
      ),
      task(
        () => settings.producerIdExpirationCheckIntervalMs,
        () => this.expireProducers()
      )
    ]
  }

  start(): void {
    for (const task of this.#soon) task.start(this.#o.settings.highWatermarkCheckpointIntervalMs)
    for (const task of this.#later) task.start(this.#o.settings.initialTaskDelayMs)
    this.cleaner.start()
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    this.#recording?.cancel()
    await this.#recorded
    await Promise.all([this.cleaner, ...this.#soon, ...this.#later].map(task => task.stop()))
  }

  /** Writes the high watermarks, synced ends and first segments to their files. Does nothing if no high watermark has
   *  changed. */
  async #writeEnds(): Promise<void> {
    const { files, logs } = this.#o
    if (!files.hasNewHighWatermarks) return
    await files.writeSyncedEnds(logs())
    await files.writeHighWatermarks(logs())
    await files.firstSegments.write(logs())
  }

  /** Writes the recovery points to their file after a short delay. Called when a log has rolled or has received much
   *  data, so that the next start need not check that data again. All calls during the delay share one write. */
  recordSoon(): void {
    const { clock, files, logs, fail } = this.#o
    if (this.#recording !== null || this.#isStopping) return
    this.#recording = clock.after(RECORD_MS, () => {
      this.#recording = null
      this.#recorded = files.writeRecoveryPoints(logs()).catch(fail)
    })
  }

  /** Advances the recovery points and writes them to their file. The indexes, epochs and a producer snapshot of each
   *  log are synced first. Then closes unused files, whose indexes can be dropped from memory once they are written. */
  async checkpoint(): Promise<void> {
    const { files, logs, openFiles, clock } = this.#o
    await this.#each(this.#dueLogs(), async log => {
      await checkpoint(log.state).catch(error => {
        // Ignore the error if the log is offline: the log was deleted, or has already reported its failure.
        if (!log.isOffline) throw error
      })
    })
    await files.writeRecoveryPoints(logs())
    openFiles.closeUnused(clock.monotonicMs())
  }

  /** Returns the logs that this checkpoint takes. */
  #dueLogs(): Log[] {
    const logs = this.#o.logs()
    const due: Log[] = []
    for (const log of logs.values()) {
      const isBehind = log.recoveryPoint !== log.logEndOffset
      if (isBehind && log.state.checkpoint.bytes < CHEAP_TO_WALK_BYTES) this.#waiting.add(log)
      else {
        this.#waiting.delete(log)
        if (isBehind) due.push(log)
      }
    }
    const countMax = due.length + SMALL_CHECKPOINTS_MAX
    let tinyCount = 0
    for (const log of this.#waiting) {
      if (logs.get(log.name) === log) {
        if (due.length === countMax) continue
        if (log.sizeInBytes <= TINY_BYTES && ++tinyCount > TINY_CHECKPOINTS_MAX) continue
        due.push(log)
      }
      this.#waiting.delete(log)
    }
    return due
  }

  #runRetention(): Promise<void> {
    this.#hasRetentionBegun = true
    this.#retention ??= this.deleteOldSegments().finally(() => {
      this.#retention = null
    })
    return this.#retention
  }

  async deleteOldSegments(): Promise<void> {
    const { clock, files, logs } = this.#o
    await this.#each(logs().values(), async log => {
      const { name } = log
      // Old records of the metadata log are deleted when a snapshot contains them (KIP-630), not by age or size.
      if (log.topicPartition.topic === METADATA_TOPIC) return
      // A replica that deleted by age could take its log start offset into a later leadership, so it waits for that of its
      // leader. That needs no trust in any clock, also beside Apache Kafka. A tiered log deletes only what the store has.
      const timeOf = () => (log.isLed || log.config.tiering || clock.expiryMs === undefined ? expiryMs(clock) : 0)
      await checkAges(log, files.highWatermarkOf(name), timeOf())
      log.deleteOldSegments(files.highWatermarkOf(name), clock.nowMs(), timeOf())
    })
  }

  async expireProducers(): Promise<void> {
    const { clock, settings, logs } = this.#o
    await this.#each(logs().values(), log =>
      log.state.producers.expire(expiryMs(clock), settings.producerIdExpirationMs)
    )
  }

  async #each(logs: Iterable<Log>, work: (log: Log) => Promise<void> | void): Promise<void> {
    let count = 0
    for (const log of [...logs]) {
      if (this.#isStopping) return
      if (!log.isOffline) await work(log)
      if (++count % SLICE === 0) await new Promise<void>(resolve => this.#o.clock.endOfTurn(resolve))
    }
  }
}
