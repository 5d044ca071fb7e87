// The part of a broker's status that says whether it is saturated, and by which clients. Their traffic is measured only
// while somebody asks a saturated broker.
import { pause } from '../../../storage/files/pause.ts'
import { sampleClients } from '../../runtime/client-counts.ts'
import type { Services } from '../base/services.ts'

/** The threshold of the alert MoldauBusy. */
const SATURATED_MS_PER_SECOND = 900
const SAMPLE_MS = 500

export async function saturationOf({ health, measures, clock }: Pick<Services, 'health' | 'measures' | 'clock'>) {
  const { utilization } = health
  if (utilization.busyMsPerSecond < SATURATED_MS_PER_SECOND) return []
  const fromMs = clock.monotonicMs()
  const busiestAfter = sampleClients(measures.connections)
  await pause(clock, SAMPLE_MS)
  return [{ ...utilization, clients: busiestAfter(clock.monotonicMs() - fromMs) }]
}
