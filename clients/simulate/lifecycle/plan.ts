// Draws the events of a cluster's life from the seed. They are faults, so that a failed run can be repeated with fewer.
import { type Fault, type FaultKind, LIFECYCLE_KINDS, type LifecycleKind } from '../world/fault-kinds.ts'
import type { Dice } from '../world/random.ts'

const WEIGHTS: Readonly<Record<LifecycleKind, number>> = {
  'power-loss': 1,
  'power-loss-all': 1,
  wipe: 3,
  'old-snapshot': 5,
  join: 3,
  leave: 3,
  replace: 2,
  drain: 1
}
/** A third of the events follow the previous one within this time, and so meet a cluster that is still changing. */
const SOON_MS = 2500

/** The difference between the times of two events is the pause after the end of the first. Each event chooses its machine
 *  when it begins. */
export function drawEvents(dice: Dice, count: number, everyMs: number, kinds: readonly FaultKind[]): Fault[] {
  const possible = LIFECYCLE_KINDS.filter(kind => kinds.includes(kind))
  const weighted = possible.flatMap(kind => Array.from({ length: WEIGHTS[kind] }, () => kind))
  if (weighted.length === 0) return []
  // Nearly all other events need a second machine, and most of the promises a third.
  const firstJoins = possible.includes('join') ? dice.pick([1, 2, 2]) : 0
  let atMs = 0
  return Array.from({ length: count }, (_, index) => {
    atMs += dice.below(dice.isOneIn(3) ? SOON_MS : everyMs)
    const kind = index < firstJoins ? 'join' : dice.pick(weighted)
    return { atMs, kind, node: 0, other: 1, ms: 0, dice: dice.below(2 ** 31) }
  })
}
