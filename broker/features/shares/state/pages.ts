// Applies a write to the pages of a share partition. The coordinator looks into them only for a rewind.

import type { StatePage, StatePages } from '../../../../protocol/cluster/share-state.ts'
import { firstIndexNotBefore } from '../../../../protocol/search.ts'

/** Ordered by id. */
export type StoredPages = Partial<Omit<StatePages, 'pagesBase'>>

/**
 * A repeated or late write changes nothing. Neither does one whose base is missing, as it is after a coordinator without
 * support for pages: a missing page would make its records count as finished.
 */
export function pagesAfter({ pagesVersion = 0, pages = [] }: StoredPages, write: Partial<StatePages>): StoredPages {
  const { pagesVersion: version = 0, pagesBase = 0, pages: changed = [] } = write
  const isApplicable = version > pagesVersion && (pagesBase === 0 || pagesBase === pagesVersion)
  if (!isApplicable) return pagesVersion === 0 ? {} : { pagesVersion, pages }
  const next: StatePage[] = pagesBase === 0 ? [] : pages.slice()
  for (const { id, content } of changed) {
    const index = firstIndexNotBefore(next.length, at => next[at]!.id < id)
    // The content is copied, because it is a view of a request or of a read from the log.
    const added = content.length === 0 ? [] : [{ id, content: Buffer.from(new Uint8Array(content).buffer) }]
    next.splice(index, next[index]?.id === id ? 1 : 0, ...added)
  }
  return { pagesVersion: version, pages: next }
}
