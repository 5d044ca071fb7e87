// Appends the idempotent and transactional batches of kafkajs, by sequence-rules.ts. Batches are stored unchanged.
// Followers, also those of Apache Kafka, check no sequence numbers, and continue from the last batch as the leader does.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import * as batches from '../../../../protocol/records/batch.ts'
import { RecordCursor } from '../../../../protocol/records/records.ts'
import type { AppendResult, ProducerBatch, ProducerState } from '../../../../storage/log/log.ts'
import { QUICK_BYTES, refuse } from '../../../../storage/log/write/validate.ts'
import type { Connection } from '../../../net/connection.ts'
import { appendNow } from '../../../partitions/client-appends.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { withCodecInThread } from '../../../partitions/validation-thread.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Client } from '../clients/client.ts'
import { actionFor, hasSameRecords, possibleOriginals, type Route } from './sequence-rules.ts'

/** kafkajs retries this error, and a forwarding broker does not. */
const ASK_AGAIN = refuse(ErrorCode.REQUEST_TIMED_OUT, 'the batch may be older than the last one of its producer')
const GAP = refuse(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, 'an earlier batch of this producer is missing')

const lastRoutes = new WeakMap<ProducerState, Route>()
/** For each connection, the time of its first refusal after this batch. */
const refusals = new WeakMap<ProducerBatch, WeakMap<Connection, number>>()

export function appendIdempotent(
  client: Client,
  partition: Partition,
  batch: Buffer
): AppendResult | Promise<AppendResult> {
  const result = appendNow(partition, batch)
  const producer = partition.log.producers.get(batches.producerId(batch, 0))
  if (producer?.producerEpoch !== batches.producerEpoch(batch, 0) || producer.batches.length === 0) return result
  if (result.kind === 'duplicate') {
    // A transaction that has only just been verified must get its first batch in this turn, before a marker can come.
    if (possibleOriginals(batch, producer).length === 0) return appendNew(client, partition, batch, producer)
    return appendUnlessStored(client, partition, Buffer.from(batch), producer)
  }
  if (result.kind === 'appended') noteRoute(client, producer)
  // A gap fails a transaction, which loses nothing.
  else if (result.errorCode === GAP.errorCode && !batches.isTransactional(batch, 0))
    return appendNew(client, partition, batch, producer)
  return result
}

async function appendUnlessStored(
  client: Client,
  partition: Partition,
  batch: Buffer,
  producer: ProducerState
): Promise<AppendResult> {
  const { leaderEpoch, log } = partition
  const newest = producer.batches.at(-1)
  const { currentTxnFirstOffset } = producer
  const original = await findOriginal(partition, batch, producer, client.broker.clock)
  if (!partition.isLeader || partition.leaderEpoch !== leaderEpoch)
    throw new MoldauError('ERR_NOT_LEADER', `the leadership of ${partition} has changed`)
  if (original !== undefined) {
    const { lastOffset, offsetDelta, timestamp } = original
    const logAppendTimeMs = batches.timestampTypeOf(batch, 0) === 'LogAppendTime' ? timestamp : -1
    return { kind: 'duplicate', baseOffset: lastOffset - offsetDelta, lastOffset, logAppendTimeMs }
  }
  const present = log.producers.get(producer.producerId)
  // Behind a marker, the batch would begin a transaction that no coordinator knows.
  const isOvertaken = present?.batches.at(-1) !== newest || present?.currentTxnFirstOffset !== currentTxnFirstOffset
  return isOvertaken ? ASK_AGAIN : appendNew(client, partition, batch, producer)
}

/** A batch that has been deleted or cannot be read proves nothing, so its retry is stored twice. */
async function findOriginal(
  { log }: Partition,
  batch: Buffer,
  producer: ProducerState,
  clock: Clock
): Promise<ProducerBatch | undefined> {
  for (const suspect of possibleOriginals(batch, producer)) {
    const { lastOffset, offsetDelta } = suspect
    try {
      const read = await log.read(lastOffset - offsetDelta, { maxBytes: 1, upto: lastOffset + 1, minOneMessage: true })
      const [stored] = read.records
      if (stored === undefined || batches.lastOffset(stored, 0) !== lastOffset) continue
      if (hasSameRecords(await quickToRead(stored, clock), await quickToRead(batch, clock), clock.nowMs()))
        return suspect
    } catch (error) {
      if (!isFailure(error)) throw error
    }
  }
  return undefined
}

/** Decompresses a large batch in another thread, and returns any other as it is. */
function quickToRead(batch: Buffer, clock: Clock): Buffer | Promise<Buffer> {
  try {
    new RecordCursor(batch, 0, { maxBytes: QUICK_BYTES })
    return batch
  } catch (error) {
    if (!isFailure(error, 'ERR_TOO_LARGE')) throw error
    return withCodecInThread(Buffer.from(batch), 'none', clock)
  }
}

function appendNew(client: Client, partition: Partition, batch: Buffer, producer: ProducerState): AppendResult {
  if (client.hasLeft) return ASK_AGAIN
  const nowMs = client.broker.clock.monotonicMs()
  const newest = producer.batches.at(-1)!
  const times = refusals.get(newest) ?? new WeakMap<Connection, number>()
  const refusedMs = times.get(client.connection) ?? nowMs
  refusals.set(newest, times.set(client.connection, refusedMs))
  const facts = {
    sequence: batches.baseSequence(batch, 0),
    timestamp: batches.maxTimestamp(batch, 0),
    route: routeOf(client),
    lastRoute: lastRoutes.get(producer),
    refusedForMs: nowMs - refusedMs,
    isOfEndedTransaction: batches.isTransactional(batch, 0) && possibleOriginals(batch, producer).length === 0
  }
  const action = actionFor(facts, producer.batches)
  if (action !== 'append') return action === 'await-gap' ? GAP : ASK_AGAIN
  const result = partition.appendAsLeader(batch, 'client', true, true)
  if (result.kind === 'appended') noteRoute(client, producer)
  return result
}

function noteRoute(client: Client, producer: ProducerState): void {
  if (lastRoutes.get(producer)?.id !== client.connection.id) lastRoutes.set(producer, routeOf(client))
}

function routeOf({ connection }: Client): Route {
  return { id: connection.id, isForwarded: connection.forwardedFor !== null }
}
