// Sorts a listing of any length in bounded memory, by reading it once for each part of the result.
import type { StoreEntry } from './store.ts'

const NAMES_PER_PASS = 20_000

type Named = Pick<StoreEntry, 'name'>

function byName(a: Named, b: Named): number {
  return a.name < b.name ? -1 : Number(a.name > b.name)
}

/** The entries whose names follow `after`, in ascending parts. Each call of `list` begins a new listing. */
export async function* ascending<T extends Named>(
  list: (after: string) => AsyncIterable<readonly T[]>,
  after: string,
  namesPerPass = NAMES_PER_PASS
): AsyncGenerator<T[]> {
  for (let from: string | null = after; from !== null;) {
    const first: T[] = []
    /** The names after this one are left to the next pass. */
    let last: string | null = null
    for await (const page of list(from)) {
      for (const each of page) if (each.name > from && (last === null || each.name < last)) first.push(each)
      if (first.length < 1.5 * namesPerPass) continue
      first.sort(byName).length = namesPerPass
      last = first.at(-1)!.name
    }
    yield first.sort(byName)
    from = last
  }
}
