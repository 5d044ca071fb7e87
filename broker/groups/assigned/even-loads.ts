// Computes how to divide additional partitions or tasks among members so that their loads become as even as possible. A
// member's load is the number of partitions or tasks that it has.

export interface EvenLoads {
  /** Every member whose load is below this level gets enough partitions or tasks to reach the level. */
  readonly level: number
  /** The number of members that end up at `level` + 1, because the division leaves a remainder. */
  readonly extras: number
}

/** `loads` must not be empty. */
export function evenLoads(loads: readonly number[], further: number): EvenLoads {
  const sorted = Int32Array.from(loads).sort()
  let sum = further
  let members = 0
  // Include members, least loaded first, as long as there are enough partitions or tasks to raise all included members
  // to the same load.
  for (const load of sorted) {
    if (load * members > sum) break
    sum += load
    members++
  }
  return { level: Math.floor(sum / members), extras: sum % members }
}
