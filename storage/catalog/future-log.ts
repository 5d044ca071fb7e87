// Moves a running log to another log directory (KIP-113). Its files are copied to a directory with the suffix
// `-future`. While the last bytes are copied, the log's writes are paused: the log accepts batches, but only queues
// them. Then the copy is renamed to the partition's name, the original is renamed for deletion, and the queued batches
// are written to the copy. So after a crash, every directory with the partition's name contains all acknowledged
// records.
import path from 'node:path'
import { ignoreFailure, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { beingRewritten } from '../cleaner/holds.ts'
import { pause } from '../files/pause.ts'
import { checkpoint, checkpointsIdle } from '../log/checkpoint.ts'
import type { Log } from '../log/log.ts'
import { damageFailure, damageOf } from '../log/state/damage.ts'
import { QUARANTINE_SUFFIX } from '../log/state/quarantine.ts'
import { writeChecksums } from '../log/write-checksums.ts'
import type { Catalog } from './catalog.ts'
import { partitionName } from './directory/partition-names.ts'
import { asFailure } from './directory-failure.ts'
import { LogCopy, type Pace } from './log-copy.ts'

/** The log is copied in rounds. The copy counts as caught up when a round has copied at most this many bytes. */
const CAUGHT_UP_BYTES = 4 * 1024 * 1024
/** Under heavy load, rounds may never get as small as CAUGHT_UP_BYTES. Once the rounds stop shrinking, a round of at
 *  most this size also counts as caught up. */
const STEADY_BYTES = 64 * 1024 * 1024
const REPAIR_POLL_MS = 100
const REPAIR_MS = 600_000

export class FutureLog {
  readonly copy: LogCopy
  readonly #log: Log
  readonly #name: string
  readonly #source: Catalog
  readonly #target: Catalog
  readonly #directory: string

  constructor(log: Log, source: Catalog, target: Catalog) {
    this.#log = log
    this.#name = partitionName(log.topicPartition)
    this.#source = source
    this.#target = target
    this.#directory = target.futures.get(this.#name) ?? target.pathFor(log.topicPartition, 'future')
    this.copy = new LogCopy(log.state, this.#directory)
  }

  /** Durably creates the empty directory of the copy. From now on, a restart finds the move and starts copying
   *  again. */
  create(): Promise<void> {
    return this.#onTarget(async () => {
      await this.#target.remove(this.#log.topicPartition, 'stray')
      const conflict = this.#target.spellings.conflictOf(this.#name) ?? this.#target.spellings.take(this.#name)
      if (conflict !== null) throw conflict
      this.#target.futures.set(this.#name, this.#directory)
      await this.#target.parts.opener.make(path.basename(this.#directory), this.#log.state.options.topicId)
      await this.copy.clear()
    })
  }

  /** Copies the log, and then replaces it by the copy. `beforeSwitch` is called when the copy has caught up. If the
   *  promise rejects, the log is still in its old directory. */
  async move(pace: Pace, beforeSwitch: () => Promise<void>): Promise<void> {
    // Pause compaction of this log during the move, because compaction would replace segments that are already copied.
    const cleaners = [this.#source.cleaner, this.#target.cleaner]
    try {
      for (const cleaner of cleaners) await cleaner.pause(this.#log)
      await this.#log.state.writer.made()
      await this.#catchUp(pace)
      await beforeSwitch()
      await this.#log.state.writer.pauseJournal()
      let isSwitched = false
      while (!isSwitched) isSwitched = await this.#trySwitch(pace)
    } finally {
      this.#log.state.writer.resumeJournal()
      for (const cleaner of cleaners) cleaner.resume(this.#log)
    }
  }

  async #catchUp(pace: Pace): Promise<void> {
    const { diskSpace, directory } = this.#target
    const checked: Pace = async bytes => {
      await pace(bytes)
      this.#checkOnline()
      diskSpace.note(bytes)
      if (diskSpace.isLow) throw new MoldauError('ERR_NO_SPACE', `log directory ${directory} has too little free space`)
    }
    for (let previous = Number.POSITIVE_INFINITY; ;) {
      await this.#repaired(checked)
      const bytes = await this.#onTarget(() => this.copy.round(checked)).catch(error => {
        if (damageOf(error) === null) throw error
        return null
      })
      if (bytes === null) continue
      if (bytes <= (bytes < previous ? CAUGHT_UP_BYTES : STEADY_BYTES)) break
      previous = bytes
    }
    await checked(0)
  }

  /** A new segment ends the damage before its files have their final names. */
  get #needsRepair(): boolean {
    return this.#log.state.damage.ranges.length > 0 || beingRewritten.has(this.#log)
  }

  /** Waits for the repair of damaged ranges, and throws if it has failed. */
  async #repaired(pace: Pace): Promise<void> {
    const { damage, options } = this.#log.state
    for (let waitedMs = 0; this.#needsRepair; waitedMs += REPAIR_POLL_MS) {
      const lasting = damage.ranges.find(range => range.whyUnrepaired !== null || waitedMs >= REPAIR_MS)
      if (lasting) throw damageFailure(lasting)
      await pause(options.clock, REPAIR_POLL_MS)
      await pace(0)
    }
  }

  /** Tries to switch the log to the copy. Returns false if the caller has to try again, for example because a
   *  checkpoint or retention has worked on the log's files in the meantime. */
  async #trySwitch(pace: Pace): Promise<boolean> {
    const log = this.#log.state
    const { first } = log.segments
    await log.truncation.replacing
    await checkpoint(log)
    await this.#catchUp(pace)
    await checkpointsIdle(log)
    log.writer.write()
    this.#checkOnline()
    if (log.checkpoint.running !== null || this.copy.isOutdated || log.segments.first !== first) return false
    if (this.#needsRepair) return false
    const { options } = log
    let switched = Promise.resolve()
    const held = log.writer.hold(() => {
      switched = this.#switch()
      return switched.catch(() => {
        log.options = options
      })
    })
    // If the log start offset changes during the switch, record the new offset only after the switch, so that the
    // offset goes to the checkpoint file of the right log directory.
    log.options = { ...options, recordLogStart: () => held.then(() => log.options.recordLogStart?.()) }
    await held
    // Start the syncs that became due while writes were paused. If a sync fails, the writer reports the failure.
    log.writer.flush().catch(() => {})
    await switched
    return this.#target.owns(this.#log)
  }

  async #switch(): Promise<void> {
    const log = this.#log
    const { checkpoints, logs, failure } = this.#target.parts
    const original = log.state.directory
    try {
      await this.#onTarget(async () => {
        await this.copy.finish()
        logs.set(this.#name, log)
        this.#target.recordHighWatermark(this.#name, this.#source.highWatermarkOf(log.topicPartition))
        await Promise.all([
          checkpoints.writeLogStartOffsets(logs),
          checkpoints.writeHighWatermarks(logs),
          checkpoints.writeSyncedEnds(logs),
          checkpoints.writeRecoveryPoints(logs)
        ])
        this.#checkOnline()
        log.state.options.files.rename(this.#directory, path.join(this.#target.directory, this.#name))
      })
    } catch (error) {
      logs.delete(this.#name)
      throw error
    }
    this.#redirect()
    try {
      await checkpoints.syncDirectory()
    } catch (error) {
      // The rename may or may not be durable, so it is unknown which directory the next startup will use. Keep both
      // directories, and take the log offline so that neither directory gets more records.
      this.#source.refuse(this.#name, asFailure(error))
      log.state.writer.fail(error, 'sync')
      return await failure.lose(asFailure(error))
    }
    const fate = await this.#keepQuarantined(original).then(
      () => 'delete' as const,
      error => ignoreFailure(error) ?? ('stray' as const)
    )
    // A failure here takes only the source directory offline. The log is already in the target directory.
    await new Promise<unknown>(renamed => this.#source.remove(log.topicPartition, fate, renamed).then(renamed, renamed))
  }

  /** What recovery and repairs have quarantined is not copied, and must not be deleted with the original. It gets a directory
   *  of its own. */
  async #keepQuarantined(original: string): Promise<void> {
    const { files, checkpoints, reports } = this.#source.parts
    const names = (await files.readdir(original)).filter(name => name.endsWith(QUARANTINE_SUFFIX))
    if (names.length === 0) return
    const kept = this.#source.pathFor(this.#log.topicPartition, 'stray')
    await files.mkdir(kept)
    await checkpoints.syncDirectory()
    for (const name of names) files.rename(path.join(original, name), path.join(kept, name))
    await files.syncDirectory(kept)
    await files.syncDirectory(original)
    reports.quarantine(kept)
  }

  /** Makes the log use the files of the copy. */
  #redirect(): void {
    const { state, topicPartition, config } = this.#log
    state.options = this.#target.parts.opener.optionsOf(topicPartition, state.options.topicId, config, true)
    state.directory = state.options.directory
    state.snapshots.moveTo(state.directory)
    for (const segment of state.segments) {
      segment.moveTo(state.directory)
      state.options.openFiles.detach(segment.file)
    }
    writeChecksums(state)
    this.#target.futures.delete(this.#name)
    this.#target.recordHighWatermark(this.#name, this.#source.highWatermarkOf(topicPartition))
    this.#source.release(this.#name)
  }

  #checkOnline(): void {
    if (this.#log.isOffline || this.#source.isOffline || this.#target.isOffline) {
      throw new MoldauError('ERR_LOG_OFFLINE', 'the log or one of the two log directories is offline')
    }
  }

  /** Takes the new log directory offline if its disk reports an error during `work`. */
  async #onTarget<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      if (isFailure(error, 'ERR_STORAGE')) await this.#target.parts.failure.lose(error)
      throw error
    }
  }
}

/** Removes the copy of an unfinished move, if there is one. Never rejects: a failure takes the directory offline. */
export async function dropFuture(
  catalog: Catalog,
  topicPartition: TopicPartition,
  fate: 'delete' | 'stray'
): Promise<void> {
  const { files, checkpoints, logs, deletions, reports, failure } = catalog.parts
  const name = partitionName(topicPartition)
  const future = catalog.futures.get(name)
  if (future === undefined || catalog.isOffline) return
  catalog.futures.delete(name)
  const renamed = catalog.pathFor(topicPartition, fate)
  try {
    if (await files.stat(future)) files.rename(future, renamed)
    await checkpoints.syncDirectory()
    if (!catalog.holdsUnopened(name)) await checkpoints.forget(name, logs)
    if (fate === 'delete') deletions.schedule(renamed, 0)
    else reports.quarantine(renamed)
  } catch (error) {
    await failure.ofWork(error)
  }
}
