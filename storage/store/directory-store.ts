// An object store in a directory, which may be a network mount that several brokers share. An object is a file. It is
// written under another name, synced, and renamed. No operation is synchronous, because a mount can hang.
import fs from 'node:fs/promises'
import path from 'node:path'
import { closeToOthers, DIRECTORY_MODE, FILE_MODE } from '../files/private-directory.ts'
import { type DirectoryAddress, urlOf } from './address.ts'
import { batchesOf, type CallOptions, Calls, partsOfKey, storeFailure } from './calls.ts'
import { withThread } from './pool-share.ts'
import type { ByteRange, ObjectStore, StoreEntry } from './store.ts'

export interface DirectoryOptions extends CallOptions {
  readonly random: { uuid(): string }
  /** A folder that the store is known to have, or null. Without it the directory is taken for a bare mount point. */
  readonly knownFolder?: () => string | null
  /** As `Files.skipsSyncs`. */
  readonly skipsSyncs?: boolean | undefined
}

const TEMPORARY = '.moldau-temporary'
/** A temporary file that was not written for this long is left from a crash. Removing one too early only fails its put. */
const ABANDONED_MS = 3_600_000
/** The files of one step of a listing or deletion. Each step has the whole time limit, and lets other calls in. */
const STEP_FILES = 200
/** A listing holds this many names while its caller works, and then reads the directory again. */
const NAMES_PER_PASS = 20_000
const RENAME_ATTEMPTS = 8

export class DirectoryStore implements ObjectStore {
  readonly url: string
  readonly #root: string
  readonly #o: DirectoryOptions
  readonly #calls: Calls
  #cleanedMs = -Infinity

  constructor(address: DirectoryAddress, options: DirectoryOptions) {
    this.url = urlOf(address)
    this.#root = path.normalize(address.directory)
    this.#o = options
    this.#calls = new Calls(this.url, options)
  }

  put(key: string, pieces: readonly Buffer[]): Promise<void> {
    return this.#run(`write ${key}`, async signal => {
      const parts = partsOfKey(key)
      await this.#checkRoot()
      await this.#makeFolders([TEMPORARY])
      await this.#removeAbandoned()
      const temporary = path.join(this.#root, TEMPORARY, this.#o.random.uuid())
      try {
        await writePieces(temporary, pieces, signal, this.#o)
        signal.throwIfAborted()
        await this.#moveIn(temporary, parts)
      } catch (error) {
        await fs.unlink(temporary).catch(() => {})
        throw error
      }
      // Another writer may have made the folders, and not synced them yet.
      for (let depth = parts.length - 1; depth >= 0; depth--) await this.#syncFolder(parts.slice(0, depth))
    })
  }

  get(key: string, range?: ByteRange): Promise<Buffer | null> {
    return this.#run(`read ${key}`, async () => {
      const bytes = await unlessMissing(readRange(this.#pathOf(partsOfKey(key)), range))
      if (bytes === null) await this.#checkRoot()
      return bytes
    })
  }

