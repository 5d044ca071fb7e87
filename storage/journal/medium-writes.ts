// Decides whether medium writes go to the journal of a slow disk. There they share a sync, but are written twice. That
// pays while many logs write at once, unless the disk is short of bytes. The sign of that shortage is that large commits
// are overdue for much of the time. Busy processors and a lack of operations look the same, so the segments get a
// trial, and keep the writes only while they take about as many bytes a second as the journal did.
import type { WriteSizes } from '../files/files.ts'

export const WRITE_SIZES: WriteSizes = { smallBytes: 32 * 1024, mediumBytes: 256 * 1024, manyLogs: 8 }

/** After many logs have written at once, this many writes go to the journal, so that the next crowd does from its
 *  first write on. */
const WRITES_AFTER_CROWD = 64
const PERIOD_MS = 1000
/** A commit is overdue after this many times the duration of a quick one. */
const OVERDUE_FACTOR = 2
/** The segments need as much of the disk's time again. */
const OVERDUE_SHARE_MAX = 0.4
/** The segments keep the writes while they reach this share of the journal's rate. */
const RATE_SHARE_MIN = 0.75
/** The start of a trial is not judged, because the segments first sync what went to the journal before. */
const SETTLING_MS = 2000
/** How long a choice between segments and journal lasts at most. */
const CHOICE_MS = 20_000
const QUICKEST_MS_MIN = 2
/** With each small commit, the duration of a quick one may rise by this factor. */
const QUICKEST_RISE = 1.05

export class MediumWrites {
  readonly #sizes: WriteSizes
  readonly #crowd = new Set<unknown>()
  #crowdUntilMs = 0
  #writesLeft = 0
  #quickestMs = QUICKEST_MS_MIN
  #periodFromMs = 0
  #periodBytes = 0
  #overdueMs = 0
  #lastCommitEndMs = 0
  #journalBytesPerMs = 0
  #segmentsUntilMs = 0
  #noTrialUntilMs = 0

  constructor(sizes: WriteSizes) {
    this.#sizes = sizes
  }

  /** Called for each write after which the log has more unsynced bytes than a small write. Returns whether the journal
   *  takes them. */
  wrote(log: unknown, bytes: number, unsyncedBytes: number, nowMs: number): boolean {
    if (nowMs - this.#periodFromMs >= PERIOD_MS) this.#endPeriod(nowMs)
    this.#periodBytes += bytes
    if (unsyncedBytes > this.#sizes.mediumBytes) return false
    if (nowMs >= this.#crowdUntilMs) {
      this.#crowd.clear()
      this.#crowdUntilMs = nowMs + OVERDUE_FACTOR * this.#quickestMs
    }
    const isCrowd = this.#crowd.add(log).size >= this.#sizes.manyLogs
    this.#writesLeft = isCrowd ? WRITES_AFTER_CROWD : Math.max(0, this.#writesLeft - 1)
    return this.#writesLeft > 0 && nowMs >= this.#segmentsUntilMs
  }

  committed(bytes: number, fromMs: number, nowMs: number): void {
    if (bytes <= this.#sizes.smallBytes) {
      this.#quickestMs = Math.max(QUICKEST_MS_MIN, Math.min(nowMs - fromMs, this.#quickestMs * QUICKEST_RISE))
      return
    }
    // Time in which several commits were overdue counts once.
    const overdueFromMs = Math.max(this.#lastCommitEndMs, fromMs + OVERDUE_FACTOR * this.#quickestMs)
    this.#overdueMs += Math.max(0, nowMs - overdueFromMs)
    this.#lastCommitEndMs = nowMs
  }

  #endPeriod(nowMs: number): void {
    const ms = nowMs - this.#periodFromMs
    const bytesPerMs = this.#periodBytes / ms
    if (this.#periodFromMs < this.#segmentsUntilMs) {
      const hasSettled = this.#periodFromMs >= this.#segmentsUntilMs - CHOICE_MS + SETTLING_MS
      if (hasSettled && bytesPerMs < RATE_SHARE_MIN * this.#journalBytesPerMs) this.#segmentsUntilMs = 0
    } else if (this.#overdueMs > OVERDUE_SHARE_MAX * ms && nowMs >= this.#noTrialUntilMs) {
      this.#journalBytesPerMs = bytesPerMs
      this.#segmentsUntilMs = this.#noTrialUntilMs = nowMs + CHOICE_MS
    }
    this.#periodFromMs = nowMs
    this.#periodBytes = this.#overdueMs = 0
  }
}
