// The part of a broker's status that says whether it is saturated or refuses connections, and because of which clients.
// Their traffic is measured only while somebody asks a saturated broker.
import { pause } from '../../../storage/files/pause.ts'
import { clientCounts, sampleClients } from '../../runtime/client-counts.ts'
import type { Services } from '../base/services.ts'

/** The threshold of the alert MoldauBusy. */
const SATURATED_MS_PER_SECOND = 900
const SAMPLE_MS = 500
const HOLDERS_MAX = 3

export async function saturationOf({ health, measures, clock }: Pick<Services, 'health' | 'measures' | 'clock'>) {
  const { utilization } = health
  if (utilization.busyMsPerSecond < SATURATED_MS_PER_SECOND) return []
  const fromMs = clock.monotonicMs()
  const busiestAfter = sampleClients(measures.connections)
  await pause(clock, SAMPLE_MS)
  return [{ ...utilization, clients: busiestAfter(clock.monotonicMs() - fromMs) }]
}

export function refusalsOf({ measures: { admission, connections } }: Pick<Services, 'measures'>) {
  const limit = admission.refusingLimit
  if (limit === null) return []
  const clients = clientCounts([...connections].filter(each => !each.isOfNode)).slice(0, HOLDERS_MAX)
  return [{ limit, connections: connections.size, clients }]
}
