// The periods in which a fault, or the recovery from it, can keep a call from succeeding.

export interface Period {
  readonly fromMs: number
  /** Infinite while the fault lasts. */
  toMs: number
}

/** How much of the time between `fromMs` and `toMs` is in at least one of the periods. */
export function coveredMs(periods: readonly Period[], fromMs: number, toMs: number): number {
  let sumMs = 0
  let reachedMs = fromMs
  for (const period of periods.toSorted((one, other) => one.fromMs - other.fromMs)) {
    const endMs = Math.min(period.toMs, toMs)
    sumMs += Math.max(0, endMs - Math.max(period.fromMs, reachedMs))
    reachedMs = Math.max(reachedMs, endMs)
  }
  return sumMs
}
