// The steps of a run: the capacity, offered loads, the recovery, and a failover.
import { pause } from '../../../clients/cluster/pause.ts'
import { Histogram } from '../histogram.ts'
import { type Cluster, PARTITIONS } from './cluster.ts'
import { PRODUCERS, type Producers } from './producers.ts'

export interface Step {
  readonly perSecond: number
  readonly expired: number
  readonly latencies: Histogram
}

const TICK_MS = 10
/** Five requests on each connection. Throughput grows with the requests that share an fsync. */
const OPEN_AT_CAPACITY = 5 * 3 * PRODUCERS
export const PATIENCE_SECONDS = 90

async function run(producers: Producers, seconds: number, countAt: (elapsedMs: number) => number): Promise<Step> {
  const latencies = new Histogram()
  const { expired } = producers
  const startMs = performance.now()
  const elapsedMs = (): number => performance.now() - startMs
  producers.onAcknowledged = (_, ms) => latencies.record(ms)
  while (elapsedMs() < seconds * 1000) {
    await pause(TICK_MS)
    producers.send(countAt(elapsedMs()))
  }
  producers.onAcknowledged = () => {}
  return { perSecond: (latencies.count * 1000) / elapsedMs(), expired: producers.expired - expired, latencies }
}

/** Leaves no send open. */
export async function saturate(producers: Producers, seconds: number): Promise<Step> {
  const step = await run(producers, seconds, () => OPEN_AT_CAPACITY - producers.open)
  await offerUntil(producers, 0, () => producers.open === 0)
  return step
}

/** Sends at this rate, however fast the brokers respond. */
export function offer(producers: Producers, perSecond: number, seconds: number): Promise<Step> {
  let sent = 0
  return run(producers, seconds, elapsedMs => {
    const count = Math.floor((elapsedMs * perSecond) / 1000) - sent
    sent += count
    return count
  })
}

/** Returns the seconds until `holds` is true of one second, or infinity. */
export async function offerUntil(
  producers: Producers,
  perSecond: number,
  holds: (step: Step) => boolean
): Promise<number> {
  for (let second = 1; second <= PATIENCE_SECONDS; second++)
    if (holds(await offer(producers, perSecond, 1))) return second
  return Number.POSITIVE_INFINITY
}

/** Returns the seconds from the kill of the controller until each partition has acknowledged a later send, or infinity. */
export async function failOverAtLimit(cluster: Cluster, producers: Producers): Promise<number> {
  await cluster.setLimit(PRODUCERS)
  await pause(2000)
  await cluster.killController()
  const killedMs = performance.now()
  const served = new Set<number>()
  producers.onAcknowledged = ({ partition, calledMs }) => calledMs >= killedMs && served.add(partition)
  while (performance.now() - killedMs < PATIENCE_SECONDS * 1000) {
    if (served.size === PARTITIONS) return (performance.now() - killedMs) / 1000
    producers.send(5)
    await pause(TICK_MS)
  }
  return Number.POSITIVE_INFINITY
}
