// A table holds a group's records of one type, keyed by member id or regular expression. If a group has only one record
// of a type, that record's key is ''. Each change is noted in a journal, which is later either appended to the log or
// used to revert the changes.
import type { OffsetsRecord } from '../../../protocol/cluster/offsets.ts'

export type RecordType = OffsetsRecord['type']
export type ValueOf<T extends RecordType> = Readonly<NonNullable<Extract<OffsetsRecord, { type: T }>['value']>>

export interface Change {
  readonly type: RecordType
  readonly id: string
  readonly value: unknown
  revert(): void
}

/** Keeps an index up to date. The watcher is also called when a record is loaded and when a change is reverted. */
export type Watcher<V> = (id: string, before: V | undefined, after: V | undefined) => void

/** Values are replaced, never changed in place. */
export interface Table<V> {
  readonly all: ReadonlyMap<string, V>
  get(id: string): V | undefined
  /** Returns false, and writes no record, if the table already has an equal value. */
  set(id: string, value: V): boolean
  delete(id: string): void
  /** Sets a value that was read from the log. */
  restore(id: string, value: V): void
}

export function createTable<V>(type: RecordType, journal: Change[], watchers: readonly Watcher<V>[]): Table<V> {
  const all = new Map<string, V>()
  const restore = (id: string, value: V | undefined): void => {
    const before = all.get(id)
    if (value === undefined) all.delete(id)
    else all.set(id, value)
    for (const watcher of watchers) watcher(id, before, value)
  }
  const set = (id: string, value: V | undefined): boolean => {
    const before = all.get(id)
    if (isSame(before, value)) return false
    journal.push({ type, id, value: value ?? null, revert: () => restore(id, before) })
    restore(id, value)
    return true
  }
  return { all, get: id => all.get(id), set, delete: id => void set(id, undefined), restore }
}

/** Returns the last change of each record, in the order of these changes. */
export function lastChanges(journal: readonly Change[]): Change[] {
  const changes = new Map<string, Change>()
  for (const change of journal) {
    const key = `${change.type} ${change.id}`
    changes.delete(key)
    changes.set(key, change)
  }
  return [...changes.values()]
}

/**
 * Compares two values of the same schema, looking only at the fields that `b` has. isDeepStrictEqual is too slow for
 * large groups.
 */
export function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (Buffer.isBuffer(a)) return a.equals(b as Buffer)
  if (Array.isArray(b)) return Array.isArray(a) && a.length === b.length && a.every((each, i) => isSame(each, b[i]))
  for (const key in b) if (!isSame(a[key as keyof object], b[key as keyof object])) return false
  return true
}

/** Changes a counter in an index, and removes the counter when it reaches zero. */
export function count<K>(counts: Map<K, number>, key: K, by: number): void {
  const sum = (counts.get(key) ?? 0) + by
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}
