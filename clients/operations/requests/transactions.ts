// Transactions as their coordinators and the partition leaders describe them, and the two ways to abort one (KIP-664).

import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { BrokerId, Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { flattenNamed } from '../../cluster/by-topic.ts'
import { type Remote, throwIfError } from './remote.ts'

export interface TransactionInfo {
  readonly transactionalId: string
  readonly coordinator: BrokerId
  readonly state: string
  readonly producerId: number
  readonly producerEpoch: number
  /** -1 before the first transaction of the producer. */
  readonly startMs: TimestampMs
  readonly timeoutMs: number
  readonly partitions: readonly TopicPartition[]
}

export interface LedPartition extends TopicPartition {
  readonly leader: BrokerId
}

/** One producer's records in one partition that are not yet followed by a transaction marker. */
export interface UndecidedRecords extends LedPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly firstOffset: Offset
  readonly lastTimestamp: TimestampMs
}

/** The maximum number of ids or partitions in one request. A broker handles a request in one turn of its event loop, so
 *  larger requests would delay other clients. */
const ASKED_MAX = 250

/** Asks these brokers for the transactions that they coordinate and that match the filter. */
export async function transactionsOf(
  remote: Remote,
  coordinators: Iterable<BrokerId>,
  filter: RequestDraft<typeof listTransactions>
): Promise<readonly TransactionInfo[]> {
  const found: TransactionInfo[] = []
  for (const coordinator of coordinators) {
    const { errorCode, transactionStates } = await remote.to(coordinator, listTransactions, filter)
    throwIfError(errorCode, `transactions of broker ${coordinator}`)
    for (let at = 0; at < transactionStates.length; at += ASKED_MAX) {
      const ids = transactionStates.slice(at, at + ASKED_MAX).map(each => each.transactionalId)
      found.push(...(await describe(remote, coordinator, ids)))
    }
  }
  return found
}

async function describe(remote: Remote, coordinator: BrokerId, transactionalIds: string[]): Promise<TransactionInfo[]> {
  const { transactionStates } = await remote.to(coordinator, describeTransactions, { transactionalIds })
  return transactionStates.flatMap(each => {
    const { errorCode, transactionalId, producerId, producerEpoch } = each
    if (errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return []
    throwIfError(errorCode, `transaction ${transactionalId}`)
    return {
      transactionalId,
      coordinator,
      state: each.transactionState,
      producerId,
      producerEpoch,
      startMs: each.transactionStartTimeMs,
      timeoutMs: each.transactionTimeoutMs,
      partitions: each.topics.flatMap(({ topic, partitions }) => partitions.map(partition => ({ topic, partition })))
    }
  })
}

/** Returns the records that have no transaction marker yet. Skips a partition if its leader cannot describe it right
 *  now. */
export async function undecidedIn(
  remote: Remote,
  partitions: readonly LedPartition[]
): Promise<readonly UndecidedRecords[]> {
  const found: UndecidedRecords[][] = []
  for (const leader of new Set(partitions.map(each => each.leader))) {
    const led = partitions.filter(each => each.leader === leader)
    for (let at = 0; at < led.length; at += ASKED_MAX)
      found.push(await askLeader(remote, leader, led.slice(at, at + ASKED_MAX)))
  }
  return found.flat()
}

async function askLeader(
  remote: Remote,
  leader: BrokerId,
  asked: readonly TopicPartition[]
): Promise<UndecidedRecords[]> {
  const topics = Array.from(
    groupedBy(asked, each => each.topic),
    ([name, partitions]) => ({ name, partitionIndexes: [...new Set(partitions.map(each => each.partition))] })
  )
  const found: UndecidedRecords[] = []
  const response = await remote.to(leader, describeProducers, { topics })
  for (const { topic, partition, activeProducers } of flattenNamed(response.topics)) {
    for (const { currentTxnStartOffset: firstOffset, ...producer } of activeProducers) {
      if (firstOffset >= 0) found.push({ topic, partition, leader, firstOffset, ...producer })
    }
  }
  return found
}

/** Takes over the transactional id as a new producer would. The coordinator then aborts an ongoing transaction. */
export async function fence(
  remote: Remote,
  { transactionalId, coordinator, timeoutMs }: TransactionInfo
): Promise<void> {
  await remote.persist(async () => {
    const { errorCode } = await remote.to(coordinator, initProducerId, {
      transactionalId,
      transactionTimeoutMs: timeoutMs
    })
    throwIfError(errorCode, `transaction ${transactionalId}`)
  })
}

/** Writes an abort marker without the coordinator. This is only safe if no coordinator knows the transaction. */
export async function abortRecords(remote: Remote, records: UndecidedRecords): Promise<void> {
  const { topic, partition, leader, producerId, producerEpoch } = records
  const topics = [{ name: topic, partitionIndexes: [partition] }]
  const coordinatorEpoch = Math.max(0, records.coordinatorEpoch)
  const marker = { producerId, producerEpoch, transactionResult: false, coordinatorEpoch, topics }
  const { markers } = await remote.to(leader, writeTxnMarkers, { markers: [marker] })
  const errorCode = markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  throwIfError(errorCode, `topic ${topic}, partition ${partition}`)
}
