// Tracks which pages of a window differ from those that the share coordinator has.
import type { StatePages } from '../../../../protocol/cluster/share-state.ts'

const REMOVED = Buffer.alloc(0)

export interface Page {
  readonly content: Buffer
}

export class Pages {
  /** True if the coordinator may have pages. They take precedence over its batches. */
  areStored = false
  readonly #ids = new Map<Page, number>()
  readonly #changed = new Map<number, Page | null>()
  #nextId = 0
  /** The version of the previous write, or 0 if the next write has to contain all pages. */
  #base = 0

  /** Adds the page if it is new. */
  change(page: Page): void {
    if (!this.#ids.has(page)) this.#ids.set(page, this.#nextId++)
    if (this.#base > 0) this.#changed.set(this.#ids.get(page)!, page)
  }

  remove(page: Page): void {
    if (this.#base > 0) this.#changed.set(this.#ids.get(page)!, null)
    this.#ids.delete(page)
  }

  beginWrite(pagesVersion: number): StatePages {
    const pagesBase = this.#base
    const pages =
      pagesBase === 0
        ? Array.from(this.#ids, ([{ content }, id]) => ({ id, content }))
        : Array.from(this.#changed, ([id, page]) => ({ id, content: page?.content ?? REMOVED }))
    this.areStored = true
    this.#base = pagesVersion
    this.#changed.clear()
    return { pagesVersion, pagesBase, pages }
  }

  /** For a write that returns to batches. */
  beginRemoval(pagesVersion: number): StatePages {
    this.#base = 0
    return { pagesVersion, pagesBase: 0, pages: [] }
  }

  endWrite(isStored: boolean): void {
    if (isStored) this.areStored = this.#base > 0
    else this.#base = 0
  }
}
