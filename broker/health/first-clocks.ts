// Reads the clocks of other brokers ahead of the regular pings: before this broker leads anything, and when a broker
// appears whose clock is not known. Until then, a wrong clock would stamp records and judge producers' timestamps.
import { isFailure } from '../../protocol/failure.ts'
import { ping } from '../../protocol/health.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { Clock } from '../runtime/clock.ts'
import type { ClusterClock } from './cluster-clock.ts'
import type { PingerOptions } from './pinger.ts'

/** A silent broker delays the start of this one by so much. */
const ANSWER_MS = 500
/** The receiver expects no further ping from this sender. */
const NO_SENDER = { brokerId: -1, nextInMs: 0 }

export interface FirstClocksOptions {
  readonly clock: Clock
  readonly clusterClock: ClusterClock
  readonly openLink: (brokerId: BrokerId) => ReturnType<PingerOptions['openLink']>
}

export async function readFirstClocks(o: FirstClocksOptions, brokerIds: readonly BrokerId[]): Promise<void> {
  await Promise.all(brokerIds.filter(id => !o.clusterClock.knows(id)).map(id => readClock(o, id)))
}

async function readClock({ clock, clusterClock, openLink }: FirstClocksOptions, brokerId: BrokerId): Promise<void> {
  const link = openLink(brokerId)
  const sentMs = clock.monotonicMs()
  try {
    const answer = await link.send(ping, 0, NO_SENDER, ANSWER_MS)
    if (answer.brokerId === brokerId) clusterClock.heard(brokerId, answer.clockMs, clock.monotonicMs() - sentMs)
  } catch (error) {
    if (!isFailure(error)) throw error
  } finally {
    link.close()
  }
}
