// Records the offsets at which the records of the present topic were appended to the staged topic.
import assert from 'node:assert/strict'
import type { Offset } from '../../../protocol/types.ts'

/** Beyond this, older copies are recorded sparsely. A group that is so far behind then repeats a few records. */
const ENTRIES_MAX = 2_000_000
const THINNED_SHARE = 0.75

/** The copies from one partition in another one, in ascending order. It always has the first and the last copy. */
interface Copies {
  originals: Offset[]
  copies: Offset[]
}

export class CopiedOffsets {
  readonly #ends: Offset[]
  /** By the partition of the staged topic, and then by that of the present topic. */
  readonly #byTarget: Map<number, Copies>[]
  #entries = 0
  #entriesMax: number

  /** `ends` are the end offsets of the staged topic, to which nothing else is written. */
  constructor(ends: readonly Offset[], entriesMax = ENTRIES_MAX) {
    this.#ends = [...ends]
    this.#byTarget = ends.map(() => new Map())
    this.#entriesMax = entriesMax
  }

  add(source: number, offset: Offset, target: number): void {
    const bySource = this.#byTarget[target]!
    if (!bySource.has(source)) bySource.set(source, { originals: [], copies: [] })
    const { originals, copies } = bySource.get(source)!
    assert(offset > (originals.at(-1) ?? -1), 'the records of a partition are copied in order')
    originals.push(offset)
    copies.push(this.#ends[target]!++)
    if (++this.#entries > this.#entriesMax) this.#thin()
  }

  /** An offset in `target` below which there is no copy of a record at or after `positionIn` of its partition. */
  firstUnread(target: number, positionIn: (source: number) => Offset): Offset {
    let first = this.#ends[target]!
    for (const [source, { originals, copies }] of this.#byTarget[target]!) {
      const position = positionIn(source)
      const lastRead = originals.findLastIndex(each => each < position)
      if (lastRead < originals.length - 1) first = Math.min(first, lastRead < 0 ? copies[0]! : copies[lastRead]! + 1)
    }
    return first
  }

  #thin(): void {
    const stays = (_: Offset, at: number, { length }: Offset[]) => at % 2 === 0 || at >= (length - 1) * THINNED_SHARE
    this.#entries = 0
    for (const each of this.#byTarget.flatMap(bySource => [...bySource.values()])) {
      each.originals = each.originals.filter(stays)
      each.copies = each.copies.filter(stays)
      this.#entries += each.copies.length
    }
    // With very many pairs of partitions, little can be dropped.
    this.#entriesMax = Math.max(this.#entriesMax, this.#entries / THINNED_SHARE)
  }
}
