// Rates and latencies of the cluster, from the counters of its brokers. The counters are read only while a page is
// open.
import { quantile } from '../../../../broker/metrics/recent.ts'
import { REQUEST_BUCKETS_MS } from '../../../../broker/runtime/measures.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import type { Series } from '../../contract/contract.ts'
import { joined, type TrafficPoint } from './history.ts'

export type Measures = ResponseOf<typeof describeCluster>['measures'][number]

/** All rates are per second. */
export interface Rates {
  readonly recordsIn: number
  readonly bytesIn: number
  readonly bytesOut: number
}

export interface BrokerRates extends Rates {
  /** Processor time as a share of one core. */
  readonly cpu: number
}

interface Measured {
  readonly atMs: number
  readonly measures: Measures
}

const NONE: Rates = { recordsIn: 0, bytesIn: 0, bytesOut: 0 }
const TIMEOUT_MS = 3000
/** One hour of measurements at the usual interval. */
const POINTS_MAX = 720
/** If two measurements are further apart than this, the chart shows a gap. */
const GAP_MS = 30_000

export class Traffic {
  readonly #last = new Map<BrokerId, Measured>()
  readonly #points: TrafficPoint[] = []
  #brokers: ReadonlyMap<BrokerId, BrokerRates> = new Map()
  #topics: ReadonlyMap<string, Rates> = new Map()

  /** Null until there are two measurements of the broker. */
  ratesOf(broker: BrokerId): BrokerRates | null {
    return this.#brokers.get(broker) ?? null
  }

  /** Null until there are two measurements. */
  ratesOfTopic(topic: string): Rates | null {
    return this.#points.length === 0 ? null : (this.#topics.get(topic) ?? NONE)
  }

  measuresOf(broker: BrokerId): Measures | null {
    return this.#last.get(broker)?.measures ?? null
  }

  async measure(remote: Remote, brokers: readonly BrokerId[]): Promise<void> {
    const found = await Promise.all(brokers.map(each => measuresOf(remote, each)))
    this.add(
      found.filter(each => each !== null),
      Date.now()
    )
  }

  /** Adds the counters of all brokers that have responded. */
  add(found: readonly Measures[], atMs: number): void {
    const rates = new Map<BrokerId, BrokerRates>()
    const topics = new Map<string, Rates>()
    const produced: number[] = new Array(REQUEST_BUCKETS_MS.length + 1).fill(0)
    for (const measures of found) {
      const before = this.#last.get(measures.brokerId)
      this.#last.set(measures.brokerId, { atMs, measures })
      if (before === undefined || atMs - before.atMs > GAP_MS) continue
      const grown = growth(before, { atMs, measures })
      rates.set(measures.brokerId, grown.total)
      for (const [topic, each] of grown.topics) topics.set(topic, sum(topics.get(topic) ?? NONE, each))
      for (const [bucket, count] of grown.produced.entries()) produced[bucket] = (produced[bucket] ?? 0) + count
    }
    this.#brokers = rates
    if (rates.size === 0) return
    this.#topics = topics
    this.#points.push({
      atMs,
      ...[...rates.values()].reduce<Rates>(sum, NONE),
      produceMedianMs: quantile(0.5, REQUEST_BUCKETS_MS, produced),
      produceP99Ms: quantile(0.99, REQUEST_BUCKETS_MS, produced)
    })
    if (this.#points.length > POINTS_MAX) this.#points.shift()
  }

  /** `recorded` fills the times without measurements. */
  series(recorded: readonly TrafficPoint[] = []): Series {
    const series: Series = {
      atMs: [],
      recordsIn: [],
      bytesIn: [],
      bytesOut: [],
      produceMedianMs: [],
      produceP99Ms: []
    }
    let beforeMs: number | null = null
    for (const point of joined(recorded, this.#points)) {
      const { atMs } = point
      if (beforeMs !== null && atMs - beforeMs > GAP_MS) add(series, { atMs: beforeMs + 1 })
      add(series, point)
      beforeMs = atMs
    }
    return series
  }
}

/** Adds a point. Missing values become gaps. */
function add(series: Series, point: Partial<TrafficPoint> & Pick<TrafficPoint, 'atMs'>): void {
  series.atMs.push(point.atMs)
  series.recordsIn.push(point.recordsIn ?? null)
  series.bytesIn.push(point.bytesIn ?? null)
  series.bytesOut.push(point.bytesOut ?? null)
  series.produceMedianMs.push(point.produceMedianMs ?? null)
  series.produceP99Ms.push(point.produceP99Ms ?? null)
}

function growth(before: Measured, now: Measured) {
  const seconds = (now.atMs - before.atMs) / 1000
  // If the broker has restarted since the previous measurement, its counters have started again from 0.
  const isNew = now.measures.uptimeMs < before.measures.uptimeMs
  const old = isNew ? null : before.measures
  const oldTopics = new Map((old?.topics ?? []).map(each => [each.name, each]))
  const topics = new Map<string, Rates>()
  for (const { name, recordsIn, bytesIn, bytesOut } of now.measures.topics) {
    const earlier = oldTopics.get(name) ?? NONE
    topics.set(name, {
      // A topic that was deleted and created again starts with new counters.
      recordsIn: Math.max(0, recordsIn - earlier.recordsIn) / seconds,
      bytesIn: Math.max(0, bytesIn - earlier.bytesIn) / seconds,
      bytesOut: Math.max(0, bytesOut - earlier.bytesOut) / seconds
    })
  }
  const total = [...topics.values()].reduce<Rates>(sum, NONE)
  const cpu = Math.max(0, now.measures.cpuMs - (old?.cpuMs ?? 0)) / 1000 / seconds
  const countsOf = (measures: Measures | null): readonly number[] =>
    measures?.requests.find(each => each.api === 'Produce')?.counts ?? []
  const earlier = countsOf(old)
  const produced = countsOf(now.measures).map((count, bucket) => count - (earlier[bucket] ?? 0))
  return { total: { ...total, cpu }, topics, produced }
}

function sum(a: Rates, b: Rates): Rates {
  return { recordsIn: a.recordsIn + b.recordsIn, bytesIn: a.bytesIn + b.bytesIn, bytesOut: a.bytesOut + b.bytesOut }
}

async function measuresOf(remote: Remote, broker: BrokerId): Promise<Measures | null> {
  const request = remote.to(broker, describeCluster, { includeMeasures: true }, { timeoutMs: TIMEOUT_MS })
  // The failure is ignored here, because the overview already shows the state of an unresponsive broker.
  return (await request.catch(ignoreFailure))?.measures[0] ?? null
}
