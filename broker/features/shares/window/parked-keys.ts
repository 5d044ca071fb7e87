// The keys whose backlog is too long to list. The finished records of a key always precede its unfinished ones, so two
// offsets describe a backlog of any length.
import assert from 'node:assert/strict'
import type { Offset } from '../../../../protocol/types.ts'
import { encodeParkedKeys, type ParkedKey } from './page-format.ts'
import type { Page, Pages } from './pages.ts'
import { NEVER } from './status.ts'

const KEYS_PER_PAGE = 32

class KeyPage implements Page {
  readonly keys = new Set<ParkedKey>()

  get content(): Buffer {
    return encodeParkedKeys(this.keys)
  }
}

export class ParkedKeys {
  /** The number of parked records. */
  records = 0
  readonly #pages: Pages
  readonly #byKey = new Map<string, ParkedKey & { readonly page: KeyPage }>()
  #newestPage = new KeyPage()
  #firstOffset: Offset | null = null

  constructor(pages: Pages) {
    this.#pages = pages
  }

  get byKey(): ReadonlyMap<string, Readonly<ParkedKey>> {
    return this.#byKey
  }

  /** NEVER if no record is parked. */
  get firstOffset(): Offset {
    if (this.#firstOffset === null) {
      this.#firstOffset = NEVER
      for (const { first } of this.#byKey.values()) this.#firstOffset = Math.min(this.#firstOffset, first)
    }
    return this.#firstOffset
  }

  /** Adds records to the end of their key's backlog. */
  add({ key, first, last, count }: ParkedKey): void {
    let entry = this.#byKey.get(key)
    if (entry === undefined) {
      if (this.#newestPage.keys.size >= KEYS_PER_PAGE) this.#newestPage = new KeyPage()
      entry = { key, first, last, count: 0, page: this.#newestPage }
      entry.page.keys.add(entry)
      this.#byKey.set(key, entry)
      this.#firstOffset = null
    }
    assert(first >= entry.first, 'records are parked in order')
    entry.last = Math.max(entry.last, last)
    entry.count += count
    this.records += count
    this.#pages.change(entry.page)
  }

  /** Removes the `count` records before `first` from the key's backlog. */
  advance(key: string, first: Offset, count: number): void {
    const entry = this.#byKey.get(key)!
    assert(first >= entry.first, 'a backlog never grows at its start')
    const removed = first > entry.last ? entry.count : Math.min(count, entry.count)
    entry.first = first
    entry.count -= removed
    this.records -= removed
    this.#firstOffset = null
    this.#pages.change(entry.page)
    if (first <= entry.last) return
    this.#byKey.delete(key)
    entry.page.keys.delete(entry)
    if (entry.page.keys.size === 0) this.#pages.remove(entry.page)
  }
}
