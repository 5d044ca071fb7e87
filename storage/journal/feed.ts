// Passes the small appends of one log to the journal. The feed keeps a copy of the batches that the log has written
// since its last sync round began. Invariant: a commit gets these batches only if they directly follow, in the same
// file, bytes that are durable in that file or are in an earlier commit. A replay ends at a missing commit, so it never
// finds a gap before an entry.

import { MoldauError } from '../../protocol/failure.ts'
import { Holds, memoryPool } from '../../protocol/memory-pool.ts'
import { crc } from '../../protocol/records/batch.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import { type CommitEncoder, type LogName, type Place, TOPIC_ID_BYTES } from './format.ts'
import type { Journal, Source } from './journal.ts'
import { LOG_BYTES_MAX } from './size-policy.ts'

/** Smaller writes are copied, because each of them would keep a large slab of the memory pool from being reused. */
const HELD_BYTES_MIN = 8 * 1024

/** The log's writer, as the feed sees it. */
export interface FeedOwner {
  /** Everything below `end` is durable. */
  onCommitted(end: Offset): void
  /** The journal has not taken the submitted batches. */
  onDeclined(): void
  onFailed(error: unknown): void
  /** Syncs the segments, and releases the entries. */
  flush(): Promise<unknown>
}

export class Feed implements Source {
  readonly #journal: Journal
  readonly #name: LogName
  readonly #owner: FeedOwner
  /** Where the last write has ended. Null if that is unknown. */
  #next: Place | null = null
  /** Where the copied batches begin. Null if there are none. */
  #first: Place | null = null
  #copies: Buffer[] = []
  /** Keeps the memory of larger writes, which are in `#copies` themselves. */
  #holds: Holds | null = null
  #copiedBytes = 0
  #writtenEnd: Offset = 0
  /** True if the log has unsynced changes that the copies do not cover. */
  #isIncomplete = true
  /** The end of the newest entry that is not released, or null if there is none. */
  #entriesEnd: Offset | null = null
  #released: Promise<void> = Promise.resolve()
  #pendingReleases = 0
  /** True while the log is queued for the next commit. */
  #isWaiting = false
  /** The number of unacknowledged commits with an entry of this log. */
  #openCommits = 0
  /** The size of the entries since a sync of the segments began or was asked for. */
  #journaledBytes = 0

  constructor(journal: Journal, name: string, topicId: Uuid | null, owner: FeedOwner) {
    this.#journal = journal
    this.#name = { partition: Buffer.from(name), topicId: Buffer.alloc(TOPIC_ID_BYTES) }
    if (topicId !== null) this.#name.topicId.write(topicId, 'base64url')
    this.#owner = owner
  }

  /** True from `submit` until the owner has received all results. */
  get isSubmitted(): boolean {
    return this.#isWaiting || this.#openCommits > 0
  }

  /** True if the journal has entries of this log, or is about to get one. */
  get isInJournal(): boolean {
    return this.isSubmitted || this.#entriesEnd !== null
  }

  /** False if the log has changes that only a sync of its segments makes durable. */
  get hasAllChanges(): boolean {
    return !this.#isIncomplete
  }

  /** True while a start would still restore entries that were released. */
  get isReleasing(): boolean {
    return this.#pendingReleases > 0
  }

  /** Called before the first write of a new log, whose segment at offset 0 a replay can create. */
  beginsEmpty(): void {
    this.#next = { segmentBase: 0, position: 0, previousSize: 0, previousCrc: 0 }
    this.#isIncomplete = false
  }

