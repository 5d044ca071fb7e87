// The files of a broker. An operation that fails for lack of space is tried again after the reserve file of its log
// directory has given up space (reserve-file.ts). A sync is never tried again.
import path from 'node:path'
import { type DirectFile, type DiskUsage, type FileStat, type Files, isOutOfSpace, type OpenMode } from './files.ts'
import { KEPT_FROM_LOGS, ReserveFile } from './reserve-file.ts'
import type { Sendfile } from './sendfile.ts'

/** These match paths relative to the log directory. The journal, or the directory of a topic that is not internal: */
const OF_CLIENTS = /^(unreplayed-journal|(?!__)[^\\/]+-\d+(\.\w+-future)?)([\\/]|$)/
/** An index, a producer snapshot or a compacted copy: */
const REBUILDABLE = /[\\/]\d{20}\.(?!log$)/

export class ReservingFiles implements Files {
  readonly descriptorsMax: number
  readonly reservesDeviceNames: boolean
  readonly blockingSyncs: Files['blockingSyncs']
  readonly syncSpeed: Files['syncSpeed']
  readonly skipsSyncs: Files['skipsSyncs']
  readonly lacksDirectorySyncs: () => boolean
  readonly overlappingSyncs: Files['overlappingSyncs']
  readonly writeSizes: Files['writeSizes']
  readonly #files: Files
  readonly #reserves = new Map<string, ReserveFile>()

  constructor(files: Files) {
    this.#files = files
    this.blockingSyncs = files.blockingSyncs
    this.syncSpeed = files.syncSpeed
    this.skipsSyncs = files.skipsSyncs
    this.lacksDirectorySyncs = () => files.lacksDirectorySyncs?.() ?? false
    this.overlappingSyncs = files.overlappingSyncs
    this.writeSizes = files.writeSizes
    this.descriptorsMax = files.descriptorsMax ?? Number.POSITIVE_INFINITY
    this.reservesDeviceNames = files.reservesDeviceNames ?? false
  }

  /** From now on, the files in `directory` can use its reserve file. Creates no file. */
  reserveIn(directory: string, spareDirectory: string | null): ReserveFile {
    const reserve = new ReserveFile(this.#files, directory, spareDirectory)
    this.#reserves.set(directory + path.sep, reserve)
    return reserve
  }

  #reserveOf(file: string): { reserve: ReserveFile; keptShare: number } | null {
    for (const [prefix, reserve] of this.#reserves) {
      const at = file.indexOf(prefix)
      if (at < 0) continue
      const inside = file.slice(at + prefix.length)
      return { reserve, keptShare: OF_CLIENTS.test(inside) || REBUILDABLE.test(inside) ? KEPT_FROM_LOGS : 0 }
    }
    return null
  }

  /** Throws the error unless it was for lack of space, and some space was given up. */
  #spendFor(error: unknown, { mayTakeAll = false } = {}): void {
    const found = isOutOfSpace(error) ? this.#reserveOf(error.path ?? '') : null
    if (!found?.reserve.spend(mayTakeAll ? 0 : found.keptShare)) throw error
  }

  #retrying<T>(work: () => T, o: { readonly mayTakeAll?: boolean } = {}): T {
    for (;;) {
      try {
        return work()
      } catch (error) {
        this.#spendFor(error, o)
      }
    }
  }

  #spendingOn(file: string, work: () => Promise<void>): Promise<void> {
    const found = this.#reserveOf(file)
    return found?.reserve.spendOn(work, found.keptShare) ?? work()
  }

  open(file: string, mode: OpenMode): number {
    return this.#retrying(() => this.#files.open(file, mode))
  }

  /** Without `#retrying`, so that an append allocates no closure. */
  writev(fd: number, buffers: readonly Uint8Array[], position: number): void {
    for (;;) {
      try {
        this.#files.writev(fd, buffers, position)
        return
      } catch (error) {
        this.#spendFor(error)
      }
    }
  }

  /** A rename may take all of the reserve file, because the deletion of a topic begins with one. */
  rename(from: string, to: string): void {
    this.#retrying(() => this.#files.rename(from, to), { mayTakeAll: true })
  }

  mkdir(directory: string, access?: 'private'): Promise<void> {
    return this.#spendingOn(directory, () => this.#files.mkdir(directory, access))
  }

  async writeFileAtomically(file: string, bytes: Uint8Array, urgent?: boolean): Promise<void> {
    try {
      await this.#spendingOn(file, () => this.#files.writeFileAtomically(file, bytes, urgent))
    } catch (error) {
      // The incomplete file has taken the last free space.
      if (isOutOfSpace(error)) await this.#files.unlink(`${file}.tmp`).catch(() => {})
      throw error
    }
  }

  openDirect(file: string): DirectFile | null {
    return this.#files.openDirect?.(file) ?? null
  }

  onShortage(relieve: () => boolean): void {
    this.#files.onShortage?.(relieve)
  }

  get sendfile(): Sendfile | null {
    return this.#files.sendfile ?? null
  }

  close(fd: number, isNamed?: boolean): void {
    this.#files.close(fd, isNamed)
  }

  readSync(fd: number, buffer: Uint8Array, position: number): number {
    return this.#files.readSync(fd, buffer, position)
  }

  read(fd: number, buffer: Uint8Array, position: number): Promise<number> {
    return this.#files.read(fd, buffer, position)
  }

  ftruncate(fd: number, sizeInBytes: number): void {
    this.#files.ftruncate(fd, sizeInBytes)
  }

  fdatasync(fd: number, urgent?: boolean, bytes?: number): Promise<void> {
    return this.#files.fdatasync(fd, urgent, bytes)
  }

  link(existing: string, file: string): boolean {
    return this.#files.link?.(existing, file) ?? false
  }

  sizeOf(file: string): number | null {
    return this.#files.sizeOf(file)
  }

  readFileSync(file: string): Buffer | null {
    return this.#files.readFileSync(file)
  }

  readFile(file: string): Promise<Buffer | null> {
    return this.#files.readFile(file)
  }

  stat(file: string): Promise<FileStat | null> {
    return this.#files.stat(file)
  }

  readdir(directory: string): Promise<string[]> {
    return this.#files.readdir(directory)
  }

  unlink(file: string): Promise<void> {
    return this.#files.unlink(file)
  }

  removeDirectory(directory: string): Promise<void> {
    return this.#files.removeDirectory(directory)
  }

  syncDirectory(directory: string, urgent?: boolean): Promise<void> {
    return this.#files.syncDirectory(directory, urgent)
  }

  diskUsage(directory: string): Promise<DiskUsage> {
    return this.#files.diskUsage(directory)
  }
}
