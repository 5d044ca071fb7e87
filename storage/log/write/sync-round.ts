// A sync round syncs all files of a log that have unsynced data, and the log's directory if the directory has new
// files. The syncs run in parallel, and all files stay pinned (held open) until the last sync has ended. Each failure
// is reported immediately, and the end of the round is reported after the last sync. In the common case of one file, a
// round allocates only two promises.

import assert from 'node:assert/strict'
import type { Files } from '../../files/files.ts'
import type { OpenFile, OpenFiles } from '../../files/open-files.ts'
import type { Segment } from '../segments/segment.ts'
import { readBack } from './read-back.ts'

export interface SyncRoundOptions {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly isUrgent: boolean
  /** Called for each failed sync. */
  readonly onFailed: (error: unknown) => void
  /** Called when all syncs of the round have ended, successfully or not. */
  readonly onOver: () => void
}

type Unsynced = Pick<Segment, 'file' | 'unsyncedFrom' | 'writtenBytes'>

export class SyncRound {
  readonly #o: SyncRoundOptions
  readonly #pinned: OpenFile[] = []
  #running = 0
  /** Resolves when the round's first file stops waiting for a file descriptor. Null if that file did not wait. */
  #firstPinned: Promise<void> | null = null

  constructor(o: SyncRoundOptions) {
    this.#o = o
  }

  get isRunning(): boolean {
    return this.#running > 0
  }

  /** Starts a round. `onOver` is never called before this function returns. */
  start(segments: Iterable<Unsynced>, directory: string | null): void {
    assert(this.#running === 0, 'one round at a time')
    for (const segment of segments) this.#await(this.#sync(segment))
    if (directory !== null) this.#await(this.#o.files.syncDirectory(directory))
    if (this.#running === 0) this.#await(Promise.resolve())
  }

  /** Syncs one file. If too many files are pinned (held open), the round waits before it pins its first file, but never
   *  before it pins further files: two rounds that each waited while holding pinned files could deadlock. */
  #sync(segment: Unsynced): Promise<void> {
    const { openFiles, isUrgent } = this.#o
    if (this.#firstPinned !== null) return this.#firstPinned.then(() => this.#pinAndSync(segment))
    if (isUrgent || this.#pinned.length > 0 || !openFiles.isCrowded) return this.#pinAndSync(segment)
    const pinned = openFiles.pinSoon(segment.file)
    const settle = (): void => {}
    this.#firstPinned = pinned.then(settle, settle)
    return pinned.then(fd => this.#syncPinned(segment, fd))
  }

  #pinAndSync(segment: Unsynced): Promise<void> {
    try {
      return this.#syncPinned(segment, this.#o.openFiles.pin(segment.file))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  #syncPinned(segment: Unsynced, fd: number): Promise<void> {
    const { files, isUrgent } = this.#o
    const { file, unsyncedFrom, writtenBytes } = segment
    segment.unsyncedFrom = -1
    this.#pinned.push(file)
    const synced = files.fdatasync(fd, isUrgent)
    if (unsyncedFrom < 0 || !file.wasEvicted) return synced
    return synced.then(() => readBack(files, fd, file.path, unsyncedFrom, writtenBytes))
  }

  #await(synced: Promise<void>): void {
    this.#running++
    synced.then(this.#ended, this.#failed)
  }

  readonly #failed = (error: unknown): void => {
    this.#o.onFailed(error)
    this.#ended()
  }

  readonly #ended = (): void => {
    if (--this.#running > 0) return
    for (const file of this.#pinned) this.#o.openFiles.unpin(file)
    this.#pinned.length = 0
    this.#firstPinned = null
    this.#o.onOver()
  }
}
