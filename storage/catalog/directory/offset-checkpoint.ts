// One offset checkpoint file of a log directory, and its current content. The file is written only if an offset has
// changed. Writes run one after another, and each write collects the offsets when it begins.
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { type OffsetEntry, readOffsets, writeOffsets } from './checkpoints.ts'
import { partitionName } from './partition-names.ts'

/** By the directory name of the partition. Logs have their names ready, and building them would cost more than the rest
 *  of a write. */
export type NamedEntries = Map<string, OffsetEntry>

export class OffsetCheckpoint {
  readonly #files: Files
  readonly #file: string
  /** Content of the file, by directory name of the partition. */
  #entries: ReadonlyMap<string, OffsetEntry>
  /** The entries of the most recently started write, which may not have reached the disk. */
  #begun: ReadonlyMap<string, OffsetEntry>
  #writing: Promise<void> = Promise.resolve()

  constructor(files: Files, file: string, entries: readonly OffsetEntry[]) {
    this.#files = files
    this.#file = file
    this.#entries = this.#begun = byName(entries)
  }

  /** A damaged file counts as empty, as in Kafka (LogManager.loadLogs). Recovery then checks more data, but nothing is
   *  lost. */
  static async load(files: Files, file: string, onDamaged: (error: unknown) => void): Promise<OffsetCheckpoint> {
    try {
      return new OffsetCheckpoint(files, file, await readOffsets(files, file))
    } catch (error) {
      onDamaged(error)
      return new OffsetCheckpoint(files, file, [])
    }
  }

  get(name: string): Offset | undefined {
    return this.#entries.get(name)?.offset
  }

  /** Whether the file holds an offset above zero for this partition name, or may hold one after a pending write. A new
   *  log with the same name could mistake that offset for its own. */
  mayName(name: string): boolean {
    return [this.#entries, this.#begun].some(entries => (entries.get(name)?.offset ?? 0) > 0)
  }

  names(): Iterable<string> {
    return this.#entries.keys()
  }

  entry(name: string): OffsetEntry | undefined {
    return this.#entries.get(name)
  }

  update(collect: () => NamedEntries): Promise<void> {
    const written = this.#writing.then(() => this.#write(collect()))
    this.#writing = written.catch(() => {})
    return written
  }

  async #write(entries: NamedEntries): Promise<void> {
    if (this.#hasExactly(entries)) return
    this.#begun = entries
    await writeOffsets(this.#files, this.#file, [...entries.values()])
    this.#entries = entries
  }

  #hasExactly(entries: NamedEntries): boolean {
    if (entries.size !== this.#entries.size) return false
    for (const [name, entry] of entries) if (!this.#has(name, entry)) return false
    return true
  }

  #has(name: string, entry: OffsetEntry): boolean {
    const known = this.#entries.get(name)
    if (known?.offset !== entry.offset || known.topicId !== entry.topicId) return false
    const { active } = known
    return active?.baseOffset === entry.active?.baseOffset && active?.sizeInBytes === entry.active?.sizeInBytes
  }
}

export function byName(entries: readonly OffsetEntry[]): NamedEntries {
  const named = new Map<string, OffsetEntry>()
  for (const entry of entries) named.set(partitionName(entry), entry)
  return named
}
