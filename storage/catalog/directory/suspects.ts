// Marks the logs whose sync failed (rule 5 in storage/README.md). After a failed sync the page cache may contain data
// that is not on the disk, and a later sync would wrongly report that data as durable. So the next start copies
// everything beyond the recovery point of a marked log to new files. When the copies are durable, the mark is removed.
//
// The marks are stored in one file, which is written to every configured directory, because the failed disk may refuse
// the write. The file's name contains the id of the log directory, because several log directories may use the same
// configured directories. If the file cannot be written anywhere, for example because the disk is full, an empty file
// is created instead, which needs no free disk block. The empty file marks all logs of the directory.
import path from 'node:path'
import type { Offset, TopicPartition, Uuid } from '../../../protocol/types.ts'
import { type Files, syncFile } from '../../files/files.ts'
import { parseDirectoryName, partitionName } from './partition-names.ts'

export interface Suspect extends TopicPartition {
  /** The log's synced end offset at the time of the failure. Data beyond this offset may be lost. */
  readonly durableEndOffset: Offset
  readonly reason: string
}

export class Suspects {
  readonly #files: Files
  readonly #marks: readonly string[]
  /** If one of these files exists, all logs of the directory are marked. */
  readonly #emptyMarks: readonly string[]
  /** By directory name of the partition. */
  readonly #byName = new Map<string, Suspect>()
  #marking: Promise<boolean> = Promise.resolve(true)

  constructor(files: Files, places: readonly string[], directoryId: Uuid) {
    this.#files = files
    this.#marks = places.map(place => path.join(place, `moldau-suspect-${directoryId}.json`))
    this.#emptyMarks = places.map(place => path.join(place, `moldau-suspect-${directoryId}.all`))
  }

  /** Loads the marks from the directories `places`. The first of these must be the log directory itself. */
  static async load(files: Files, places: readonly string[], directoryId: Uuid): Promise<Suspects> {
    const suspects = new Suspects(files, places, directoryId)
    let isDamaged = false
    for (const mark of suspects.#marks) {
      const bytes = await files.readFile(mark).catch(() => null)
      const listed = bytes ? parse(bytes.toString('utf8')) : []
      if (listed === null) isDamaged = true
      for (const suspect of listed ?? []) suspects.#byName.set(partitionName(suspect), suspect)
    }
    const emptyMarks = await Promise.all(suspects.#emptyMarks.map(mark => files.stat(mark).catch(() => null)))
    if (emptyMarks.some(mark => mark !== null))
      await suspects.#markAll(places[0]!, 'an fsync failed while the disk was full')
    else if (isDamaged) await suspects.#markAll(places[0]!, 'the list of failed fsyncs is corrupt')
    return suspects
  }

  /** Marks every log of the directory. Then tries to replace the empty or damaged files with one that lists these logs. */
  async #markAll(directory: string, reason: string): Promise<void> {
    for (const name of await this.#files.readdir(directory)) {
      const parsed = parseDirectoryName(name)
      if (parsed === null || parsed.fate !== null || this.#byName.has(name)) continue
      const { topic, partition } = parsed
      this.#byName.set(name, { topic, partition, durableEndOffset: 0, reason })
    }
    await this.#write()
  }

  get all(): readonly Suspect[] {
    return [...this.#byName.values()]
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** Marks a log. Returns true if at least one place has stored the mark. */
  async mark(suspect: Suspect): Promise<boolean> {
    this.#byName.set(partitionName(suspect), suspect)
    this.#marking = this.#write().then(isWritten => isWritten || this.#writeEmptyMarks())
    return await this.#marking
  }

  /** Resolves when the pending write of a mark has finished. The process must not exit before that. */
  async marked(): Promise<void> {
    await this.#marking
  }

  /** Removes the mark of a partition once its records have been copied to new files and synced. The removal is synced
   *  too: if the mark reappeared after a power failure, a valid log would be treated as suspect. */
  async clear(name: string): Promise<void> {
    if (!this.#byName.delete(name)) return
    if (this.#byName.size > 0) await this.#write()
    else await this.#removeAll([...this.#marks, ...this.#emptyMarks])
  }

  async #removeAll(marks: readonly string[]): Promise<void> {
    await Promise.all(marks.map(mark => this.#remove(mark).catch(() => {})))
  }

  async #remove(mark: string): Promise<void> {
    if ((await this.#files.stat(mark)) === null) return
    await this.#files.unlink(mark)
    await this.#files.syncDirectory(path.dirname(mark))
  }

  async #write(): Promise<boolean> {
    const bytes = Buffer.from(`${JSON.stringify(this.all)}\n`)
    const written = await Promise.allSettled(
      this.#marks.map(mark => this.#files.writeFileAtomically(mark, bytes, true))
    )
    const isWritten = written.some(each => each.status === 'fulfilled')
    if (isWritten) await this.#removeAll(this.#emptyMarks)
    return isWritten
  }

  async #writeEmptyMarks(): Promise<boolean> {
    const written = await Promise.allSettled(
      this.#emptyMarks.map(async mark => {
        await syncFile(this.#files, mark)
        await this.#files.syncDirectory(path.dirname(mark))
      })
    )
    return written.some(each => each.status === 'fulfilled')
  }
}

/** Returns null if the file is damaged. */
function parse(text: string): Suspect[] | null {
  try {
    const parsed: unknown = JSON.parse(text)
    if (!Array.isArray(parsed)) return null
    return parsed.every(entry => typeof entry?.topic === 'string' && Number.isInteger(entry.partition)) ? parsed : null
  } catch {
    return null
  }
}
