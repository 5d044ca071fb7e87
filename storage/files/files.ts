// The interface between storage and the operating system. files-node.ts implements it on a real disk, files-memory.ts
// in memory with simulated crashes. Frequent operations (appends, index loads) are synchronous; operations that may
// wait for the disk return a promise. Every system error becomes a MoldauError (ERR_STORAGE, ERR_NO_SPACE or
// ERR_TOO_MANY_FILES) with the original error as its cause. A missing file yields null where the return type allows it.
import { dirname } from 'node:path'
import { type FailureCode, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Sendfile } from './sendfile.ts'
import type { SyncSpeed } from './sync-speed.ts'
import type { SyncTimes } from './sync-times.ts'

/** The unit in which most systems write a file back to the disk. */
export const PAGE_BYTES = 4096

/** read: read-only, the file must exist. write: read and write, the file must exist. create: read and write, a missing
 *  file is created. */
export type OpenMode = 'read' | 'write' | 'create'

export interface FileStat {
  readonly sizeInBytes: number
  readonly modifiedMs: number
  readonly isDirectory: boolean
}

export interface DiskUsage {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Identifies the file system on this machine. */
  readonly device?: string
}

/** Syncs that block the event loop. */
export interface BlockingSyncs {
  /** Whether the disk has been quick enough for that. */
  readonly isAllowed: boolean
  /** Like `Files.fdatasync`. */
  fdatasync(fd: number): void
}

/** Syncs of a file that begin while other syncs of it are running. */
export interface OverlappingSyncs {
  /** The unit in which files are written to the disk. A page that is being written delays the next sync of that page. */
  readonly pageBytes: number
  /** Whether a further sync would begin at once, and leave threads for urgent work. */
  hasThread(): boolean
  /** Makes durable what was written since the previous sync of the file began; earlier writes are left to their own
   *  syncs. `fd` must have been opened before those writes, and no other running sync may use it. */
  fdatasync(fd: number, bytes: number): Promise<void>
}

/** A file that is written without the page cache. No other write or sync of the file may run at the same time. */
export interface DirectFile {
  /** Fills the last page with zeros, and resolves with true when the bytes are durable. With false, they have to be written
   *  in the usual way. A rejection counts as a failed sync. `position` is the start of a page. */
  write(bytes: Uint8Array, position: number): Promise<boolean>
  close(): void
}

/** When it is cheaper for a slow disk to write bytes twice than to sync one more file. */
export interface WriteSizes {
  /** Always up to this size. */
  readonly smallBytes: number
  /** Up to this size if `manyLogs` write at once. */
  readonly mediumBytes: number
  readonly manyLogs: number
}

export interface Files {
  /** Number of files and sockets that this process may open; absent if there is no limit. */
  readonly descriptorsMax?: number
  /** True on Windows, where `nul` or `com1.x` name a device in every directory. */
  readonly reservesDeviceNames?: boolean
  /** Registers `relieve`, which is called when the system refuses to open another file. `relieve` closes idle files and
   *  returns whether there were any. */
  onShortage?(relieve: () => boolean): void
  open(path: string, mode: OpenMode): number
  /** Closes a file. The descriptor is invalid immediately, but the system may need longer (600 ms for a deleted 4 GB
   *  file). `isNamed`: the file still has its name, so closing it is quick and needs no thread. */
  close(fd: number, isNamed?: boolean): void
  /** Writes all bytes of all buffers at `position`. If the call throws, the file may contain any part of them. */
  writev(fd: number, buffers: readonly Uint8Array[], position: number): void
  /** Fills `buffer` from `position`. Returns the number of bytes read, which is smaller only at the end of the file. */
  readSync(fd: number, buffer: Uint8Array, position: number): number
  read(fd: number, buffer: Uint8Array, position: number): Promise<number>
  /** Absent or null if the system cannot send from a file to a socket. */
  readonly sendfile?: Sendfile | null
  ftruncate(fd: number, sizeInBytes: number): void
  /** When the promise resolves, everything written before the call is durable. After a failure, never sync the same
   *  file again: the kernel may have lost the unsynced data, and the next sync would still succeed. `urgent` syncs
   *  (metadata log, quorum state) run before others. They are measured for `syncSpeed`, so one that can be large
   *  passes the `bytes` that it covers. */
  fdatasync(fd: number, urgent?: boolean, bytes?: number): Promise<void>
  readonly syncSpeed: SyncSpeed
  /** Absent if a failed write might be reported to the wrong one of several syncs. */
  readonly overlappingSyncs?: OverlappingSyncs | undefined
  /** Null if the system cannot do that. The file must exist. */
  openDirect?(path: string): DirectFile | null
  /** Absent on real disks. Simulated disks have smaller sizes, as their records do. */
  readonly writeSizes?: WriteSizes | undefined
  /** True if syncs do not reach the drive, because the data need not outlive the process. */
  readonly skipsSyncs?: boolean | undefined
  /** True once a file system has refused to sync a directory. A new file is then durable only after its own sync. */
  lacksDirectorySyncs?(): boolean
  /** Absent if no sync may block. */
  readonly blockingSyncs?: BlockingSyncs | undefined
  /** Absent if the syncs are not measured. */
  readonly syncTimes?: SyncTimes | undefined

