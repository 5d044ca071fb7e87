// The last hour as the brokers have recorded it, for the time in which no page was open.

import { quantile } from '../../../../broker/metrics/recent.ts'
import { REQUEST_BUCKETS_MS } from '../../../../broker/runtime/measures.ts'
import { HISTORY_MS, INTERVAL_MS } from '../../../../broker/runtime/traffic-history.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { OF_ONE_BROKER } from './one-broker.ts'

export interface TrafficPoint {
  readonly atMs: number
  readonly recordsIn: number
  readonly bytesIn: number
  readonly bytesOut: number
  readonly produceMedianMs: number | null
  readonly produceP99Ms: number | null
}

export interface LagPoint {
  readonly atMs: number
  readonly lag: number
  readonly behindMs: number | null
}

type Recorded = ResponseOf<typeof describeCluster>['trafficHistory'][number]

/** Returns nothing if one of the brokers reports no history, because the sum would be too low. */
export async function trafficHistory(remote: Remote, brokers: readonly BrokerId[]): Promise<readonly TrafficPoint[]> {
  const ask = (id: BrokerId) => remote.to(id, describeCluster, { includeTrafficHistory: true }, OF_ONE_BROKER)
  const responses = await Promise.all(brokers.map(ask)).catch(ignoreFailure)
  const recorded = responses?.flatMap(each => each.trafficHistory) ?? []
  return recorded.length < brokers.length ? [] : summedTraffic(recorded, Date.now())
}

/** Returns one point for each interval since the oldest broker has started. The latest interval is left out, because it
 *  has not ended on every broker. */
export function summedTraffic(recorded: readonly Recorded[], nowMs: number): readonly TrafficPoint[] {
  const byAge = groupedBy(
    recorded.flatMap(each => each.intervals),
    each => Math.floor(each.ageMs / INTERVAL_MS)
  )
  const knownMs = Math.min(HISTORY_MS, Math.max(0, ...recorded.map(each => each.uptimeMs)))
  const points: TrafficPoint[] = []
  for (let age = Math.floor(knownMs / INTERVAL_MS); age >= 1; age--) {
    const intervals = byAge.get(age) ?? []
    const sum = (amount: (interval: Recorded['intervals'][number]) => number): number =>
      intervals.reduce((total, each) => total + amount(each), 0)
    const rate = (key: 'recordsIn' | 'bytesIn' | 'bytesOut'): number => (sum(each => each[key]) * 1000) / INTERVAL_MS
    const produced = Array.from({ length: REQUEST_BUCKETS_MS.length + 1 }, (_, at) =>
      sum(each => each.produceCounts[at] ?? 0)
    )
    points.push({
      atMs: nowMs - age * INTERVAL_MS,
      recordsIn: rate('recordsIn'),
      bytesIn: rate('bytesIn'),
      bytesOut: rate('bytesOut'),
      produceMedianMs: quantile(0.5, REQUEST_BUCKETS_MS, produced),
      produceP99Ms: quantile(0.99, REQUEST_BUCKETS_MS, produced)
    })
  }
  return points
}

/** Returns the lag that the group's coordinator has recorded. */
export async function lagHistory(remote: Remote, group: string): Promise<readonly LagPoint[]> {
  const response = await remote
    .toCoordinator(group, describeCluster, { lagHistoryOf: group }, each => each.errorCode, OF_ONE_BROKER)
    .catch(ignoreFailure)
  const nowMs = Date.now()
  return (response?.lagHistory ?? [])
    .filter(each => each.topics.length > 0)
    .map(({ ageMs, topics }) => ({
      atMs: nowMs - ageMs,
      lag: topics.reduce((sum, each) => sum + each.lag, 0),
      behindMs: topics.some(each => each.behindMs < 0) ? null : Math.max(...topics.map(each => each.behindMs))
    }))
}

/** Joins recorded points and those measured since a page is open, which are closer together. Keeps the last hour. */
export function joined<T extends { readonly atMs: number }>(
  recorded: readonly T[],
  measured: readonly T[]
): readonly T[] {
  const covered = new Set(measured.map(each => Math.floor(each.atMs / INTERVAL_MS)))
  const all = [...recorded.filter(each => !covered.has(Math.floor(each.atMs / INTERVAL_MS))), ...measured]
  all.sort((a, b) => a.atMs - b.atMs)
  return all.filter(each => all.at(-1)!.atMs - each.atMs <= HISTORY_MS)
}
