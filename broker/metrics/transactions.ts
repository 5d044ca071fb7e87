// Metrics of the transactions that this broker coordinates, and of the transactions in the partitions that this broker
// leads.
import type { Services } from '../handlers/base/services.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import { counter, gauge, metricOf } from './exposition.ts'
import type { Replicas } from './replica-counts.ts'

export type TransactionSources = Pick<Services, 'transactions' | 'config' | 'clock'>

/**
 * A transaction counts as late when it is older than transaction.max.timeout.ms plus this time
 * (ProducerStateManager.java).
 */
const LATE_MS = 5 * 60_000
/** The last stable offset at which each partition last seemed to have a late transaction. */
const lateAt = new WeakMap<Partition, number>()

export function* transactionPieces(
  { transactions, config, clock }: TransactionSources,
  { led }: Replicas
): Generator<string> {
  const nowMs = clock.nowMs()
  const open = [...transactions.open()]
  const oldestMs = open.reduce((oldest, { startMs }) => Math.min(oldest, startMs), nowMs)
  const held: Partition[] = []
  for (const { open: each } of led) if (each && each.lastStableOffset < each.highWatermark) held.push(each)
  const lateMs = nowMs - config.get('transaction.max.timeout.ms') - LATE_MS
  const { committed, aborted, timedOut, bytes } = transactions.counts
  const lines = [
    ...gauge('moldau_transactions_open', 'Open transactions that this broker coordinates.', open.length),
    ...gauge(
      'moldau_transaction_oldest_seconds',
      'Age of the oldest open transaction. If it keeps growing, run moldau transaction list.',
      (nowMs - oldestMs) / 1000
    ),
    ...counter('moldau_transactions_committed_total', 'Transactions that were committed.', committed),
    ...counter(
      'moldau_transactions_aborted_total',
      'Transactions that were aborted, including those that timed out.',
      aborted
    ),
    ...counter('moldau_transactions_timed_out_total', 'Transactions that were aborted after their timeout.', timedOut),
    ...gauge(
      'moldau_transactions_memory_bytes',
      'The used part of moldau.transactions.memory.bytes. New transactional ids are rejected from 90% on.',
      bytes
    ),
    ...gauge(
      'kafka_server_replicamanager_partitionswithlatetransactionscount',
      'Partitions led here with a transaction that has long exceeded transaction.max.timeout.ms. If above 0, abort the hanging transaction.',
      held.filter(each => hasTransactionBefore(each, lateMs) && !hasAdvanced(each)).length
    )
  ]
  yield `${lines.join('\n')}\n`
  yield* metricOf(
    {
      name: 'kafka_cluster_partition_laststableoffsetlag',
      type: 'gauge',
      help: 'Offsets that consumers with read_committed cannot read yet. The leader reports it while it is above 0.'
    },
    held,
    ({ topicPartition: { topic, partition }, highWatermark, lastStableOffset }) =>
      `{topic="${topic}",partition="${partition}"} ${highWatermark - lastStableOffset}\n`
  )
}

/** Producers choose timestamps, so every transaction of a job that copies old records seems late. But these end. */
function hasAdvanced(partition: Partition): boolean {
  const before = lateAt.get(partition) ?? partition.lastStableOffset
  lateAt.set(partition, partition.lastStableOffset)
  return before !== partition.lastStableOffset
}

function hasTransactionBefore({ log }: Partition, timeMs: number): boolean {
  for (const { currentTxnFirstOffset, lastTimestamp } of log.producers.unpacked()) {
    if (currentTxnFirstOffset >= 0 && lastTimestamp < timeMs) return true
  }
  return false
}
