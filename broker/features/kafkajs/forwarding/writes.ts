// Passes batches of kafkajs on to the leader of their partition. The client gets the leader's response, so an
// acknowledgement means what it always does. The batches of one connection for one partition keep their order. Their
// requests count against the memory of the connection until they are answered. clients/order-rules.ts keeps a batch from being
// appended behind what its application has written since.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, NO_PRODUCER_ID, producerId } from '../../../../protocol/records/batch.ts'
import type { RequestOf } from '../../../../protocol/schema.ts'
import type { LeaderEpoch, Offset, TopicPartition } from '../../../../protocol/types.ts'
import { isActive } from '../../../../replication/controller/decision.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { roleOf } from '../../../coordination/while-leader.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { WriteResult } from '../../../partitions/produce-checks.ts'
import type { Client } from '../clients/client.ts'
import { PATIENCE_MS } from '../clients/order-rules.ts'
import type { Stamper } from '../clients/stamps.ts'
import { keyOf, type Leader, leaderOf, RETRY_MS } from '../clients/surroundings.ts'
import { PRODUCE_VERSION, PRODUCE_WITH_COPIES } from '../clients/versions.ts'
import { type Copy, findCopy } from './copies.ts'
import { OVERTAKEN } from './recent-writers.ts'
import { retryLimitMs } from './write-rules.ts'

export interface Write extends TopicPartition {
  readonly request: Pick<RequestOf<typeof produce>, 'transactionalId' | 'acks' | 'timeoutMs'>
  /** A copy of the batch as the client has sent it. */
  readonly records: Buffer
  /** The earliest time at which the client may have sent it. */
  readonly sentMs: number
  /** When its request is answered with a timeout. */
  readonly deadlineMs: number
  /** True if nobody waits for the result, so that the sender will not try again. */
  readonly isAnswered?: boolean
  /** Where this and other brokers have appended the batch. Empty for a batch with a producer id. */
  copies: readonly Copy[]
}

interface Queued {
  readonly write: Write
  /** The monotonic time of the first refusal, or of the latest one by a leader that had appended the batch. */
  sinceMs: number
  /** Stays true, because this broker may see the replica in sync before the leader does. */
  hadSpareReplica: boolean
  /** An answered batch of another connection that has to go first, because this one may be a consequence of it. */
  readonly predecessor: Promise<unknown> | undefined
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
/** The leader has the time that the client allows, and this much more for the way. */
const TRAVEL_MS = 2000

/** The limit on copies of batches whose requests are answered. Each also has about 1 KiB of objects. */
const WATCHED_BYTES_MAX = 16 * 1024 * 1024
const WATCH_BYTES = 1024

export class ForwardedWrites {
  readonly #queues = new Map<Client, Map<string, Set<Queued>>>()
  /** For each partition, the last answered batch in any queue. */
  readonly #lastAnswered = new Map<string, { readonly client: Client; readonly ended: Promise<unknown> }>()
  #watchedBytes = 0

