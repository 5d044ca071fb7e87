// The counters for /metrics that a broker updates while it works: requests and their times by API, records and bytes by
// topic, changes of in-sync sets. All other metrics are computed when /metrics is read. These counters are updated for
// every request, so an update takes only tens of nanoseconds and allocates almost no memory.
import type { Api } from '../../protocol/schema.ts'
import { Times } from '../../protocol/times.ts'
import type { CountingConnection } from './client-counts.ts'
import { ErrorCounts } from './error-counts.ts'
import { LagHistory } from './lag-history.ts'
import { TrafficHistory } from './traffic-history.ts'

/** Upper bounds of the buckets in milliseconds. One more bucket counts all longer durations. */
export const REQUEST_BUCKETS_MS = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000] as const

export class RequestTimes {
  /** Times from the arrival of a request until its response is encoded. */
  readonly total = new Times(REQUEST_BUCKETS_MS)
  /** Times from the arrival of a request until its handler begins. Only measured for requests that may have to wait in
   *  a queue. */
  readonly queue = new Times(REQUEST_BUCKETS_MS)
}

/** Measures the times of one request in progress. */
export class RequestTimer {
  readonly #times: RequestTimes
  readonly #arrivedMs: number
  #isDone = false

  constructor(times: RequestTimes, arrivedMs: number) {
    this.#times = times
    this.#arrivedMs = arrivedMs
  }

  begun(nowMs: number): void {
    this.#times.queue.add(nowMs - this.#arrivedMs)
  }

  /** Only the first call counts. */
  done(nowMs: number): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#times.total.add(nowMs - this.#arrivedMs)
  }
}

/** Counters as in Kafka's BrokerTopicMetrics. A request with several partitions is counted once for each partition. */
export class TopicCounts {
  recordsIn = 0
  bytesIn = 0
  bytesOut = 0
  produceRequests = 0
  fetchRequests = 0
  failedProduceRequests = 0
  failedFetchRequests = 0
  /** The records of the batches that were refused for their schemas. */
  schemaRefusedRecords = 0

  add(other: TopicCounts): void {
    this.recordsIn += other.recordsIn
    this.bytesIn += other.bytesIn
    this.bytesOut += other.bytesOut
    this.produceRequests += other.produceRequests
    this.fetchRequests += other.fetchRequests
    this.failedProduceRequests += other.failedProduceRequests
    this.failedFetchRequests += other.failedFetchRequests
    this.schemaRefusedRecords += other.schemaRefusedRecords
  }
}

export class Measures {
  /** Times of requests by API name. Fetch requests count as FetchConsumer or FetchFollower. */
  readonly requests = new Map<string, RequestTimes>()
  /** The error codes in responses, by API name. */
  readonly errors = new Map<string, ErrorCounts>()
  /** Times of moldau's own calls, by name. Their requests also count as DescribeCluster. */
  readonly calls = new Map<string, Times>()
  readonly #topics = new Map<string, TopicCounts>()
  /** The sum of the counts of all deleted topics. It stays in the broker's totals, so that the totals never
   *  decrease. */
  readonly #deleted = new TopicCounts()
  replicationBytesIn = 0
  replicationBytesOut = 0
  isrShrinks = 0
  isrExpands = 0
  /** The set that the listeners keep current. */
  connections: ReadonlySet<CountingConnection> = new Set()
  /** What the connection limits have refused (broker/net/admission.ts). */
  admission: { readonly refusingLimit: string | null; readonly refusedCount: number } = {
    refusingLimit: null,
    refusedCount: 0
  }
  readonly lagHistory = new LagHistory()
  readonly trafficHistory = new TrafficHistory(() => {
    const { recordsIn, bytesIn, bytesOut } = this.allTopics()
    return { recordsIn, bytesIn, bytesOut, produceCounts: [...(this.requests.get('Produce')?.total.counts ?? [])] }
  })

  timesOf(api: string): RequestTimes {
    let times = this.requests.get(api)
    if (times === undefined) {
      times = new RequestTimes()
      this.requests.set(api, times)
    }
    return times
  }

  errorsOf(api: Api): ErrorCounts {
    const errors = this.errors.get(api.name) ?? new ErrorCounts(api)
    this.errors.set(api.name, errors)
    return errors
  }

  timesOfCall(name: string): Times {
    const times = this.calls.get(name) ?? new Times(REQUEST_BUCKETS_MS)
    this.calls.set(name, times)
    return times
  }

  /** Returns the counters of a topic, and creates them at the first call. Call this only for topics that exist:
   *  otherwise any name in a request would create metrics. */
  topic(name: string): TopicCounts {
    let counts = this.#topics.get(name)
    if (counts === undefined) {
      counts = new TopicCounts()
      this.#topics.set(name, counts)
    }
    return counts
  }

  get topics(): ReadonlyMap<string, TopicCounts> {
    return this.#topics
  }

  topicDeleted(name: string): void {
    const counts = this.#topics.get(name)
    if (counts === undefined) return
    this.#deleted.add(counts)
    this.#topics.delete(name)
  }

  /** The counts of the whole broker, including those of deleted topics. */
  allTopics(): TopicCounts {
    const all = new TopicCounts()
    all.add(this.#deleted)
    for (const each of this.#topics.values()) all.add(each)
    return all
  }
}
