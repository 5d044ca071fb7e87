// Metrics of single partitions. Each broker reports the logs that it has, and the state of the partitions that it
// leads, so that sums over all brokers count nothing twice. The names are the same as in two exporters for Kafka: the
// JMX exporter (metrics of Log and Partition) and kafka_exporter.
import { headOf, metricOf } from './exposition.ts'
import type { LedTopic, Replica, Replicas } from './replica-counts.ts'

type Metric<T> = readonly [name: string, help: string, value: (item: T) => number]

const OF_LOGS: readonly Metric<Replica>[] = [
  ['kafka_log_log_size', 'Size of the log in bytes.', ({ open }) => open?.log.sizeInBytes ?? 0],
  ['kafka_log_log_logstartoffset', 'The first offset of the log.', ({ open }) => open?.logStartOffset ?? 0],
  ['kafka_log_log_logendoffset', 'The offset after the last record of the log.', ({ open }) => open?.logEndOffset ?? 0]
]

const OF_LEADERS: readonly Metric<Replica>[] = [
  [
    'kafka_topic_partition_current_offset',
    'The offset up to which consumers can read.',
    ({ open }) => open?.highWatermark ?? 0
  ],
  [
    'kafka_topic_partition_oldest_offset',
    'The first offset of the partition.',
    ({ open }) => open?.logStartOffset ?? 0
  ],
  ['kafka_topic_partition_in_sync_replica', 'In-sync replicas of the partition.', each => each.registered.isr.length],
  ['kafka_topic_partition_replicas', 'Replicas of the partition.', each => each.registered.replicas.length],
  ['kafka_topic_partition_leader', 'Node id of the leader.', each => each.registered.leader],
  [
    'kafka_topic_partition_leader_is_preferred',
    '1 if the preferred (first) replica is the leader. If many are 0 after a restart, run moldau topic elect.',
    ({ registered: { leader, replicas } }) => (leader === replicas[0] ? 1 : 0)
  ],
  [
    'kafka_topic_partition_under_replicated_partition',
    '1 if a replica is not in sync.',
    each => (each.isUnderReplicated ? 1 : 0)
  ]
]

/** Kafka reports these metrics for each partition. Dashboards only add up the values, so this broker reports the sums
 *  for each topic. */
const OF_LED_TOPICS: readonly Metric<LedTopic>[] = [
  ['kafka_cluster_partition_replicascount', 'Replicas of the partitions led here.', each => each.replicas],
  [
    'kafka_cluster_partition_underminisr',
    'Partitions led here with fewer in-sync replicas than min.insync.replicas.',
    each => each.underMinIsr
  ],
  [
    'kafka_cluster_partition_atminisr',
    'Partitions led here with exactly min.insync.replicas in-sync replicas.',
    each => each.atMinIsr
  ]
]

/** The number of lines in one piece. Writing one piece takes less than a millisecond. */
const LINES_AT_ONCE = 2000
/** The maximum length of a value: the 16 digits of the largest safe integer, plus the newline. */
const VALUE_BYTES = 17
const ZERO = 48
const NEW_LINE = 10

/** Consecutive lines of one metric, with the labels and values from which the lines were rendered. */
interface Piece {
  readonly labels: readonly Uint8Array[]
  readonly values: readonly number[]
  readonly bytes: Buffer
}

/**
 * Renders the metrics of partitions. Most values, such as leaders and start offsets, rarely change, so unchanged pieces
 * of the previous response are reused.
 */
export class PartitionMetrics {
  readonly #last = new Map<string, readonly Piece[]>()

  #pieceOf([name, , value]: Metric<Replica>, replicas: readonly Replica[], index: number): Piece {
    const last = this.#last.get(name)?.[index]
    const isSame = (each: Replica, at: number): boolean =>
      each.labels === last?.labels[at] && value(each) === last.values[at]
    if (last?.labels.length === replicas.length && replicas.every(isSame)) return last
    const labels = replicas.map(each => each.labels)
    const values = replicas.map(value)
    return { labels, values, bytes: linesOf(name, labels, values) }
  }

  *pieces({ all, led, ledTopics }: Replicas): Generator<string | Buffer> {
    for (const metric of OF_LOGS) yield* this.#piecesOf(metric, all)
    for (const metric of OF_LEADERS) yield* this.#piecesOf(metric, led)
    for (const [name, help, value] of OF_LED_TOPICS) {
      yield* metricOf({ name, type: 'gauge', help }, ledTopics, each => `{topic="${each.name}"} ${value(each)}\n`)
    }
  }

  *#piecesOf(metric: Metric<Replica>, replicas: readonly Replica[]): Generator<string | Buffer> {
    const [name, help] = metric
    if (replicas.length > 0) yield `${headOf(name, 'gauge', help).join('\n')}\n`
    const pieces: Piece[] = []
    for (let from = 0; from < replicas.length; from += LINES_AT_ONCE) {
      const piece = this.#pieceOf(metric, replicas.slice(from, from + LINES_AT_ONCE), pieces.length)
      pieces.push(piece)
      yield piece.bytes
    }
    this.#last.set(name, pieces)
  }
}

/** Writes the lines as bytes. Joining strings would take three times as long. All values are non-negative integers. */
function linesOf(name: string, labels: readonly Uint8Array[], values: readonly number[]): Buffer {
  const nameBytes = Buffer.from(name, 'latin1')
  const bytes = Buffer.allocUnsafeSlow(labels.reduce((sum, each) => sum + name.length + each.length + VALUE_BYTES, 0))
  let at = 0
  for (let index = 0; index < labels.length; index++) {
    const label = labels[index]!
    bytes.set(nameBytes, at)
    bytes.set(label, at + name.length)
    at = writeWhole(bytes, at + name.length + label.length, values[index]!)
    bytes[at++] = NEW_LINE
  }
  return bytes.subarray(0, at)
}

/** Writes a whole number in decimal digits, and returns the position after it. */
export function writeWhole(bytes: Buffer, at: number, value: number): number {
  let end = at + 1
  for (let rest = value; rest >= 10; rest = tenth(rest)) end++
  let rest = value
  for (let digit = end - 1; digit >= at; digit--) {
    const tens = tenth(rest)
    bytes[digit] = ZERO + (rest - tens * 10)
    rest = tens
  }
  return end
}

/** Divides by ten and drops the remainder. The last digit is subtracted before the division, so the result is exact for
 *  all safe integers. */
function tenth(value: number): number {
  return (value - (value % 10)) / 10
}
