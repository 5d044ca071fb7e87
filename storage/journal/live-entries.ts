// Finds the entries of a journal that were not released. The files can have hundreds of megabytes, so they are read in
// pieces, and twice: first for the releases and for damage, and then for the entries.
import type { Offset } from '../../protocol/types.ts'
import {
  type Commit,
  commitsOf,
  type Entry,
  generationOf,
  HEADER_BYTES,
  type JournalBytes,
  visitEntries
} from './format.ts'

/** What an entry takes in memory beside its batches. */
const ENTRY_OVERHEAD_BYTES = 256

export type EntriesByLog = Map<string, Entry[]>

interface Release {
  /** Counts the entries and releases of the whole journal. */
  readonly ordinal: number
  readonly end: Offset
}

interface Survey {
  /** The commits from this index on follow one that a crash has lost, so they were never acknowledged. */
  readonly unacknowledgedFrom: number
  readonly isDamaged: boolean
}

export class JournalContent {
  /** The older file comes first. */
  readonly #surveys = new Map<JournalBytes, Survey>()
  /** By log. A release is dropped if a later one reaches as far, so the ends descend. */
  readonly #releases = new Map<string, Release[]>()
  #ordinal = 0

  /** The files may be given in any order. */
  constructor(files: readonly JournalBytes[]) {
    const generation = (file: JournalBytes): number => generationOf(file.read(0, HEADER_BYTES)) ?? 0
    for (const file of files.toSorted((one, other) => generation(one) - generation(other)))
      this.#surveys.set(file, this.#survey(file))
  }

  /** Whether the file has lost bytes that were synced: its header, or a commit that a later one knew to be durable. A crash
   *  cannot do that, because the header lies within one sector. */
  isDamaged(file: JournalBytes): boolean {
    return this.#surveys.get(file)!.isDamaged
  }

  /** Yields the live entries, oldest first, in parts that keep about `bytes` of the files in memory. None is empty. */
  *parts(bytes: number): Generator<EntriesByLog, void, undefined> {
    let part: EntriesByLog = new Map()
    let partBytes = 0
    let ordinal = 0
    for (const [file, { unacknowledgedFrom }] of this.#surveys) {
      for (const commit of commitsOf(file)) {
        visitEntries(commit, (nameOf, end, decode) => {
          ordinal++
          if (decode === null || commit.index >= unacknowledgedFrom) return
          const name = nameOf()
          if (this.#isReleased(name, end, ordinal)) return
          if (!part.has(name)) part.set(name, [])
          part.get(name)!.push(decode())
          partBytes += ENTRY_OVERHEAD_BYTES
        })
        if (part.size > 0) partBytes += commit.gapBytes + commit.entries.length
        if (partBytes < bytes) continue
        yield part
        part = new Map()
        partBytes = 0
      }
    }
    if (part.size > 0) yield part
  }

  #isReleased(name: string, end: Offset, ordinal: number): boolean {
    return this.#releases.get(name)?.some(each => each.ordinal > ordinal && each.end >= end) === true
  }

  #survey(file: JournalBytes): Survey {
    const header = file.read(0, HEADER_BYTES)
    if (generationOf(header) === null) return { unacknowledgedFrom: 0, isDamaged: header.some(byte => byte !== 0) }
    let missing = Number.POSITIVE_INFINITY
    let isDamaged = false
    for (const commit of commitsOf(file)) {
      const { index, numbers, gapBytes } = commit
      if (numbers === null ? gapBytes !== 0 : numbers.earlier !== index) missing = Math.min(missing, index)
      // Without numbers, each commit was durable before the next was written.
      isDamaged = (numbers?.durable ?? index + 1) > missing
      this.#noteReleases(commit)
    }
    return { unacknowledgedFrom: isDamaged ? Number.POSITIVE_INFINITY : missing, isDamaged }
  }

  /** A release counts in any commit, because it is written only after the sync of the segments. */
  #noteReleases(commit: Commit): void {
    visitEntries(commit, (name, end, decode) => {
      const ordinal = ++this.#ordinal
      if (decode !== null) return
      const further = this.#releases.get(name())?.filter(each => each.end > end) ?? []
      this.#releases.set(name(), [...further, { ordinal, end }])
    })
  }
}

export function bytesIn(file: Buffer): JournalBytes {
  return { sizeInBytes: file.length, read: (position, length) => file.subarray(position, position + length) }
}

/** For small files. */
export function liveEntries(files: readonly Buffer[]): EntriesByLog {
  const [all] = new JournalContent(files.map(bytesIn)).parts(Number.POSITIVE_INFINITY)
  return all ?? new Map()
}
