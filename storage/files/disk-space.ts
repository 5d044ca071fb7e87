// Detects that the disk has less free space than its reserve (moldau.disk.reserve.bytes). The broker then refuses
// records from clients before they get an offset. The broker still writes its own records, serves reads and deletes
// data (rule 8 in storage/README.md). Free space is queried at most once a second and only while clients append, so an
// idle broker makes no system calls. The next query is made earlier if appends have used a large part of the free
// space, because a fast client can fill more than the reserve within a second.
import assert from 'node:assert/strict'
import type { DiskUsage, Files } from './files.ts'
import type { ReserveFile } from './reserve-file.ts'
import type { StorageClock } from './storage-clock.ts'

const CHECK_INTERVAL_MS = 1000
const RESERVE_MAX_BYTES = 256 * 1024 * 1024
const RESERVE_SHARE = 0.01
/** Appends resume when free space exceeds the reserve by this factor. Otherwise the broker could refuse and accept
 *  appends in quick succession. */
const CLEARANCE = 1.1
/** `onFilling` is called when free space falls below the reserve times this factor. With the default reserve, that
 *  threshold is 10 % of the disk or 2.5 GiB, whichever is smaller. */
const WARNING = 10
/** Free space is checked again after appends have used this fraction of the free space above the reserve, or
 *  BYTES_BEFORE_CHECK_MIN bytes if that is more. */
const SHARE_BEFORE_CHECK = 0.25
const BYTES_BEFORE_CHECK_MIN = 1024 * 1024
/** Files that recovery can rebuild may use this share of the reserve. The rest is for metadata and group commits. */
const REBUILDABLE_SHARE = 0.5
const MARGIN_SHARE = 0.05
const MARGIN_BYTES_MAX = 2 * 1024 ** 3

/** Soft-deleted topics leave this much free above the reserve, so that they go before a producer is refused. Restored
 *  records leave half of it, so that soft-deleted topics make room for them. */
export function marginOf({ totalBytes }: DiskUsage): number {
  return Math.min(MARGIN_BYTES_MAX, totalBytes * MARGIN_SHARE)
}

export interface DiskSpaceOptions {
  readonly files: Files
  readonly directory: string
  readonly clock: StorageClock
  /** While this file is spent, space counts as low. The query of free space knows nothing of quotas and inodes. */
  readonly reserveFile?: ReserveFile | null
  /** Current moldau.disk.reserve.bytes. null: 1 % of the disk or 256 MiB, whichever is smaller. 0: no reserve. */
  readonly reserveBytes: () => number | null
  readonly onChange: (isLow: boolean, usage: DiskUsage & { reserveBytes: number }) => void
  /** Called once when free space approaches the reserve. It is called again only if free space has recovered in
   *  between. */
  readonly onFilling?: (usage: DiskUsage & { reserveBytes: number }) => void
}

export class DiskSpace {
  readonly #o: DiskSpaceOptions
  #isLow = false
  #isFilling = false
  #usage: (DiskUsage & { readonly reserveBytes: number }) | null = null
  #checkedMs = Number.NEGATIVE_INFINITY
  /** Free space above the reserve at the last check. */
  #roomBytes = Number.POSITIVE_INFINITY
  #bytesSinceCheck = 0
  /** Counted, but not in a file yet, so a check cannot see them. Example: 10 MB for new logs stay queued until their
   *  directories exist. A check in between finds those 10 MB free, and must not offer them again. */
  #unwrittenBytes = 0
  /** True after an append was refused because of an estimate: the last query had found enough space, but the bytes
   *  appended since then seemed to exceed that space. The next check uses the higher threshold (CLEARANCE). */
  #isFeared = false
  #checking: Promise<void> | null = null
  /** Called after each check that finds less free space than the reserve and the margin. */
  onBelowMargin: (() => void) | null = null

  constructor(o: DiskSpaceOptions) {
    this.#o = o
    o.reserveFile?.whenSpent(() => void this.check())
  }

