// Metrics of requests and of the traffic of topics, from the counters in broker/runtime/measures.ts. The names and
// labels follow the common rules of the JMX exporter for Kafka's RequestMetrics and BrokerTopicMetrics.
import { errorName } from '../../protocol/errors.ts'
import { Times } from '../../protocol/times.ts'
import { type Measures, REQUEST_BUCKETS_MS, RequestTimes, type TopicCounts } from '../runtime/measures.ts'
import { counter, headOf, histogramLines, metricOf } from './exposition.ts'
import { quantile, Recent } from './recent.ts'

/** The quantile labels, spelled exactly as in the queries of common dashboards. */
const QUANTILES = ['0.50', '0.75', '0.95', '0.98', '0.99', '0.999']

const TOPIC_METRICS: readonly (readonly [name: string, help: string, value: (counts: TopicCounts) => number])[] = [
  ['kafka_server_brokertopicmetrics_messagesin_total', 'Records from producers.', each => each.recordsIn],
  ['kafka_server_brokertopicmetrics_bytesin_total', 'Bytes of record batches from producers.', each => each.bytesIn],
  ['kafka_server_brokertopicmetrics_bytesout_total', 'Bytes of record batches to consumers.', each => each.bytesOut],
  [
    'kafka_server_brokertopicmetrics_totalproducerequests_total',
    'Produce requests, counted once for each partition.',
    each => each.produceRequests
  ],
  [
    'kafka_server_brokertopicmetrics_totalfetchrequests_total',
    'Fetch requests, counted once for each partition.',
    each => each.fetchRequests
  ],
  [
    'kafka_server_brokertopicmetrics_failedproducerequests_total',
    'Failed Produce requests, counted once for each partition.',
    each => each.failedProduceRequests
  ],
  [
    'kafka_server_brokertopicmetrics_failedfetchrequests_total',
    'Failed Fetch requests, counted once for each partition.',
    each => each.failedFetchRequests
  ]
]

export function* topicPieces(measures: Measures): Generator<string> {
  const all = measures.allTopics()
  const counted: (readonly [labels: string, counts: TopicCounts])[] = [[' ', all]]
  for (const [topic, counts] of measures.topics) counted.push([`{topic="${topic}"} `, counts])
  for (const [name, help, value] of TOPIC_METRICS) {
    yield* metricOf({ name, type: 'counter', help }, counted, ([labels, counts]) => `${labels}${value(counts)}\n`)
  }
  yield* metricOf(
    {
      name: 'moldau_schema_refused_records_total',
      type: 'counter',
      help: 'Records of batches that a schema validation rejected. The log event records-refused gives the reason.'
    },
    counted.filter(([, counts]) => counts === all || counts.schemaRefusedRecords > 0),
    ([labels, counts]) => `${labels}${counts.schemaRefusedRecords}\n`
  )
  const { replicationBytesIn, replicationBytesOut, isrShrinks, isrExpands } = measures
  const lines = [
    ...counter(
      'kafka_server_brokertopicmetrics_replicationbytesin_total',
      'Bytes of record batches that this broker has fetched as a follower.',
      replicationBytesIn
    ),
    ...counter(
      'kafka_server_brokertopicmetrics_replicationbytesout_total',
      'Bytes of record batches that followers have fetched from this broker.',
      replicationBytesOut
    ),
    ...counter(
      'kafka_server_replicamanager_isrshrinks_total',
      'How often leaders on this broker have removed a replica from the ISR. If it keeps growing, a broker or the network is too slow. Removals by the controller do not count.',
      isrShrinks
    ),
    ...counter(
      'kafka_server_replicamanager_isrexpands_total',
      'How often leaders on this broker have added a replica to the ISR.',
      isrExpands
    )
  ]
  yield `${lines.join('\n')}\n`
}

/** Keeps earlier counts, so that quantiles describe the last minutes and not the whole life of the process. */
export class RequestMetrics {
  readonly #recent = new Map<string, Recent>()

