// Computes how further partitions or tasks are divided among members that already have different loads.

export interface EvenLoads {
  /** Every member with a lower load is raised to this one. */
  readonly level: number
  /** This many members at the level get one more. */
  readonly extras: number
}

/** `loads` must not be empty. */
export function evenLoads(loads: readonly number[], further: number): EvenLoads {
  const sorted = Int32Array.from(loads).sort()
  let sum = further
  let members = 0
  // A member takes part if the members with lower loads can be raised to its load.
  for (const load of sorted) {
    if (load * members > sum) break
    sum += load
    members++
  }
  return { level: Math.floor(sum / members), extras: sum % members }
}
