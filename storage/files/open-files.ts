// The file descriptors of all logs of a broker. Their number is limited, and the least recently used files are closed
// first. Unused files are closed after a while, so idle partitions need no descriptors.
// While a file is being read or synced, it is pinned and stays open.
// Syncs wait while too many files are pinned. So writing to a thousand partitions at once needs no more descriptors
// than writing to a hundred.
import assert from 'node:assert/strict'
import type { Files, OpenMode } from './files.ts'
import { IdleFiles, type Linked } from './idle-files.ts'
import { Limiter } from './limiter.ts'

/** One file that may be open. Only OpenFiles changes it, except for `path`. */
export interface OpenFile extends Linked<OpenFile> {
  path: string
  fd: number
  pins: number
  /** The period of OpenFiles in which the file was used last. */
  usedIn?: number
  /** Set when the file is closed because it is idle. Its owner may reset it. */
  wasEvicted?: boolean
  /** Called when the file was closed because it was idle. Data that is cached for the file can then be released too. */
  readonly onIdle: () => void
}

export const CLOSED = -1
/** Limit on concurrent checkpoints, because each checkpoint briefly opens a few small files. */
const CHECKPOINTS_AT_ONCE = 16

/** The shortest time between two searches for unused files. Several log directories may each ask for one. */
const UNUSED_MS = 30_000

export class OpenFiles {
  readonly #files: Files
  readonly #limitMax: number
  /** The current limit on open files. The limit is lower than #limitMax for some time after the system has refused to
   *  open a file. */
  #limit: number
  readonly #idle = new IdleFiles<OpenFile>()
  /** Files to close when their last pin is released. */
  readonly #closing = new Set<OpenFile>()
  /** Descriptors of replaced files. They are closed when the last pin is released. */
  readonly #detached = new Map<OpenFile, number[]>()
  /** Syncs that wait until fewer files are pinned. */
  readonly #waiting: (() => void)[] = []
  readonly checkpoints: Limiter
  #count = 0
  /** Counts the searches for unused files. */
  #period = 0
  #periodBeganMs = Number.NEGATIVE_INFINITY

  constructor(files: Files, limit = 2048) {
    assert(limit > 0)
    this.#files = files
    this.#limitMax = this.#limit = limit
    this.checkpoints = new Limiter(Math.min(CHECKPOINTS_AT_ONCE, Math.ceil(limit / 16)))
    files.onShortage?.(() => this.#closeIdle())
  }

  get count(): number {
    return this.#count
  }

  /** Returns the descriptor, which is valid until the next call of any method of this object. The file must exist. */
  use(file: OpenFile): number {
    return this.#use(file, 'write')
  }

  /** Like `use`, but creates the file if it is missing. */
  create(file: OpenFile): number {
    return this.#use(file, 'create')
  }

  #use(file: OpenFile, mode: OpenMode): number {
    if (file.fd === CLOSED) {
      this.#makeRoom(this.#limit - 1)
      file.fd = this.#files.open(file.path, mode)
      this.#count++
      if (this.#limit < this.#limitMax) this.#limit++
    }
    file.usedIn = this.#period
    if (file.pins === 0) this.#idle.add(file)
    return file.fd
  }

  /** Returns the descriptor, valid until `unpin`. */
  pin(file: OpenFile): number {
    const fd = this.use(file)
    file.pins++
    this.#idle.delete(file)
    return fd
  }

  /** Whether a sync has to wait before it can pin a file (see `pinSoon`). */
  get isCrowded(): boolean {
    return this.#count - this.#idle.size >= this.#limit
  }

  /** Whether one more file may be pinned until a client has received the file's bytes. False if too many files are
   *  pinned already, so that slow clients do not make syncs wait. */
  get hasPinsToSpare(): boolean {
    return this.#count - this.#idle.size < this.#limit / 4
  }

  /** Like `pin`, but waits while too many files are pinned. */
  async pinSoon(file: OpenFile): Promise<number> {
    while (this.isCrowded) await new Promise<void>(resolve => this.#waiting.push(resolve))
    try {
      return this.pin(file)
    } finally {
      if (!this.isCrowded) this.#waiting.shift()?.()
    }
  }

  unpin(file: OpenFile): void {
    assert(file.pins > 0)
    file.pins--
    if (file.pins > 0) return
    if (this.#detached.size > 0) this.#closeDetached(file)
    if (file.fd !== CLOSED) this.#idle.add(file)
    if (this.#closing.delete(file)) this.close(file)
    else this.#makeRoom(this.#limit)
    this.#waiting.shift()?.()
  }

  /** Closes the file now, or when its last pin is released. */
  close(file: OpenFile, isNamed = false): void {
    if (file.fd === CLOSED) return
    if (file.pins > 0) {
      this.#closing.add(file)
      return
    }
    this.#idle.delete(file)
    this.#files.close(file.fd, isNamed)
    file.fd = CLOSED
    this.#count--
  }

  /** Called when `file.path` now refers to a different file on disk. The next use opens the new file, while reads in
   *  flight keep the old descriptor. */
  detach(file: OpenFile): void {
    if (file.pins === 0) this.close(file)
    if (file.fd === CLOSED) return
    this.#detached.set(file, [...(this.#detached.get(file) ?? []), file.fd])
    file.fd = CLOSED
    this.#count--
  }

  #closeDetached(file: OpenFile): void {
    for (const fd of this.#detached.get(file) ?? []) this.#files.close(fd)
    this.#detached.delete(file)
  }

  /** Closes the idle files that were not used since the previous search. */
  closeUnused(nowMs: number): void {
    if (nowMs - this.#periodBeganMs < UNUSED_MS) return
    for (let file = this.#idle.oldest; file !== null;) {
      const newer = file.newer ?? null
      if (file.usedIn !== this.#period) this.#evict(file)
      file = newer
    }
    this.#period++
    this.#periodBeganMs = nowMs
  }

  #evict(file: OpenFile): void {
    this.close(file, true)
    file.wasEvicted = true
    file.onIdle()
  }

  /** Closes half of the idle files, to free descriptors for other parts of the process. */
  #closeIdle(): boolean {
    const isAny = this.#idle.size > 0
    this.#makeRoom(this.#count - Math.ceil(this.#idle.size / 2))
    this.#limit = Math.max(1, Math.min(this.#limit, this.#count))
    return isAny
  }

  /** Closes idle files until at most `limit` files are open. If all files are in use, more files stay open than
   *  allowed, because otherwise an append would have to be refused. */
  #makeRoom(limit: number): void {
    while (this.#count > limit) {
      const { oldest } = this.#idle
      if (oldest === null) return
      this.#evict(oldest)
    }
  }
}
