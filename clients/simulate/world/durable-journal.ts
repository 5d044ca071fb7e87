// Finds the batches that would survive a power failure because the journal of their log directory holds them. Only the
// durable bytes of the journal files are read, so the checkers do not depend on what the broker claims.
import path from 'node:path'
import { type MemoryFiles, unixPath } from '../../../storage/files/files-memory.ts'
import type { Entry } from '../../../storage/journal/format.ts'
import { JOURNAL_FILES } from '../../../storage/journal/journal-directory.ts'
import { liveEntries } from '../../../storage/journal/live-entries.ts'
import { parseFileName } from '../../../storage/log/segments/file-names.ts'

/** The size of a durable file is unknown, so it is read into buffers of growing size. */
const FIRST_READ_BYTES = 16 * 1024

export class DurableJournals {
  readonly #files: MemoryFiles
  /** The entries by partition, for each log directory whose journal was read since its last change. */
  readonly #entries = new Map<string, Map<string, Entry[]>>()

  constructor(files: MemoryFiles) {
    this.#files = files
  }

  /** Called after each sync of a file or a directory. */
  synced(file: string): void {
    this.#entries.delete(isJournal(file) ? path.dirname(path.dirname(file)) : file)
  }

  /** Fills `buffer` with the bytes of the segment file at `position`. Returns false if no entry has all of them. */
  read(segmentFile: string, buffer: Buffer, position: number): boolean {
    const partition = path.dirname(segmentFile)
    const segmentBase = parseFileName(path.basename(segmentFile))?.baseOffset
    const entry = this.#entriesIn(path.dirname(partition))
      .get(path.basename(partition))
      ?.findLast(each => each.segmentBase === segmentBase && each.position <= position)
    if (entry === undefined || entry.position + entry.batches.length < position + buffer.length) return false
    entry.batches.copy(buffer, 0, position - entry.position)
    return true
  }

  #entriesIn(directory: string): Map<string, Entry[]> {
    const entries =
      this.#entries.get(directory) ?? liveEntries(JOURNAL_FILES.map(name => this.#whole(path.join(directory, name))))
    this.#entries.set(directory, entries)
    return entries
  }

  #whole(file: string): Buffer {
    for (let size = FIRST_READ_BYTES; ; size *= 4) {
      const bytes = Buffer.allocUnsafe(size)
      const read = this.#files.readDurable(file, bytes, 0)
      if (read < size) return bytes.subarray(0, read)
    }
  }
}

function isJournal(file: string): boolean {
  return JOURNAL_FILES.some(name => file.endsWith(unixPath(name)))
}
