// Runs retention at once, for a test that has advanced the clock.
import type { Broker } from '../../../broker/broker.ts'
import { keepingAlive, systemClock } from '../../../broker/runtime/clock.ts'
import { pause } from '../../../storage/files/pause.ts'

const POLL_MS = 10
/** Dead letters that cannot be written hold the records for an hour. */
const HOLD_WAIT_MS = 10_000

export async function runRetention({ services: { catalog, shares } }: Broker): Promise<void> {
  await catalog.deleteOldSegments()
  const lastMs = systemClock.monotonicMs() + HOLD_WAIT_MS
  while (shares.holds.isHolding && systemClock.monotonicMs() < lastMs) await keepingAlive(pause(systemClock, POLL_MS))
}
