// Binary search. The searches of each fetch and append have loops of their own, which allocate no closure.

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
