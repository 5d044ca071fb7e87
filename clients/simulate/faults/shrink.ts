// Shortens the list of faults that causes a violation. It leaves out half of the faults, then quarters, and finally
// single faults. A shorter list is kept if the same invariant is still violated. Each attempt is a whole run with the
// same seed.

export interface Shrunk<Fault> {
  readonly faults: readonly Fault[]
  readonly tries: number
}

/** `fails` runs the simulation with the given faults, and returns true if the same invariant is violated. */
export async function shrink<Fault>(
  faults: readonly Fault[],
  fails: (faults: readonly Fault[]) => Promise<boolean>,
  mostTries: number
): Promise<Shrunk<Fault>> {
  let kept = faults
  let tries = 0
  let size = Math.ceil(kept.length / 2)
  while (size >= 1 && kept.length > 0) {
    let isShorter = false
    for (let from = 0; from < kept.length && tries < mostTries;) {
      const without = [...kept.slice(0, from), ...kept.slice(from + size)]
      tries++
      if (await fails(without)) {
        kept = without
        isShorter = true
      } else from += size
    }
    if (tries >= mostTries || (size === 1 && !isShorter)) break
    size = size === 1 ? 1 : Math.ceil(size / 2)
  }
  return { faults: kept, tries }
}
