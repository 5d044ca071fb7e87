// Caches the replayed state of coordinators, so that a start need not replay their logs from the beginning. The logs
// remain authoritative: lost, torn or outdated entries cost time but never correctness. Each value has a checksum, and
// a value with a wrong checksum is ignored. LevelDB's lock also serves as the lock of the log directory. Where
// LevelDB has no binary, the directory is locked without it, and nothing is cached.
import { isMainThread } from 'node:worker_threads'
import { Packr } from 'msgpackr/pack'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { isHeldByFlock, lockFile as takeLock } from '../../files/file-lock.ts'
import { storageFailure } from '../../files/files.ts'
import { hardLink, hasOtherName, realPath, removeEntries, shortPathTo } from '../../files/files-node.ts'

/** A small ordered key-value store. A crash may lose the most recent write batches. */
export interface KeyStore {
  get(key: string): Uint8Array | undefined
  /** A null value deletes the key. */
  write(entries: ReadonlyMap<string, Uint8Array | null>): Promise<void>
  close(): Promise<void>
}

/** Opens the store in `directory` and holds the lock on `lockFile` until the store is closed. Throws ERR_LOCKED if
 *  another process holds the lock. */
export type OpenKeyStore = (directory: string, lockFile: string) => Promise<KeyStore>

const CHECKSUM_BYTES = 4

export class SnapshotCache {
  readonly #store: KeyStore
  readonly #endOfTurn: (fn: () => void) => void
  readonly #onFailure: (error: unknown) => void
  /** With these defaults, msgpackr stores the field names in every value, so each value can be decoded
   *  independently. */
  readonly #packr = new Packr()
  #waiting = new Map<string, Uint8Array | null>()
  #writing: Map<string, Uint8Array | null> | null = null
  #written: Promise<void> = Promise.resolve()
  #isScheduled = false

  constructor(store: KeyStore, endOfTurn: (fn: () => void) => void, onFailure: (error: unknown) => void = () => {}) {
    this.#store = store
    this.#endOfTurn = endOfTurn
    this.#onFailure = onFailure
  }

  /** Returns the value as it was stored (including Buffers), or undefined if there is no valid value. */
  get(key: string): unknown {
    const bytes = this.#waiting.get(key) ?? this.#writing?.get(key)
    if (bytes) return this.#unpack(bytes)
    if (this.#waiting.has(key) || this.#writing?.has(key)) return undefined
    try {
      const stored = this.#store.get(key)
      return stored && this.#unpack(stored)
    } catch (error) {
      this.#onFailure(error)
      return undefined
    }
  }

  /** Encodes the value immediately, and writes it later together with other values. */
  put(key: string, value: unknown): void {
    const packed = this.#packr.pack(value)
    const bytes = Buffer.allocUnsafe(CHECKSUM_BYTES + packed.length)
    bytes.writeUInt32BE(crc32c(packed), 0)
    packed.copy(bytes, CHECKSUM_BYTES)
    this.#enqueue(key, bytes)
  }

  delete(key: string): void {
    this.#enqueue(key, null)
  }

  /** Resolves when earlier puts are written. Never rejects, because the broker can work without the cache. */
  async flush(): Promise<void> {
    this.#start()
    await this.#written
  }

  /** Closes the store, and releases the lock on the directory. */
  async close(): Promise<void> {
    await this.flush()
    await this.#store.close()
  }

  #enqueue(key: string, bytes: Uint8Array | null): void {
    this.#waiting.set(key, bytes)
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#endOfTurn(() => this.#start())
  }

  #start(): void {
    this.#isScheduled = false
    this.#written = this.#written.then(() => this.#writeWaiting())
  }

  async #writeWaiting(): Promise<void> {
    if (this.#waiting.size === 0) return
    this.#writing = this.#waiting
    this.#waiting = new Map()
    try {
      await this.#store.write(this.#writing)
    } catch (error) {
      this.#onFailure(error)
    } finally {
      this.#writing = null
    }
  }

  #unpack(bytes: Uint8Array): unknown {
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    if (buffer.length <= CHECKSUM_BYTES) return undefined
    const packed = buffer.subarray(CHECKSUM_BYTES)
    return buffer.readUInt32BE(0) === crc32c(packed) ? this.#packr.unpack(packed) : undefined
  }
}

