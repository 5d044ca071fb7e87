// This node's wall clock against those of the brokers (broker/health/cluster-clock.ts).
import type { ClusterClock } from '../health/cluster-clock.ts'
import { gauge } from './exposition.ts'

export interface ClockSources {
  readonly health: { readonly clusterClock: Pick<ClusterClock, 'offsetMs' | 'doubtMs'> }
}

export function clockLines({ health: { clusterClock } }: ClockSources): string[] {
  return [
    ...gauge(
      'moldau_clock_offset_seconds',
      "How far this node's clock is ahead of the time on which most brokers agree; 0 while it agrees with them.",
      clusterClock.offsetMs / 1000
    ),
    ...gauge(
      'moldau_clock_doubt_seconds',
      'How far the clocks of the brokers are apart if no majority agrees, otherwise 0.',
      clusterClock.doubtMs / 1000
    )
  ]
}
