// One of the two files of a journal. The file is filled from the start, retired, and then overwritten.
import type { Files } from '../files/files.ts'
import { type CommitEncoder, encodeHeader, HEADER_BYTES } from './format.ts'

/** A file grows in steps of zeros. A sync within the written part of a file takes less than half as long as one that
 *  has to record a new size and new blocks. */
const STEP_BYTES = 128 * 1024
const ZEROS = Buffer.alloc(STEP_BYTES)

export class JournalFile {
  readonly path: string
  readonly #files: Files
  readonly #fd: number
  #salt: Buffer = Buffer.alloc(0)
  /** The header of the current use, until the first commit has written it. */
  #header: Buffer | null = null
  #sizeInBytes = 0
  /** Where the next commit is written. 0 if the file is not in use. */
  position = 0

  constructor(files: Files, path: string) {
    this.path = path
    this.#files = files
    this.#fd = files.open(path, 'create')
  }

  get isInUse(): boolean {
    return this.position > 0
  }

  begin(generation: number, salt: Buffer): void {
    this.#salt = salt
    this.#header = encodeHeader(generation, salt)
    this.position = HEADER_BYTES
  }

  /** Writes the encoder's commit. Adds no zeros beyond `fullBytes`. Returns the number of bytes by which the file has
   *  grown. */
  write(encoder: CommitEncoder, fullBytes: number): number {
    const commit = encoder.finish(this.#salt)
    const buffers = this.#header === null ? [commit] : [this.#header, commit]
    const end = this.position + commit.length
    const zeros = end > this.#sizeInBytes ? Math.min(STEP_BYTES - (end % STEP_BYTES), fullBytes - end) : 0
    if (zeros > 0) buffers.push(ZEROS.subarray(0, zeros))
    this.#files.writev(this.#fd, buffers, this.#header === null ? this.position : 0)
    this.#header = null
    this.position = end
    const growth = Math.max(0, end + Math.max(0, zeros) - this.#sizeInBytes)
    this.#sizeInBytes += growth
    return growth
  }

  /** The sync is urgent, because the appends of all logs wait for it. */
  sync(): Promise<void> {
    return this.#files.fdatasync(this.#fd, true)
  }

  /** Durably erases the header. This must precede the next use: if a crash left the old header in a partly overwritten
   *  file, the next start would find entries without the later entries that released them. */
  async retire(): Promise<void> {
    this.#files.writev(this.#fd, [Buffer.alloc(HEADER_BYTES)], 0)
    await this.sync()
    this.position = 0
  }

  close(): void {
    this.#files.close(this.#fd)
  }
}

/** Durably deletes journal files. `paths` must begin with the older file, because the newer one may release its
 *  entries. */
export async function deleteJournalFiles(files: Files, directory: string, paths: readonly string[]): Promise<void> {
  for (const each of paths) {
    await files.unlink(each)
    await files.syncDirectory(directory)
  }
}