/** The directories whose store this process has open. This set must be checked before LevelDB is asked to open a store
 *  a second time. LevelDB would open and close the lock file again. That would release the lock, because POSIX drops
 *  all of a process's locks on a file when the process closes any descriptor of it. The set has real paths,
 *  because a link or another case names the same directory. */
const held = new Set<string>()

/** On Windows, LevelDB opens only paths of less than 260 characters, which include the names of its files. */
const DIRECTORY_LENGTH_MAX = process.platform === 'win32' ? 235 : Number.POSITIVE_INFINITY

/** The store on disk. Its LOCK file is a hard link to `lockFile`. Kafka locks `lockFile` too, so moldau and Kafka
 *  cannot use the directory at the same time. A worker thread caches nothing: Node.js unloads LevelDB when the worker
 *  ends, and LevelDB's thread for compactions, which never ends, would then crash the process. */
export const openLevelStore: OpenKeyStore = (directory, lockFile) =>
  isMainThread ? openWithLevel(directory, lockFile) : openUnsyncedStore(directory, lockFile)

const openWithLevel: OpenKeyStore = (directory, lockFile) =>
  openOnce(directory, lockFile, async (path, release) => {
    const Level = await loadLevel()
    if (Level instanceof Error) return openWithoutLevel(Level, path, lockFile, release)
    return await openLevel(Level, path, lockFile, release)
  })

/** Locks the directory and caches nothing, because LevelDB always syncs when it opens. Uses LevelDB only where the
 *  system has no other lock. */
export const openUnsyncedStore: OpenKeyStore = (directory, lockFile) =>
  openOnce(directory, lockFile, async (path, release) => openWithoutLevel(null, path, lockFile, release)).catch(
    error => {
      if (!isFailure(error, 'ERR_STORAGE')) throw error
      return openWithLevel(directory, lockFile)
    }
  )

async function openOnce(
  directory: string,
  lockFile: string,
  open: (path: string, release: () => void) => Promise<KeyStore>
): Promise<KeyStore> {
  const real = realPath(directory)
  if (held.has(real)) throw locked(lockFile)
  held.add(real)
  const short = shortPathTo(directory, DIRECTORY_LENGTH_MAX)
  const release = (): void => {
    held.delete(real)
    short.release()
  }
  try {
    return await open(short.path, release)
  } catch (error) {
    release()
    // On Windows, a locked file cannot even be opened.
    const isBusy = ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === 'EBUSY'
    throw isBusy ? locked(lockFile) : error
  }
}

/** What is used of the package level. Its own types are missing where it cannot be installed. */
type LevelClass = new (
  directory: string,
  options: object
) => {
  open(): Promise<void>
  getSync(key: string): Uint8Array | undefined
  batch(changes: ({ type: 'del'; key: string } | { type: 'put'; key: string; value: Uint8Array })[]): Promise<void>
  close(): Promise<void>
}

let loadedLevel: Promise<LevelClass | Error> | undefined

function loadLevel(): Promise<LevelClass | Error> {
  // biome-ignore lint/suspicious/noTsIgnore: there is an error only where the optional package is missing
  // @ts-ignore
  loadedLevel ??= import('level').then(each => each.Level).catch(error => error)
  return loadedLevel
}

/** A store that keeps nothing. With a `cause`, its first write fails, so that the log names the reason once. */
function openWithoutLevel(cause: Error | null, directory: string, lockFile: string, onClosed: () => void): KeyStore {
  hardLink(lockFile, `${directory}/LOCK`)
  const unlock = takeLock(`${directory}/LOCK`)
  if (unlock === null) throw locked(lockFile)
  let isReported = false
  return {
    get: () => undefined,
    async write() {
      if (cause === null || isReported) return
      isReported = true
      const effect = 'each start reads the offsets of groups from their log'
      throw new MoldauError('ERR_STORAGE', `the package level is not available here, so ${effect}`, { cause })
    },
    async close() {
      unlock()
      onClosed()
    }
  }
}

