// What a broker tells `moldau doctor` and the console about damage and the scrub.
import type { Clock } from '../../runtime/clock.ts'
import type { Repairs } from './repairs.ts'

const RANGES_MAX = 20

export function integrityOf({ repairs, clock }: { readonly repairs: Repairs; readonly clock: Clock }) {
  const { counts, damage, scrub } = repairs
  return {
    damaged: damage.slice(0, RANGES_MAX),
    damagedCount: damage.length,
    repairedCount: counts.repaired,
    isScrubbing: scrub.isEnabled,
    scrubPercent: Math.floor(100 * scrub.progress),
    scrubAgeMs: scrub.endedMs < 0 ? -1 : Math.max(0, Math.floor(clock.nowMs()) - scrub.endedMs)
  }
}
