// Parts of a node in a QuorumWorld. They are in this file because they need only a few modules of the broker.
import type { Services } from '../../../broker/handlers/services.ts'
import type { Clock } from '../../../broker/runtime/clock.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import { Stalls } from '../../../broker/runtime/stalls.ts'

/** The services of the request handlers that exist before the metadata log is open. The other services for the quorum
 *  are added later. */
export function servicesOf(parts: Pick<Services, 'config' | 'logger' | 'clock'>) {
  return { ...parts, measures: new Measures(), quotas: { hasClientQuotas: false } } as {
    -readonly [K in keyof Services]: Services[K]
  }
}

export function startedStalls(clock: Clock): Stalls {
  const stalls = new Stalls(clock)
  stalls.start()
  return stalls
}