async function openLevel(
  Level: LevelClass,
  directory: string,
  lockFile: string,
  onClosed: () => void
): Promise<KeyStore> {
  const attempt = async () => {
    hardLink(lockFile, `${directory}/LOCK`)
    // LevelDB does not sync its deletions. Without a file system journal, a power loss can bring back such a name for an
    // inode that another file has got meanwhile, and LevelDB would overwrite that file.
    removeEntries(directory, name => !name.startsWith('LOCK') && hasOtherName(`${directory}/${name}`))
    const level = new Level(directory, {
      valueEncoding: 'view',
      cacheSize: 1024 * 1024,
      writeBufferSize: 1024 * 1024
    })
    try {
      await level.open()
    } catch (error) {
      const cause = (error as Error).cause as { code?: string } | undefined
      if (cause?.code === 'LEVEL_LOCKED') throw locked(lockFile)
      throw error
    }
    return level
  }
  const level = await attempt().catch(error => {
    if (isFailure(error)) throw error
    // The store is unreadable, but it is only a cache, so it is recreated. The lock file stays, because another process
    // may be waiting for the lock.
    removeEntries(directory, name => !name.startsWith('LOCK'))
    return attempt().catch(again => {
      throw isFailure(again) ? again : storageFailure('open', directory, systemErrorOf(again as Error))
    })
  })
  if (isHeldByFlock(`${directory}/LOCK`)) {
    await level.close()
    throw locked(lockFile)
  }
  return {
    get: key => level.getSync(key),
    async write(entries) {
      const batch = [...entries].map(([key, value]) =>
        value === null ? { type: 'del' as const, key } : { type: 'put' as const, key, value }
      )
      await level.batch(batch)
    },
    async close() {
      await level.close()
      onClosed()
    }
  }
}

/** LevelDB has one code for all failures of the disk, and names the system's error only in its message. */
function systemErrorOf(error: Error): unknown {
  const cause = (error.cause ?? error) as Error
  if (/quota/i.test(cause.message)) return Object.assign(cause, { code: 'EDQUOT' })
  return /(no|not enough) space/i.test(cause.message) ? Object.assign(cause, { code: 'ENOSPC' }) : cause
}

function locked(lockFile: string): MoldauError {
  return new MoldauError(
    'ERR_LOCKED',
    `${lockFile} is held by another process: a broker is already running on this directory`
  )
}

/** In-memory key stores for tests. As on disk, the content survives a close, each path has its own lock, and a crash
 *  loses the last batches. */
export class MemoryKeyStores {
  readonly #batches = new Map<string, ReadonlyMap<string, Uint8Array | null>[]>()
  readonly #locked = new Set<string>()

  readonly open: OpenKeyStore = async (directory, lockFile) => {
    if (this.#locked.has(directory)) throw locked(lockFile)
    this.#locked.add(directory)
    const batches = this.#batches.get(directory) ?? []
    this.#batches.set(directory, batches)
    const values = new Map<string, Uint8Array | null>()
    for (const batch of batches) for (const [key, value] of batch) values.set(key, value)
    return {
      get: key => values.get(key) ?? undefined,
      write: async entries => {
        if (!this.#locked.has(directory)) return
        batches.push(new Map(entries))
        for (const [key, value] of entries) values.set(key, value)
      },
      close: async () => {
        this.#locked.delete(directory)
      }
    }
  }

  /** Simulates a crash: releases all locks and keeps only the first `keep(count)` batches of each store. */
  crash(keep: (count: number) => number = () => 0): void {
    this.#locked.clear()
    for (const [directory, batches] of this.#batches)
      this.#batches.set(directory, batches.slice(0, keep(batches.length)))
  }
}