  /** True if client appends must be refused. The result can be an estimate, based on the bytes appended since the last
   *  check. In this case a new check starts immediately, so that the real state is found and reported. */
  get isLow(): boolean {
    const isBeyond = this.#bytesSinceCheck > this.#roomBytes
    if (isBeyond) this.#isFeared = true
    if (isBeyond || this.#isDue()) void this.check()
    return this.#isLow || isBeyond || this.#o.reserveFile?.isSpent === true
  }

  /** Whether free space was below the reserve at the last check. If so, reading this property triggers new checks.
   *  Normally appends trigger the checks, but appends are refused while space is low. */
  get wasLow(): boolean {
    if (this.#isLow && this.#isDue()) void this.check()
    return this.#isLow
  }

  /** Result of the last check, null before the first check. Reading this property starts a new check when one is
   *  due. */
  get usage(): (DiskUsage & { readonly reserveBytes: number }) | null {
    if (this.#isDue()) void this.check()
    return this.#usage
  }

  /** How much a restore may still write. Infinite before the first check. */
  get spareBytes(): number {
    const { usage } = this
    if (this.#o.reserveFile?.isSpent) return 0
    if (usage === null) return Number.POSITIVE_INFINITY
    return Math.max(0, Math.floor(usage.freeBytes - this.#bytesSinceCheck - usage.reserveBytes - marginOf(usage) / 2))
  }

  /** Counts bytes that are about to be written. */
  note(bytes: number): void {
    this.#bytesSinceCheck += bytes
  }

  /** Keeps bytes counted across checks, until `endWrite` is called for them. */
  beginWrite(bytes: number): void {
    this.#unwrittenBytes += bytes
  }

  /** The bytes of `beginWrite` are in their file, or will never be. */
  endWrite(bytes: number): void {
    this.#unwrittenBytes -= bytes
    assert(this.#unwrittenBytes >= 0, 'only writes that have begun end')
  }

  /** Whether these bytes would leave the part of the reserve that is for metadata and group commits. */
  hasRoom(bytes: number): boolean {
    const { usage } = this
    if (this.#o.reserveFile?.isSpent) return false
    if (usage === null) return true
    return usage.freeBytes - this.#bytesSinceCheck - bytes >= usage.reserveBytes * (1 - REBUILDABLE_SHARE)
  }

  /** Counts bytes of copies, and of files that recovery can rebuild. Returns false if they should not be written. */
  takeRoom(bytes: number): boolean {
    if (!this.hasRoom(bytes)) return false
    this.note(bytes)
    return true
  }

  /** Brings the reserve file to its size, unless there is to be no reserve. A running broker keeps half of the space
   *  above the reserve for its clients. Never rejects. */
  async keepReserveFile({ isStopping = false } = {}): Promise<void> {
    if (this.#o.reserveBytes() === 0 || (this.#isLow && !isStopping)) return
    await this.#o.reserveFile?.fill(
      isStopping ? Number.POSITIVE_INFINITY : (this.#roomBytes - this.#bytesSinceCheck) / 2
    )
  }

  #isDue(): boolean {
    if (this.#bytesSinceCheck > Math.max(BYTES_BEFORE_CHECK_MIN, this.#roomBytes * SHARE_BEFORE_CHECK)) return true
    return this.#o.clock.monotonicMs() - this.#checkedMs >= CHECK_INTERVAL_MS
  }

  /** Queries the free space. Never rejects: if the query fails, the next write will report the disk's error. */
  check(): Promise<void> {
    this.#checking ??= this.#checkUntilSure().finally(() => {
      this.#checking = null
    })
    return this.#checking
  }

  /** Checks again if an append was refused because of an estimate while the check was running. */
  async #checkUntilSure(): Promise<void> {
    for (;;) {
      const isAnswered = await this.#check()
      if (!isAnswered || !this.#isFeared || this.#isLow) return
    }
  }

  /** Returns false if the query failed. */
  async #check(): Promise<boolean> {
    const { files, directory, clock, reserveBytes, reserveFile, onChange } = this.#o
    this.#checkedMs = clock.monotonicMs()
    const writtenBytes = Math.max(0, this.#bytesSinceCheck - this.#unwrittenBytes)
    const wasFeared = this.#isFeared
    this.#isFeared = false
    const usage = await files.diskUsage(directory).catch(() => null)
    this.#bytesSinceCheck -= writtenBytes
    if (usage === null) return false
    const reserve = reserveBytes() ?? Math.min(RESERVE_MAX_BYTES, Math.floor(usage.totalBytes * RESERVE_SHARE))
    this.#roomBytes = reserve === 0 ? Number.POSITIVE_INFINITY : Math.max(0, usage.freeBytes - reserve)
    this.#usage = { ...usage, reserveBytes: reserve }
    this.#warn(this.#usage)
    if (usage.freeBytes < reserve + marginOf(usage)) this.onBelowMargin?.()
    if (reserveFile?.isSpent) await reserveFile.restore(usage.freeBytes - reserve * CLEARANCE)
    const isShort = usage.freeBytes < (this.#isLow || wasFeared ? reserve * CLEARANCE : reserve)
    const isLow = isShort || reserveFile?.isSpent === true
    if (isLow === this.#isLow) return true
    this.#isLow = isLow
    onChange(isLow, this.#usage)
    return true
  }

  #warn(usage: DiskUsage & { readonly reserveBytes: number }): void {
    const edge = usage.reserveBytes * WARNING
    const isFilling = usage.freeBytes < (this.#isFilling ? edge * CLEARANCE : edge)
    if (isFilling && !this.#isFilling) this.#o.onFilling?.(usage)
    this.#isFilling = isFilling
  }
}
