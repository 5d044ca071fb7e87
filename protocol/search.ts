// Binary search. Fetches use it too: the closure adds less than 0.1 us to a search, and a small request takes 12 us.

/** The first index below `count` for which `isBefore` is false, or `count`. It must be true for all earlier ones. */
export function firstIndexNotBefore(count: number, isBefore: (index: number) => boolean): number {
  let low = 0
  let high = count
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