  /** Renames atomically. The new name is durable only after `syncDirectory` of the parent directory. The same is true
   *  for created and removed entries. Until then, a crash may keep any of these changes, whatever their order. A new
   *  file or directory also needs a sync of its own, even if it is empty. */
  rename(from: string, to: string): void
  /** Gives a file a second name (a hard link). Returns false if that is refused for any reason. */
  link?(existing: string, path: string): boolean
  sizeOf(path: string): number | null
  readFileSync(path: string): Buffer | null
  readFile(path: string): Promise<Buffer | null>
  stat(path: string): Promise<FileStat | null>
  /** Names in no particular order. */
  readdir(path: string): Promise<string[]>
  /** Creates the directory and missing parents. No error if it exists. `access` applies only to the directory itself,
   *  and only if it is new: see private-directory.ts. */
  mkdir(path: string, access?: 'private'): Promise<void>
  /** Removes a file. No error if it is missing. */
  unlink(path: string): Promise<void>
  /** Removes a directory with its content. No error if it is missing. */
  removeDirectory(path: string): Promise<void>
  syncDirectory(path: string, urgent?: boolean): Promise<void>
  diskUsage(path: string): Promise<DiskUsage>
  /** Writes the file so that after a crash it has either the old or the new content. For this, the method writes
   *  `path`.tmp, syncs that file, renames it to `path`, and syncs the directory. */
  writeFileAtomically(path: string, bytes: Uint8Array, urgent?: boolean): Promise<void>
}

/** `Files.writeFileAtomically`, from the other operations. */
export async function writeAtomically(files: Files, file: string, bytes: Uint8Array, urgent = false): Promise<void> {
  const temporary = `${file}.tmp`
  await writeSynced(files, temporary, bytes, urgent)
  files.rename(temporary, file)
  await files.syncDirectory(dirname(file), urgent)
}

/** Writes and syncs a file in place, so a crash may tear it. Its name is durable after a sync of its directory. */
export async function writeSynced(files: Files, file: string, bytes: Uint8Array, urgent = false): Promise<void> {
  const fd = files.open(file, 'create')
  try {
    files.ftruncate(fd, 0)
    files.writev(fd, [bytes], 0)
    await files.fdatasync(fd, urgent)
  } finally {
    files.close(fd, true)
  }
}

/** Syncs a file that is not open, and creates it if it is missing. */
export async function syncFile(files: Files, file: string): Promise<void> {
  const fd = files.open(file, 'create')
  try {
    await files.fdatasync(fd)
  } finally {
    files.close(fd, true)
  }
}

const FAILURE_OF_CODE: Readonly<Record<string, FailureCode>> = {
  ENOSPC: 'ERR_NO_SPACE',
  EDQUOT: 'ERR_NO_SPACE',
  EMFILE: 'ERR_TOO_MANY_FILES',
  ENFILE: 'ERR_TOO_MANY_FILES'
}

/** An operation on a file that the system has refused. */
interface FileFailure extends MoldauError {
  readonly operation: string
  readonly path: string
}

/** The only place where system errors are converted to MoldauErrors. */
export function storageFailure(operation: string, path: string, cause: unknown): MoldauError {
  const code = (cause as { code?: string } | null)?.code ?? 'unknown error'
  const failure = new MoldauError(FAILURE_OF_CODE[code] ?? 'ERR_STORAGE', `${operation} ${path}: ${code}`, { cause })
  return Object.assign(failure, { operation, path })
}

/** Whether an operation has failed for lack of space, and may be tried again. A failed sync may not, whatever its
 *  reason (rule 5 in storage/README.md). */
export function isOutOfSpace(error: unknown): error is MoldauError & Partial<FileFailure> {
  return isFailure(error, 'ERR_NO_SPACE') && (error as Partial<FileFailure>).operation !== 'sync'
}

/** Waits for every sync, also if one cannot open its file. The caller may try again after a lack of space or of
 *  descriptors, and would then miss the failure of a sync that was left running. So that failure goes first. */
export async function allSynced(syncs: readonly Promise<void>[]): Promise<void> {
  const errors = (await Promise.allSettled(syncs)).flatMap(each => (each.status === 'rejected' ? [each.reason] : []))
  if (errors.length === 0) return
  throw errors.find(error => !isOutOfSpace(error) && !isFailure(error, 'ERR_TOO_MANY_FILES')) ?? errors[0]
}
