// Passes batches of kafkajs on to the leader of their partition. The client gets the leader's response, so an
// acknowledgement means what it always does. The batches of one connection for one partition keep their order. Their
// requests count against the memory of the connection until they are answered.

import { LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { LeaderEpoch, Offset, TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { CONSUMER } from '../../partitions/local-replica.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Client } from '../clients/client.ts'
import { keyOf, type Leader, leaderOf, RETRY_MS } from '../clients/surroundings.ts'
import { retryLimitMs } from './write-rules.ts'

type PartitionResponse = ResponseOf<typeof produce>['responses'][number]['partitionResponses'][number]
export type WriteResult = Pick<PartitionResponse, 'errorCode' | 'baseOffset' | 'logAppendTimeMs' | 'logStartOffset'>

export interface Write extends TopicPartition {
  readonly request: Pick<RequestOf<typeof produce>, 'transactionalId' | 'acks' | 'timeoutMs'>
  /** A copy of the batch as the client has sent it. */
  readonly records: Buffer
  /** True if nobody waits for the result, so that the sender will not try again. */
  readonly isAnswered?: boolean
  /** Set if this broker has appended the batch as the leader, and a second copy would not be seen as a duplicate. */
  appended: { readonly leaderEpoch: LeaderEpoch; readonly endOffset: Offset; readonly result: WriteResult } | null
}

interface Queued {
  readonly write: Write
  readonly sinceMs: number
  readonly resolve: (result: WriteResult) => void
  readonly reject: (error: unknown) => void
}

const refusal = (errorCode: number): WriteResult => ({
  errorCode,
  baseOffset: -1,
  logAppendTimeMs: -1,
  logStartOffset: -1
})
const NOT_LEADER = refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER)
/** The first version of ListOffsets with the current leader epoch. */
const LISTS_WITH_EPOCH = 4
/** The leader has the time that the client allows, and this much more for the way. */
const TRAVEL_MS = 2000

/** The limit on copies of batches whose requests are answered. Each also has about 1 KiB of objects. */
const WATCHED_BYTES_MAX = 16 * 1024 * 1024
const WATCH_BYTES = 1024

export class ForwardedWrites {
  readonly #queues = new Map<Client, Map<string, Set<Queued>>>()
  #watchedBytes = 0

  /** The clients with batches in progress, also those whose connection has ended. */
  get clients(): Client[] {
    return [...this.#queues.keys()]
  }

  /** Whether a batch would overtake earlier ones if this broker appended it. */
  hasEarlier(client: Client, write: Write): boolean {
    return this.#queues.get(client)?.has(keyOf(write)) === true
  }

  /** Takes over a batch that this broker has refused. Returns null if the client has to get that error. */
  retry(client: Client, write: Write, errorCode: number): Promise<WriteResult> | null {
    if (limitMs(client, write, errorCode) <= 0) return null
    const { topic, partition } = write
    const atMs = client.broker.clock.monotonicMs()
    if (leaderOf(client.broker, topic, partition)) client.forwarded.set(keyOf(write), { topic, partition, atMs })
    const queues = this.#queues.get(client) ?? new Map<string, Set<Queued>>()
    const queue = queues.get(keyOf(write)) ?? new Set<Queued>()
    const isRunning = queues.has(keyOf(write))
    this.#queues.set(client, queues.set(keyOf(write), queue))
    return new Promise((resolve, reject) => {
      queue.add({ write, sinceMs: atMs, resolve, reject })
      if (!isRunning) void this.#run(client, write, queue)
    })
  }

  /** With acks=0 or 1, the client does not wait for the followers. If the leader moves before they have the batch, it
   *  is passed on all the same. */
  watch(client: Client, write: Write, partition: Partition, endOffset: Offset): void {
    const bytes = write.records.length + WATCH_BYTES
    if (this.#watchedBytes + bytes > WATCHED_BYTES_MAX) return
    this.#watchedBytes += bytes
    const release = (): void => {
      this.#watchedBytes -= bytes
    }
    // The whole request would keep its frame in memory.
    const { transactionalId, acks, timeoutMs } = write.request
    const kept = { ...write, isAnswered: true, request: { transactionalId, acks, timeoutMs } }
    const done = (errorCode: number): void => {
      const result = errorCode === ErrorCode.NONE ? null : this.retry(client, kept, errorCode)
      if (result === null) release()
      else void result.finally(release)
    }
    partition.whenCommitted(endOffset, { done })
  }

  /** A broker that is becoming the leader could refuse one batch and append the next. So batches go one at a time
   *  until the leader of the current epoch has accepted one. */
  async #run(client: Client, { topic, partition }: TopicPartition, queue: Set<Queued>): Promise<void> {
    const { broker } = client
    let acceptingEpoch: LeaderEpoch | undefined
    try {
      // The caller may be in the middle of a change of the partition's role.
      await Promise.resolve()
      while (queue.size > 0) {
        const leader = leaderOf(broker, topic, partition)
        const all = [...queue]
        const isAccepting = leader !== undefined && leader.leaderEpoch === acceptingEpoch
        const round = isAccepting && all.every(each => each.write.appended === null) ? all : all.slice(0, 1)
        const codes = await Promise.all(round.map(each => advance(client, each, leader, queue)))
        acceptingEpoch = codes.every(code => code === ErrorCode.NONE) ? leader?.leaderEpoch : undefined
        if (round.some(each => queue.has(each))) await pause(broker.clock, RETRY_MS)
      }
    } catch (error) {
      for (const each of queue) each.reject(error)
    }
    client.wroteMs = broker.clock.monotonicMs()
    const queues = this.#queues.get(client)
    queues?.delete(keyOf({ topic, partition }))
    if (queues?.size === 0) this.#queues.delete(client)
  }
}

function limitMs(
  client: Client,
  { topic, partition, request, appended, isAnswered }: Write,
  errorCode: number
): number {
  if (client.isForwarded && appended === null && !isAnswered) return 0
  const { broker } = client
  const { leader = broker.nodeId, isr = [] } = leaderOf(broker, topic, partition) ?? {}
  if (!client.canReach(leader)) return 0
  const hasSuccessor = isr.some(id => id !== broker.nodeId)
  const isTopicKnown = broker.metadata.image.topicsByName.has(topic)
  const ofError = retryLimitMs({
    errorCode,
    isTopicKnown,
    hasSuccessor,
    isTransactional: request.transactionalId !== null
  })
  return Math.min(ofError, Math.max(request.timeoutMs, TRAVEL_MS))
}

/** Tries a batch once, and takes it from the queue if the result is final. */
async function advance(
  client: Client,
  queued: Queued,
  leader: Leader | undefined,
  queue: Set<Queued>
): Promise<number> {
  const { write, sinceMs, resolve } = queued
  const result = leader ? await attempt(client, write, leader) : refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (client.broker.clock.monotonicMs() - sinceMs >= limitMs(client, write, result.errorCode)) {
    queue.delete(queued)
    resolve(result)
  }
  return result.errorCode
}

async function attempt(client: Client, write: Write, leader: Leader): Promise<WriteResult> {
  const { topic, partition, records, appended } = write
  if (appended !== null) {
    const state = await stateAt(leader, client, write, appended)
    if (state !== 'missing') return state === 'committed' ? appended.result : NOT_LEADER
    write.appended = null
  }
  if (client.isForwarded && !write.isAnswered) return NOT_LEADER
  const { transactionalId, acks, timeoutMs } = write.request
  const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
  // With acks=0 this broker would not learn of a refusal.
  const request = { transactionalId, acks: acks === 0 ? 1 : acks, timeoutMs, topicData }
  const response = await client.ask(leader.leader, produce, request, { timeoutMs: Math.max(0, timeoutMs) + TRAVEL_MS })
  return response?.responses[0]?.partitionResponses[0] ?? NOT_LEADER
}

/** Whether the new leader has a batch that this broker has appended. An offset never gets other bytes in the same
 *  leader epoch, so it has the batch if that epoch reaches far enough in its log (KIP-101). */
async function stateAt(
  { leader, leaderEpoch: currentLeaderEpoch }: Leader,
  client: Client,
  { topic, partition }: TopicPartition,
  { leaderEpoch, endOffset }: NonNullable<Write['appended']>
): Promise<'committed' | 'missing' | 'unknown'> {
  const epochs = await client.ask(leader, offsetForLeaderEpoch, {
    topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch }] }]
  })
  const epoch = epochs?.topics[0]?.partitions[0]
  if (epoch?.errorCode !== ErrorCode.NONE) return 'unknown'
  if (epoch.leaderEpoch !== leaderEpoch || epoch.endOffset < endOffset) return 'missing'
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, currentLeaderEpoch, timestamp: LATEST }] }]
  const ends = await client.ask(leader, listOffsets, { replicaId: CONSUMER, topics }, { version: LISTS_WITH_EPOCH })
  const end = ends?.topics[0]?.partitions[0]
  return end?.errorCode === ErrorCode.NONE && end.offset >= endOffset ? 'committed' : 'unknown'
}