  async *list(folder: string, after = ''): AsyncGenerator<readonly StoreEntry[]> {
    const what = `list ${folder || 'its content'}`
    const directory = () => this.#pathOf(folder === '' ? [] : partsOfKey(folder.slice(0, -1)))
    for (let from: string | undefined = after; from !== undefined;) {
      const last: string = from
      // Unlike `opendir`, this makes no synchronous call for a file whose type a network mount does not report.
      const names = await this.#run(what, async () => {
        const next = ((await unlessMissing(fs.readdir(directory()))) ?? [])
          .filter(name => name > last && (folder !== '' || name !== TEMPORARY))
          .sort()
          .slice(0, NAMES_PER_PASS)
        await this.#checkRoot()
        return next
      })
      for (const some of batchesOf(names, STEP_FILES))
        yield await this.#run(what, () => this.#entriesOf(directory(), some))
      from = names[NAMES_PER_PASS - 1]
    }
  }

  async #entriesOf(directory: string, names: readonly string[]): Promise<StoreEntry[]> {
    const entries: StoreEntry[] = []
    for (const name of names) {
      const stat = await unlessMissing(fs.stat(path.join(directory, name)))
      if (stat !== null) entries.push({ name, sizeInBytes: stat.isDirectory() ? null : stat.size })
    }
    if (entries.length < names.length) await this.#checkRoot()
    return entries
  }

  async deleteObjects(keys: readonly string[]): Promise<void> {
    for (const some of batchesOf(keys, STEP_FILES)) {
      await this.#run(`delete ${some[0]}`, async signal => {
        await this.#checkRoot()
        const folders = new Map<string, string[]>()
        for (const parts of some.map(partsOfKey)) {
          signal.throwIfAborted()
          await unlessMissing(fs.unlink(this.#pathOf(parts)))
          folders.set(parts.slice(0, -1).join('/'), parts.slice(0, -1))
        }
        for (const parts of folders.values()) {
          await this.#syncFolder(parts)
          await this.#removeEmpty(parts)
        }
      })
    }
  }

  close(): void {
    this.#calls.close()
  }

  #run<T>(what: string, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#calls.run(what, ({ signal }) => withThread(this.#root, signal, () => work(signal)))
  }

  #pathOf(parts: readonly string[]): string {
    return path.join(this.#root, ...parts)
  }

  async #checkRoot(): Promise<void> {
    const known = this.#o.knownFolder?.() ?? null
    if (known !== null && (await unlessMissing(fs.stat(this.#pathOf([known])))) !== null) return
    const stat = await unlessMissing(fs.stat(this.#root))
    if (stat === null) throw storeFailure('the directory does not exist; create or mount it')
    if (!stat.isDirectory()) throw storeFailure('it is a file, not a directory')
    if (known !== null)
      throw storeFailure(
        `the directory lacks the cluster's subdirectory ${known}; is it mounted, and the same on all brokers?`
      )
  }

  /** Never makes the root, which would hide that a mount is missing. */
  async #makeFolders(parts: readonly string[]): Promise<void> {
    for (let depth = 1; depth <= parts.length; depth++) {
      const folder = this.#pathOf(parts.slice(0, depth))
      await ignoring(['EEXIST'], fs.mkdir(folder, DIRECTORY_MODE))
      // The root keeps its mode, because other programs may use it too.
      if (depth === 1) await closeToOthers(folder, this.#root)
    }
  }

  /** A deletion may remove the folders at any time while they are empty. */
  async #moveIn(temporary: string, parts: readonly string[]): Promise<void> {
    const file = this.#pathOf(parts)
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#makeFolders(parts.slice(0, -1))
        return await fs.rename(temporary, file)
      } catch (error) {
        // Windows cannot replace a file that is being read. Only a purge writes other bytes, and it tries again.
        if (codeOf(error) === 'EPERM' && (await unlessMissing(fs.readFile(file)))?.equals(await fs.readFile(temporary)))
          return fs.unlink(temporary)
        if (codeOf(error) !== 'ENOENT' || attempt === RENAME_ATTEMPTS) throw error
      }
    }
  }

  async #syncFolder(parts: readonly string[]): Promise<void> {
    if (!this.#o.skipsSyncs) await syncFolder(this.#pathOf(parts))
  }

  async #removeEmpty(parts: readonly string[]): Promise<void> {
    try {
      for (let depth = parts.length; depth > 0; depth--)
        await unlessMissing(fs.rmdir(this.#pathOf(parts.slice(0, depth))))
    } catch {
      // The folder has other objects.
    }
  }

  async #removeAbandoned(): Promise<void> {
    const { clock } = this.#o
    if (clock.monotonicMs() - this.#cleanedMs < ABANDONED_MS) return
    this.#cleanedMs = clock.monotonicMs()
    for (const name of await fs.readdir(this.#pathOf([TEMPORARY]))) {
      const file = this.#pathOf([TEMPORARY, name])
      const stat = await unlessMissing(fs.stat(file))
      if (stat !== null && clock.nowMs() - stat.mtimeMs > ABANDONED_MS) await fs.unlink(file).catch(() => {})
    }
  }
}

async function writePieces(
  file: string,
  pieces: readonly Buffer[],
  signal: AbortSignal,
  { skipsSyncs }: DirectoryOptions
): Promise<void> {
  const handle = await fs.open(file, 'wx', FILE_MODE)
  try {
    // A write ends early when the disk becomes full, and only the next one reports that.
    for (let rest = pieces.filter(each => each.length > 0); rest.length > 0;) {
      signal.throwIfAborted()
      rest = after(rest, (await handle.writev(rest)).bytesWritten)
    }
    if (!skipsSyncs) await handle.datasync()
  } finally {
    await handle.close()
  }
}

function after(pieces: readonly Buffer[], count: number): Buffer[] {
  let skipped = 0
  return pieces.flatMap(piece => {
    const rest = piece.subarray(Math.max(0, count - skipped))
    skipped += piece.length
    return rest.length > 0 ? [rest] : []
  })
}

async function readRange(file: string, { position, length }: ByteRange = WHOLE): Promise<Buffer | null> {
  const handle = await fs.open(file, 'r')
  try {
    const stat = await handle.stat()
    if (stat.isDirectory()) return null
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, stat.size - position)))
    for (let filled = 0; filled < bytes.length;) {
      const { bytesRead } = await handle.read(bytes, filled, bytes.length - filled, position + filled)
      if (bytesRead === 0) throw storeFailure('the file became shorter while it was read')
      filled += bytesRead
    }
    return bytes
  } finally {
    await handle.close()
  }
}

const WHOLE: ByteRange = { position: 0, length: Infinity }

/** Windows and some network file systems cannot sync a directory. */
async function syncFolder(directory: string): Promise<void> {
  if (process.platform === 'win32') return
  const handle = await unlessMissing(fs.open(directory, 'r'))
  try {
    if (handle !== null) await ignoring(['EINVAL', 'ENOTSUP', 'ENOSYS'], handle.sync())
  } finally {
    await handle?.close()
  }
}

function unlessMissing<T>(operation: Promise<T>): Promise<T | null> {
  return ignoring(['ENOENT', 'ENOTDIR'], operation)
}

function ignoring<T>(codes: readonly string[], operation: Promise<T>): Promise<T | null> {
  return operation.catch(error => (codes.includes(codeOf(error)) ? null : Promise.reject(error)))
}

function codeOf(error: unknown): string {
  return String((error as { code?: unknown }).code)
}
