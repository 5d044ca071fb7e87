// One attempt to have the leader append batches of kafkajs.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, NO_PRODUCER_ID, producerId } from '../../../../protocol/records/batch.ts'
import type { RequestOf } from '../../../../protocol/schema.ts'
import type { BrokerId, TopicPartition } from '../../../../protocol/types.ts'
import type { PartitionRequest, WriteResult } from '../../../partitions/produce-checks.ts'
import type { Client } from '../clients/client.ts'
import { PATIENCE_MS } from '../clients/order-rules.ts'
import type { Stamper } from '../clients/stamps.ts'
import { FORWARDED_PRODUCE_VERSION } from '../clients/versions.ts'
import { GAP_MS } from '../failover/sequence-rules.ts'
import type { Copy } from './copies.ts'
import { OVERTAKEN } from './recent-writers.ts'

export interface Write extends TopicPartition {
  readonly request: Pick<RequestOf<typeof produce>, 'transactionalId' | 'acks' | 'timeoutMs'>
  /** The batch as the client has sent it. It may be pooled memory. */
  readonly records: Buffer
  /** The earliest time at which the client may have sent it. */
  readonly sentMs: number
  /** When its request is answered with a timeout. */
  readonly deadlineMs: number
  /** True if nobody waits for the result, so that the sender will not try again. */
  readonly isAnswered: boolean
  readonly isPlain: boolean
  /** Where this and other brokers have appended the batch. Empty for a batch with a producer id. */
  copies: readonly Copy[]
}

export const refusal = (errorCode: number): WriteResult => ({
  errorCode,
  baseOffset: -1,
  logAppendTimeMs: -1,
  logStartOffset: -1
})
export const NOT_LEADER = refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER)
/** The leader has the time that the client allows, and this much more for the way. */
export const TRAVEL_MS = 2000

/** True if the client has waited for the result, and cannot get it any more. */
export function isAbandoned(client: Client, write: Write): boolean {
  return isAwaited(write) && (client.hasLeft || client.broker.clock.monotonicMs() >= write.deadlineMs)
}

export function isAwaited({ isAnswered, request }: Write): boolean {
  return !isAnswered && request.acks !== 0
}

/** Sends the writes in one request, which leaves before this function returns. It has the options and the times of the
 *  first, which is the oldest. The results are in the order of the writes. */
export async function attempt(
  client: Client,
  leader: BrokerId,
  writes: readonly [Write, ...Write[]],
  stamper: Stamper | null
): Promise<WriteResult[]> {
  const [first] = writes
  if (stamper === null || isAbandoned(client, first)) return writes.map(() => NOT_LEADER)
  const { sentMs, isAnswered, deadlineMs } = first
  const { transactionalId, acks, timeoutMs } = first.request
  // A leader may make an idempotent batch wait for a missing one, and must not refuse it for that delay.
  const usualMs = first.isPlain ? PATIENCE_MS : PATIENCE_MS + GAP_MS
  const patienceMs = isAnswered && acks === 0 ? 0 : Math.floor(Math.min(usualMs, deadlineMs - sentMs))
  const stamp = stamper({ sentMs, patienceMs, isAcknowledged: isAnswered && acks !== 0 })
  // A leader that checks no stamps cannot tell whether the client has moved on.
  if (!stamp && (isAnswered || client.broker.clock.monotonicMs() - sentMs >= PATIENCE_MS))
    return writes.map(() => refusal(OVERTAKEN))
  const topicData = topicDataOf(writes, leader === client.broker.nodeId)
  // With acks=0 this broker would not learn of a refusal.
  const request = { transactionalId, acks: acks === 0 ? 1 : acks, timeoutMs, topicData }
  const response = await client.ask({ leader, partitions: writes }, produce, request, {
    stamp,
    version: FORWARDED_PRODUCE_VERSION,
    timeoutMs: Math.max(0, timeoutMs) + TRAVEL_MS
  })
  const answers = response?.responses.flatMap(each => each.partitionResponses.map(answer => ({ each, answer }))) ?? []
  return writes.map((write, at) => {
    const isSame = ({ each, answer }: (typeof answers)[number]) =>
      answer.index === write.partition && each.name === write.topic
    // Apache Kafka, and a refusal by ACLs, may answer in another order.
    const answer = (answers[at] && isSame(answers[at]) ? answers[at] : answers.find(isSame))?.answer
    if (answer === undefined) return NOT_LEADER
    if (answer.copies.length > 0) write.copies = answer.copies
    return resultOf(answer.errorCode, answer)
  })
}

/** A log changes the batches that it appends, so this broker's own log gets a copy. */
function topicDataOf(writes: readonly Write[], isForOwnLog: boolean) {
  const topicData: { name: string; partitionData: PartitionRequest[] }[] = []
  for (const { topic, partition, records, copies } of writes) {
    if (topicData.at(-1)?.name !== topic) topicData.push({ name: topic, partitionData: [] })
    const batch = { index: partition, records: isForOwnLog ? Buffer.from(records) : records, copies: [...copies] }
    topicData.at(-1)!.partitionData.push(batch)
  }
  return topicData
}

export function resultOf(
  errorCode: number,
  { baseOffset, logAppendTimeMs, logStartOffset }: Omit<WriteResult, 'errorCode'>
): WriteResult {
  return { errorCode, baseOffset, logAppendTimeMs, logStartOffset }
}

/** Whether the batch has no producer id, so that a leader would not recognise it as a duplicate. */
export function isPlain(records: Buffer): boolean {
  return records.length >= BATCH_HEADER_BYTES && producerId(records, 0) === NO_PRODUCER_ID
}