  #recentOf(key: string): Recent {
    const recent = this.#recent.get(key) ?? new Recent()
    this.#recent.set(key, recent)
    return recent
  }

  *pieces(measures: Measures, nowMs: number): Generator<string> {
    const requests = new Map([...measures.requests].filter(([, { total }]) => total.count > 0))
    if (requests.size === 0) return
    const name = 'moldau_request_seconds'
    const lines = headOf(name, 'histogram', 'Time from the arrival of a request until its response is ready, by API.')
    for (const [api, { total }] of requests) {
      lines.push(...histogramLines(name, `api="${api}"`, REQUEST_BUCKETS_MS, total.counts, total.totalMs))
    }
    yield `${lines.join('\n')}\n`
    yield* callPieces(measures)
    yield* errorPieces(measures)
    const all = withAllFetches(requests)
    yield* metricOf(
      {
        name: 'kafka_network_requestmetrics_requests_total',
        type: 'counter',
        help: 'Requests by API. Each Fetch also counts as FetchConsumer or FetchFollower.'
      },
      all,
      ([api, { total }]) => `{request="${api}"} ${total.count}\n`
    )
    yield* this.#summary(
      'kafka_network_requestmetrics_totaltimems',
      'Milliseconds from the arrival of a request until its response is ready, during the last minutes.',
      all.map(([api, { total }]) => [api, total]),
      nowMs
    )
    yield* this.#summary(
      'kafka_network_requestmetrics_requestqueuetimems',
      'Milliseconds from the arrival of a request until it is handled, during the last minutes.',
      all.map(([api, times]) => [api, queueOf(times)]),
      nowMs
    )
  }

  /** Writes a summary as gauges and a counter, as the JMX exporter does. If the type were `summary`, Prometheus would
   *  change the label "0.50" to "0.5", and the queries of common dashboards, which contain "0.50", would find
   *  nothing. */
  *#summary(
    name: string,
    help: string,
    times: readonly (readonly [string, Times])[],
    nowMs: number
  ): Generator<string> {
    const quantiles = times.flatMap(([api, { counts }]) => {
      const recent = this.#recentOf(`${name} ${api}`).growth(counts, nowMs)
      return QUANTILES.flatMap(share => {
        const ms = quantile(Number(share), REQUEST_BUCKETS_MS, recent)
        return ms === null ? [] : [`{request="${api}",quantile="${share}"} ${ms}\n`]
      })
    })
    yield* metricOf({ name, type: 'gauge', help }, quantiles, line => line)
    yield* metricOf(
      { name: `${name}_count`, type: 'counter', help: 'Number of requests whose time was measured.' },
      times,
      ([api, { count }]) => `{request="${api}"} ${count}\n`
    )
  }
}

/** Strimzi's rules for the JMX exporter give the first name, Confluent's the second. */
function* errorPieces({ errors }: Measures): Generator<string> {
  const counts = new Map<string, number>()
  for (const [api, { all }] of errors) {
    for (const [errorCode, count] of all) {
      // All codes that only a newer controller knows have one name.
      const labels = `{request="${api}",error="${errorName(errorCode)}"}`
      counts.set(labels, (counts.get(labels) ?? 0) + count)
    }
  }
  const help = 'Error codes in responses, once for each partition or other element that has one.'
  const lineOf = ([labels, count]: readonly [string, number]): string => `${labels} ${count}\n`
  yield* metricOf({ name: 'kafka_network_requestmetrics_errors_total', type: 'counter', help }, [...counts], lineOf)
  yield* metricOf({ name: 'kafka_network_requestmetrics_errorspersec', type: 'gauge', help }, [...counts], lineOf)
}

function* callPieces({ calls }: Measures): Generator<string> {
  if (calls.size === 0) return
  const name = 'moldau_call_seconds'
  const lines = headOf(name, 'histogram', "Time that a call of moldau's own tools has taken, by call.")
  for (const [call, { counts, totalMs }] of calls) {
    lines.push(...histogramLines(name, `call="${call}"`, REQUEST_BUCKETS_MS, counts, totalMs))
  }
  yield `${lines.join('\n')}\n`
}

/** Kafka counts each Fetch request twice: as Fetch, and as FetchConsumer or FetchFollower. */
function withAllFetches(requests: ReadonlyMap<string, RequestTimes>): (readonly [string, RequestTimes])[] {
  const all = new RequestTimes()
  for (const api of ['FetchConsumer', 'FetchFollower']) {
    const times = requests.get(api)
    if (times === undefined) continue
    all.total.addAll(times.total)
    all.queue.addAll(times.queue)
  }
  return all.total.count === 0 ? [...requests] : [...requests, ['Fetch', all]]
}

/** If no request of this API was queued, all of them were handled on arrival, so each counts with a queue time of 0. */
function queueOf({ total, queue }: RequestTimes): Times {
  if (queue.count > 0) return queue
  const none = new Times(REQUEST_BUCKETS_MS)
  none.counts[0] = none.count = total.count
  return none
}
