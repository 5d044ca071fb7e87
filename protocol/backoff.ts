// The pause before something is tried again.

/** The pause after `failures` failures in a row: none after 0, then `firstMs`, doubled each time up to `longestMs`. */
export function backoffMs(failures: number, firstMs: number, longestMs: number): number {
  // The exponent is bounded, because 0 times infinity is not a number.
  return failures <= 0 ? 0 : Math.min(longestMs, firstMs * 2 ** Math.min(failures - 1, 64))
}