  /** The clients with batches in progress, also those whose connection has ended. */
  get clients(): Client[] {
    return [...this.#queues.keys()]
  }

  /** Whether a batch would overtake earlier ones if this broker appended it. */
  hasEarlier(client: Client, write: Write): boolean {
    return (
      this.#queues.size > 0 && (this.#queues.get(client)?.has(keyOf(write)) || this.#lastAnswered.has(keyOf(write)))
    )
  }

  /** Takes over a batch that this broker has refused. Returns null if the client has to get that error. */
  retry(client: Client, write: Write, errorCode: number): Promise<WriteResult> | null {
    const hadSpareReplica = findsSpareReplica(client, write)
    if (limitMs(client, write, errorCode, hadSpareReplica) <= 0) return null
    const { topic, partition } = write
    const atMs = client.broker.clock.monotonicMs()
    if (leaderOf(client.broker, topic, partition)?.leader !== client.broker.nodeId) client.forwardedMs = atMs
    const queues = this.#queues.get(client) ?? new Map<string, Set<Queued>>()
    const queue = queues.get(keyOf(write)) ?? new Set<Queued>()
    const isRunning = queues.has(keyOf(write))
    this.#queues.set(client, queues.set(keyOf(write), queue))
    const last = this.#lastAnswered.get(keyOf(write))
    const predecessor = last?.client === client ? undefined : last?.ended
    const result = new Promise<WriteResult>((resolve, reject) => {
      queue.add({ write, sinceMs: atMs, hadSpareReplica, predecessor, resolve, reject })
    })
    if (write.isAnswered) this.#noteAnswered(client, keyOf(write), result)
    if (!isRunning) void this.#run(client, write, queue)
    return result
  }

  #noteAnswered(client: Client, key: string, result: Promise<WriteResult>): void {
    const forget = (): void => {
      if (this.#lastAnswered.get(key)?.ended === ended) this.#lastAnswered.delete(key)
    }
    const ended: Promise<void> = result.then(forget, forget)
    this.#lastAnswered.set(key, { client, ended })
  }

  /** With acks=0 or 1, the client does not wait for the followers. If the leader moves before they have the batch, it
   *  is passed on, unless it has been overtaken. */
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
      while (queue.size > 0) {
        const all = [...queue]
        // This also lets the caller finish, which may be in the middle of a change of the partition's role.
        await all[0]?.predecessor
        const leader = leaderOf(broker, topic, partition)
        const stamper = await client.stamps.stamperFor(roleOf(broker, topic, partition))
        const isAccepting = leader !== undefined && leader.leaderEpoch === acceptingEpoch
        const areIndependent = all.every(
          queued => queued.write.copies.length === 0 && queued.predecessor === all[0]?.predecessor
        )
        const round = isAccepting && areIndependent ? all : all.slice(0, 1)
        const codes = await Promise.all(round.map(queued => advance(client, queued, { leader, stamper }, queue)))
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

/** True if the client has waited for the result, and cannot get it any more. */
function isAbandoned(client: Client, { isAnswered, request, deadlineMs }: Write): boolean {
  return !isAnswered && request.acks !== 0 && (client.hasLeft || client.broker.clock.monotonicMs() >= deadlineMs)
}

function limitMs(client: Client, write: Write, errorCode: number, hasSpareReplica: boolean): number {
  const { topic, partition, request, isAnswered } = write
  if (isAbandoned(client, write)) return 0
  // The broker that has sent the batch gets the refusal with the copies, and goes on with them.
  if (client.isForwarded && !isAnswered) return 0
  const { broker } = client
  const { leader = broker.nodeId, isr = [] } = leaderOf(broker, topic, partition) ?? {}
  if (!client.canReach(leader)) return 0
  const hasSuccessor = isr.some(id => id !== broker.nodeId)
  const isTopicKnown = broker.metadata.image.topicsByName.has(topic)
  const ofError = retryLimitMs({
    errorCode,
    isUnawaited: isAnswered || request.acks === 0,
    isTopicKnown,
    hasSuccessor,
    hasSpareReplica,
    isTransactional: request.transactionalId !== null
  })
  return Math.min(ofError, Math.max(request.timeoutMs, TRAVEL_MS))
}

function findsSpareReplica({ broker }: Client, { topic, partition }: TopicPartition): boolean {
  const { isr = [], replicas = [] } = leaderOf(broker, topic, partition) ?? {}
  return replicas.some(id => !isr.includes(id) && isActive(broker.metadata.image.brokers.get(id)))
}

/** Tries a batch once, and takes it from the queue if the result is final. */
async function advance(
  client: Client,
  queued: Queued,
  { leader, stamper }: { readonly leader: Leader | undefined; readonly stamper: Stamper | null },
  queue: Set<Queued>
): Promise<number> {
  const { write, resolve } = queued
  const copyCount = write.copies.length
  const result = leader ? await attempt(client, write, leader, stamper) : refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  const nowMs = client.broker.clock.monotonicMs()
  // The leader may have waited long for its followers. That time must not be missing for the search of its copy.
  if (write.copies.length > copyCount) queued.sinceMs = nowMs
  // No leader can be reached, and an error could make kafkajs drop the batch.
  if (client.broker.health.isolation === 'short') queued.sinceMs = nowMs
  queued.hadSpareReplica ||= findsSpareReplica(client, write)
  if (nowMs - queued.sinceMs >= limitMs(client, write, result.errorCode, queued.hadSpareReplica)) {
    queue.delete(queued)
    resolve(result.errorCode === OVERTAKEN ? NOT_LEADER : result)
  }
  return result.errorCode
}

async function attempt(client: Client, write: Write, leader: Leader, stamper: Stamper | null): Promise<WriteResult> {
  const { topic, partition, records, copies } = write
  if (copies.length > 0) {
    const found = await findCopy(leader, client, write, copies)
    if (found === 'unknown') return NOT_LEADER
    if (found !== 'missing') return resultOf(ErrorCode.NONE, found)
  }
  if (stamper === null || isAbandoned(client, write)) return NOT_LEADER
  const { transactionalId, acks, timeoutMs } = write.request
  const { sentMs, isAnswered = false } = write
  const patienceMs = acks === 0 ? 0 : Math.floor(Math.min(PATIENCE_MS, write.deadlineMs - sentMs))
  const stamp = stamper({ sentMs, patienceMs, isAcknowledged: isAnswered && acks !== 0 })
  // A leader that checks no stamps cannot tell whether the client has moved on.
  if (!stamp && (isAnswered || client.broker.clock.monotonicMs() - sentMs >= PATIENCE_MS)) return refusal(OVERTAKEN)
  const topicData = [{ name: topic, partitionData: [{ index: partition, records, copies: [...copies] }] }]
  // With acks=0 this broker would not learn of a refusal.
  const request = { transactionalId, acks: acks === 0 ? 1 : acks, timeoutMs, topicData }
  const response = await client.ask({ leader: leader.leader, partitions: [write] }, produce, request, {
    stamp,
    version: isPlain(records) ? PRODUCE_WITH_COPIES : PRODUCE_VERSION,
    timeoutMs: Math.max(0, timeoutMs) + TRAVEL_MS
  })
  const answer = response?.responses[0]?.partitionResponses[0]
  if (answer === undefined) return NOT_LEADER
  if (answer.copies.length > 0) write.copies = answer.copies
  return resultOf(answer.errorCode, answer)
}

function resultOf(
  errorCode: number,
  { baseOffset, logAppendTimeMs, logStartOffset }: Omit<WriteResult, 'errorCode'>
): WriteResult {
  return { errorCode, baseOffset, logAppendTimeMs, logStartOffset }
}

/** Whether the batch has no producer id, so that a leader would not recognise it as a duplicate. */
export function isPlain(records: Buffer): boolean {
  return records.length >= BATCH_HEADER_BYTES && producerId(records, 0) === NO_PRODUCER_ID
}
