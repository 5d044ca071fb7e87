// One offset checkpoint file of a log directory, and its current content. The file is written only if an offset has
// changed. Writes run one after another, and each write collects the offsets when it begins.

import { MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import { type Files, isOutOfSpace } from '../../files/files.ts'
import { type CheckedOffsets, formatCheckedOffsets, parseCheckedOffsets } from './checked-offsets.ts'
import type { OffsetEntry } from './checkpoints.ts'
import { partitionName } from './partition-names.ts'

/** By the directory name of the partition. Logs have their names ready, and building them would cost more than the rest
 *  of a write. */
export type NamedEntries = Map<string, OffsetEntry>

export type OnDamaged = (file: string, error: unknown) => void

type Content = CheckedOffsets | 'absent' | 'damaged'

export class OffsetCheckpoint {
  readonly #files: Files
  readonly #file: string
  /** Content of the file, by directory name of the partition. */
  #entries: ReadonlyMap<string, OffsetEntry>
  /** The entries of the most recently started write, which may not have reached the disk. */
  #begun: ReadonlyMap<string, OffsetEntry>
  #writing: Promise<void> = Promise.resolve()
  #generation: number
  /** True if the file or its copy must be written even if no offset changes. */
  #needsWrite: boolean
  #copy: string | null = null
  /** True if the file had no checksum at the start, because Kafka or an older release had written it. */
  readonly wasForeign: boolean

  private constructor(files: Files, file: string, content: Content) {
    const { entries, generation } = offsetsIn(content)
    this.#files = files
    this.#file = file
    this.#entries = this.#begun = byName(entries)
    this.#generation = generation ?? 0
    this.wasForeign = generation === null
    this.#needsWrite = this.wasForeign || content === 'damaged'
  }

  /** A damaged file counts as empty, as in Kafka (LogManager.loadLogs). Recovery then checks more data, but nothing is
   *  lost. */
  static async load(files: Files, file: string, onDamaged: OnDamaged): Promise<OffsetCheckpoint> {
    return new OffsetCheckpoint(files, file, await read(files, file, onDamaged))
  }

  /** From this call on, each write goes to the file and then to `copy`. So a copy of a later generation shows that the
   *  file is lost or outdated, and replaces it, unless another program has used the directory. */
  async useCopy(copy: string, isDirectoryForeign: boolean, onDamaged: OnDamaged): Promise<void> {
    const content = await read(this.#files, copy, onDamaged)
    const { entries, generation } = offsetsIn(content)
    const isNewer = (generation ?? 0) > this.#generation
    if (isNewer && !this.wasForeign && !isDirectoryForeign) {
      const message = `${this.#file} is missing, corrupt or outdated; its offsets are taken from ${copy}`
      onDamaged(this.#file, new MoldauError('ERR_STORAGE', message))
      this.#entries = this.#begun = byName(entries)
    }
    if (generation !== this.#generation || content === 'damaged') this.#needsWrite = true
    this.#generation = Math.max(this.#generation, generation ?? 0)
    this.#copy = copy
  }

  /** Writes the file again if it is damaged, has no checksum or differs from its copy, and the disk has room. */
  async repair(): Promise<void> {
    if (!this.#needsWrite) return
    await this.update(() => new Map(this.#entries)).catch(error => {
      if (!isOutOfSpace(error)) throw error
    })
  }

  /** Counts the writes of the file. It is 0 if the file is missing, damaged or from another program. */
  get generation(): number {
    return this.#generation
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
    if (!this.#needsWrite && this.#hasExactly(entries)) return
    this.#begun = entries
    this.#generation++
    const bytes = Buffer.from(formatCheckedOffsets([...entries.values()], this.#generation))
    await this.#files.writeFileAtomically(this.#file, bytes)
    this.#needsWrite = true
    if (this.#copy !== null) await this.#writeCopy(this.#copy, bytes)
    this.#entries = entries
    this.#needsWrite = false
  }

  /** A full disk goes without the copy, because the deletion of records must be able to free space. */
  async #writeCopy(copy: string, bytes: Buffer): Promise<void> {
    try {
      await this.#files.writeFileAtomically(copy, bytes)
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      await this.#files.unlink(copy)
    }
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

async function read(files: Files, file: string, onDamaged: OnDamaged): Promise<Content> {
  try {
    const bytes = await files.readFile(file)
    return parseCheckedOffsets(bytes?.toString('utf8') ?? '', file) ?? 'absent'
  } catch (error) {
    onDamaged(file, error)
    return 'damaged'
  }
}

function offsetsIn(content: Content): CheckedOffsets {
  return typeof content === 'string' ? { entries: [], generation: 0 } : content
}

export function byName(entries: readonly OffsetEntry[]): NamedEntries {
  const named = new Map<string, OffsetEntry>()
  for (const entry of entries) named.set(partitionName(entry), entry)
  return named
}