  /** Called after each write to a segment file. Each buffer is one batch. */
  wrote(segmentBase: Offset, position: number, batches: readonly Buffer[], sizeInBytes: number, end: Offset): void {
    const place = this.#next
    const last = batches[batches.length - 1]!
    const follows = place !== null && place.segmentBase === segmentBase && place.position === position
    this.#next = { segmentBase, position: position + sizeInBytes, previousSize: last.length, previousCrc: crc(last, 0) }
    this.#writtenEnd = end
    const { smallBytes } = this.#journal
    const unsyncedBytes = this.#copiedBytes + sizeInBytes
    const fits =
      unsyncedBytes <= smallBytes || this.#journal.takesMedium(this.#name.partition, sizeInBytes, unsyncedBytes)
    if (this.#isIncomplete) return
    if (!follows || !fits || !this.#journal.wantsCopies) {
      this.needsSegmentSync()
      return
    }
    if (sizeInBytes <= Math.min(smallBytes, HELD_BYTES_MIN)) this.#copies.push(Buffer.concat(batches, sizeInBytes))
    else this.#hold(batches)
    this.#first ??= place
    this.#copiedBytes += sizeInBytes
    this.#journal.copiedBytes += sizeInBytes
  }

  #hold(batches: readonly Buffer[]): void {
    this.#holds ??= new Holds()
    for (const batch of batches) {
      memoryPool.hold(batch, this.#holds)
      this.#copies.push(batch)
    }
  }

  /** Called when a file has changed in a way that only a sync of the segments makes durable. */
  needsSegmentSync(): void {
    this.#dropCopies()
    this.#isIncomplete = true
  }

  /** Called when a sync of the segments begins, which covers everything that was written. */
  segmentSyncBegan(): void {
    this.#dropCopies()
    this.#isIncomplete = false
    this.#journaledBytes = 0
  }

  /** Called after a truncation. The batch before the next write is then unknown. */
  truncated(): void {
    this.#next = null
  }

  /** Asks the journal to make the written batches durable. Unless `isSubmitted` is true afterwards, the log has to sync
   *  its segments. */
  submit(): void {
    if (this.#isWaiting || this.#first === null) return
    if (this.#openCommits === 0 || this.#journal.isDiskSlow) this.#isWaiting = this.#journal.submit(this)
  }

  /** Called when the segments are synced up to `end`. Resolves when no start will restore a batch below `end`. */
  release(end: Offset): Promise<void> {
    if (this.#entriesEnd === null) return this.#released
    if (this.#entriesEnd <= end) {
      this.#entriesEnd = null
      this.#journal.forget(this)
    }
    this.#pendingReleases++
    const onDurable = (): void => {
      this.#pendingReleases--
    }
    this.#released = this.#journal.release(this.#name.partition, end).then(onDurable, error => {
      this.#pendingReleases--
      this.#owner.onFailed(error)
      throw new MoldauError('ERR_LOG_OFFLINE', 'the journal has failed', { cause: error })
    })
    return this.#released
  }

  addTo(commit: CommitEncoder): Offset | null {
    if (this.#first === null) return null
    commit.addBatches(this.#name, this.#first, this.#writtenEnd, this.#copies, this.#copiedBytes)
    this.#entriesEnd = this.#writtenEnd
    this.#journaledBytes += this.#copiedBytes
    this.#isWaiting = false
    this.#openCommits++
    this.#dropCopies()
    return this.#writtenEnd
  }

  committed(end: Offset): void {
    this.#openCommits--
    this.#owner.onCommitted(end)
    // The log reports a failure itself.
    if (this.#journaledBytes >= LOG_BYTES_MAX) this.syncSegments().catch(() => {})
  }

  declined(): void {
    this.#isWaiting = false
    this.needsSegmentSync()
    this.#owner.onDeclined()
  }

  failed(error: unknown): void {
    this.#openCommits--
    this.#owner.onFailed(error)
  }

  syncSegments(): Promise<unknown> {
    this.#journaledBytes = 0
    return this.#entriesEnd === null ? Promise.resolve() : this.#owner.flush()
  }

  #dropCopies(): void {
    if (this.#first === null) return
    this.#journal.copiedBytes -= this.#copiedBytes
    this.#first = null
    this.#copies = []
    this.#holds?.letGo()
    this.#holds = null
    this.#copiedBytes = 0
  }
}
