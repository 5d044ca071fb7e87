// Runs the truncations of a log. A truncation waits for other work on the log's files, lowers the offsets in the
// checkpoint files, and truncates the files (truncate.ts). Then the writer continues at the new end.
import type { Offset } from '../../protocol/types.ts'
import { checkpointsIdle } from './checkpoint.ts'
import type { LogState } from './state.ts'
import { performCut, planCut, rebuildProducers, replaceAll } from './truncate.ts'

export class Truncation {
  readonly #log: LogState

  constructor(log: LogState) {
    this.#log = log
  }

  /** Truncates the log to at most `offset`, removing whole batches, and rebuilds the producer state. The truncation is
   *  durable when the promise resolves. Until then, nothing may be appended. Returns the new log end offset. */
  async truncateTo(offset: Offset): Promise<Offset> {
    const log = this.#log
    if (offset >= log.logEndOffset) {
      // The epochs that began at or beyond `offset` are removed, because this log contains no batch from those epochs
      // (UnifiedLog.truncateTo).
      log.epochs.truncateFromEnd(offset)
      return log.logEndOffset
    }
    if (offset < log.logStartOffset) return await this.truncateFullyAndStartAt(offset)
    await this.#start(async () => {
      const cut = await planCut(log, offset)
      if (cut.end < log.logStartOffset) return await this.#restartAt(log.logStartOffset)
      await this.#hideFrom(cut.end)
      await performCut(log, cut)
      await rebuildProducers(log, cut.end)
    })
    return log.logEndOffset
  }

  /** Deletes all records. The log then begins and ends at `offset`. */
  async truncateFullyAndStartAt(offset: Offset): Promise<Offset> {
    await this.#start(() => this.#restartAt(offset))
    return this.#log.logEndOffset
  }

  #start(truncate: () => Promise<void>): Promise<void> {
    const done = this.#run(truncate)
    this.#log.truncation.last = done.catch(() => {})
    return done
  }

  async #run(truncate: () => Promise<void>): Promise<void> {
    const log = this.#log
    const { truncation, writer, places } = log
    truncation.isRunning = true
    try {
      await truncation.replacing
      await writer.made()
      await writer.flush()
      await checkpointsIdle(log)
      places.invalidate()
      await truncate()
      writer.restartAt(log.logEndOffset)
      truncation.count++
    } catch (error) {
      writer.fail(error, 'write')
      throw error
    } finally {
      places.invalidate()
      truncation.isRunning = false
    }
  }

  async #restartAt(offset: Offset): Promise<void> {
    const log = this.#log
    await this.#hideFrom(offset)
    log.logStartOffset = offset
    // No batch of an earlier epoch remains (UnifiedLog.truncateFullyAndStartAt).
    log.epochs.truncateFromEnd(0)
    log.producers.clear()
    await log.snapshots.deleteBelow(offset)
    await replaceAll(log, offset)
  }

  /** Lowers the offsets in the checkpoint files, and then the log end offset. From then on, no read goes beyond
   *  `end`. */
  async #hideFrom(end: Offset): Promise<void> {
    const log = this.#log
    await log.options.beforeTruncation?.(end)
    log.logEndOffset = end
    log.recoveryPoint = Math.min(log.recoveryPoint, end)
    log.tail.truncateTo(end)
    log.epochs.truncateFromEnd(end)
    await log.snapshots.deleteAbove(end)
  }
}
