// All that the Produce handler asks of the rest of the broker. startup/assemble.ts provides the answers. For an ordinary
// client and topic, they are false, NONE and null. This file contains only types.
import type { produce } from '../../protocol/messages/produce.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import type { LeaderEpoch, Offset } from '../../protocol/types.ts'
import type { RequestContext } from '../net/request-context.ts'
import type { AppendValid, BatchCheck } from './client-appends.ts'
import type { Partition } from './partition/partition.ts'

export type ProduceRequest = RequestOf<typeof produce>
export type PartitionRequest = ProduceRequest['topicData'][number]['partitionData'][number]
export type PartitionResponse = ResponseOf<typeof produce>['responses'][number]['partitionResponses'][number]
export type WriteResult = Pick<PartitionResponse, 'errorCode' | 'baseOffset' | 'logAppendTimeMs' | 'logStartOffset'>

export interface ProduceChecks {
  /** Whether the client may have divided its keys by a number of partitions that the topic does not have. */
  hasOutdatedMetadata(request: ProduceRequest, context: RequestContext): boolean
  /** Notes who writes. Returns an error code for a batch that later writes of its application have overtaken. */
  admit(partition: Partition, batch: Buffer, context: RequestContext): number
  /** The check of keys and values that the topic asks for. */
  contentCheckOf(partition: Partition): BatchCheck | null
  /** Null for a client that finds a new leader by itself. */
  forwardingOf(request: ProduceRequest, context: RequestContext, timeoutMs: number): Forwarding | null
}

/** Sends the batches of one request to their leaders, in place of the client. A response identifies its batch. */
export interface Forwarding {
  readonly holdsBatches: boolean
  /** Whether nobody would send a batch again after an error. */
  readonly isLastAttempt: boolean
  /** Called before the log changes the batch. Returns true if it has to follow batches that are being forwarded. */
  keep(response: PartitionResponse, topic: string, sent: PartitionRequest, isLeader: boolean): boolean
  /** An append that does not repeat what a former leader has appended, and takes no other records for a duplicate. */
  appendOf(sent: PartitionRequest): AppendValid
  /** Called when the leadership has ended before the commit, while the response still has the offsets of the append. */
  noteUncommitted(response: PartitionResponse, leaderEpoch: LeaderEpoch, endOffset: Offset): void
  /** Called when a batch with acks=0 or 1 has succeeded. The leadership may still end before the commit. */
  watch(response: PartitionResponse, partition: Partition, leaderEpoch: LeaderEpoch, endOffset: Offset): void
  /** Null if the batch has succeeded, or if the client has to get the error. */
  forward(response: PartitionResponse): Promise<WriteResult> | null
}
