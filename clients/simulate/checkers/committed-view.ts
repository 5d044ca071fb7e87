// Compares what a consumer with read_committed gets from a copy with all that its source has ever had.
import type { Offset } from '../../../protocol/types.ts'
import type { TextRecord } from './snapshots/contents.ts'

export interface SourceRecord extends TextRecord {
  /** The offset of its commit marker, or its own outside of transactions. Infinite if it is aborted, open or a marker. */
  committedAt: Offset
}

/** What one pass of a consumer has got. */
export interface View {
  readonly end: Offset
  readonly records: readonly TextRecord[]
}

export interface Copied {
  /** Transactions whose markers are not below this offset must not be visible. */
  readonly end: Offset
  readonly isCompacted: boolean
}

const SHOWN_CHARACTERS = 60

/** Returns the first difference, or null. */
export function differenceOf(source: readonly SourceRecord[], view: View, copied: Copied): string | null {
  const due = source.filter(each => each.offset < view.end && each.committedAt < copied.end)
  const dueAt = new Map(due.map(each => [each.offset, each]))
  const extra = view.records.find(each => dueAt.get(each.offset)?.value !== each.value)
  if (extra) return `a consumer gets ${shown(extra)}, which is not committed`
  if (!copied.isCompacted) {
    const missing = due.find((each, at) => view.records[at]?.offset !== each.offset)
    return missing ? `a consumer misses ${shown(missing)}` : null
  }
  const table = new Map(view.records.map(each => [each.key, each.value]))
  const newest = new Map(source.filter(each => Number.isFinite(each.committedAt)).map(each => [each.key, each]))
  // The source may have compacted away the earlier records of a key whose newest one is not copied yet.
  const wrong = [...newest.values()].find(
    each => dueAt.has(each.offset) && (table.get(each.key) ?? null) !== each.value
  )
  return wrong ? `the table has ${table.get(wrong.key) ?? 'nothing'} in place of ${shown(wrong)}` : null
}

function shown({ offset, key, value }: TextRecord): string {
  return `${key}=${value?.slice(0, SHOWN_CHARACTERS) ?? 'deleted'} at offset ${offset}`
}
