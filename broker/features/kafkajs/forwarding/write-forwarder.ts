// Sends the batches of one connection of kafkajs to their leaders, and tries again while a leader moves. The batches for
// one leader that have arrived together go in one request, and later requests do not wait for its response.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { memoryPool } from '../../../../protocol/memory-pool.ts'
import type { BrokerId, TopicPartition } from '../../../../protocol/types.ts'
import { isActive } from '../../../../replication/controller/decision.ts'
import type { WriteResult } from '../../../partitions/produce-checks.ts'
import type { Client } from '../clients/client.ts'
import type { Stamper } from '../clients/stamps.ts'
import { isGateway, keyOf, type Leader, leaderOf, RETRY_MS } from '../clients/surroundings.ts'
import { findCopy } from './copies.ts'
import { OVERTAKEN } from './recent-writers.ts'
import { attempt, isAbandoned, isAwaited, NOT_LEADER, resultOf, TRAVEL_MS, type Write } from './write-attempts.ts'
import { WriteQueue } from './write-queue.ts'
import { retryLimitMs } from './write-rules.ts'

interface PartitionWrites extends TopicPartition {
  readonly queue: WriteQueue<Queued>
  /** True during the pause before a retry. */
  isPaused: boolean
}

interface Queued {
  readonly write: Write
  readonly owner: PartitionWrites
  /** Counts the batches of the connection. */
  readonly number: number
  /** An answered batch of another connection that has to go first, because this one may be a consequence of it. */
  readonly predecessor: Promise<unknown> | undefined
  readonly result: PromiseWithResolvers<WriteResult>
  /** The leader of the latest attempt. */
  leader: Leader
  /** The monotonic time of the first refusal, or of the latest one by a leader that had appended the batch. */
  sinceMs: number
  copyCount: number
  isRetry: boolean
  /** Stays true, because this broker may see the replica in sync before the leader does. */
  hadSpareReplica: boolean
}

type Request = [Queued, ...Queued[]]

const SHARED_BATCHES_MAX = 64
const SHARED_BYTES_MAX = 64 * 1024
const NO_LEADER: Leader = { leader: -1, leaderEpoch: -1, isr: [], replicas: [] }

const goesAlone = ({ write, predecessor }: Queued): boolean => write.copies.length > 0 || predecessor !== undefined

export class WriteForwarder {
  readonly #client: Client
  readonly #partitions = new Map<string, PartitionWrites>()
  /** The partitions that may have a batch to send. */
  #changed = new Set<PartitionWrites>()
  #count = 0

  constructor(client: Client) {
    this.#client = client
  }

  has(partition: TopicPartition): boolean {
    return this.#partitions.get(keyOf(partition))?.queue.isEmpty === false
  }

  /** Takes over a batch that this broker has refused. Returns null if the client has to get that error. */
  add(write: Write, errorCode: number, predecessor: Promise<unknown> | undefined): Promise<WriteResult> | null {
    const { broker } = this.#client
    const { topic, partition } = write
    const leader = leaderOf(broker, topic, partition) ?? NO_LEADER
    const hadSpareReplica = this.#hasSpareReplica(leader)
    if (this.#limitMs(write, errorCode, hadSpareReplica) <= 0) return null
    const sinceMs = broker.clock.monotonicMs()
    if (leader.leader !== broker.nodeId) this.#client.forwardedMs = sinceMs
    const owner = this.#partitions.getOrInsertComputed(keyOf(write), () => ({
      topic,
      partition,
      queue: new WriteQueue(),
      isPaused: false
    }))
    const result = Promise.withResolvers<WriteResult>()
    const number = this.#count++
    const copyCount = write.copies.length
    memoryPool.slabOf(write.records)?.hold()
    owner.queue.add({
      write,
      owner,
      number,
      predecessor,
      result,
      leader,
      sinceMs,
      copyCount,
      isRetry: false,
      hadSpareReplica
    })
    this.#sendSoon(owner)
    return result.promise
  }

  /** The caller finishes first. It may have more batches, or be in the middle of a change of the partition's role. */
  #sendSoon(owner: PartitionWrites): void {
    if (this.#changed.size === 0) void Promise.resolve().then(() => this.#sendChanged())
    this.#changed.add(owner)
  }

  #sendChanged(): void {
    const taken: Queued[] = []
    for (const { topic, partition, queue, isPaused } of this.#changed) {
      const leader = leaderOf(this.#client.broker, topic, partition) ?? NO_LEADER
      for (const each of isPaused ? [] : queue.take(leader.leaderEpoch, goesAlone)) {
        each.leader = leader
        taken.push(each)
      }
    }
    this.#changed = new Set()
    for (const [leader, requests] of this.#requestsByLeader(taken.filter(each => !goesAlone(each)))) {
      const batches = requests.flat()
      const isFresh = batches.every(each => !each.isRetry)
      const stamper = isFresh ? this.#client.stamps.recentStamperFor(leader, batches[0]!.write.sentMs) : null
      if (stamper === null) for (const each of batches) each.owner.queue.holdBack()
      this.#send(leader, requests, stamper)
    }
    for (const each of taken.filter(goesAlone)) this.#settle([each], this.#sendAlone(each))
  }

  /** Each leader gets its batches in the order in which this broker has taken them over. */
  #requestsByLeader(batches: Queued[]): Map<BrokerId, Request[]> {
    const byLeader = new Map<BrokerId, Request[]>()
    for (const batch of batches.sort((one, other) => one.number - other.number)) {
      const requests = byLeader.getOrInsertComputed(batch.leader.leader, () => [])
      const last = requests.at(-1)
      if (last !== undefined && this.#belongTogether(last, batch)) last.push(batch)
      else requests.push([batch])
    }
    return byLeader
  }

  /** Small requests of the client share one. Apache Kafka would keep only one batch for each partition of it. */
  #belongTogether(request: Request, { write, leader }: Queued): boolean {
    const first = request[0].write
    if (request.at(-1)!.write.request === write.request) return true
    if (request.length >= SHARED_BATCHES_MAX || first.isAnswered || write.isAnswered) return false
    return (
      first.request.acks === write.request.acks &&
      first.request.timeoutMs === write.request.timeoutMs &&
      first.request.transactionalId === write.request.transactionalId &&
      request.reduce((sum, each) => sum + each.write.records.length, write.records.length) <= SHARED_BYTES_MAX &&
      isGateway(this.#client.broker, leader.leader)
    )
  }

  #send(leader: BrokerId, requests: readonly Request[], recent: Stamper | null): void {
    const client = this.#client
    const reading = recent ?? client.stamps.stamperFor({ leader, partitions: requests.flat().map(each => each.write) })
    for (const request of requests) {
      const writes = request.map(each => each.write) as [Write, ...Write[]]
      const send = (stamper: Stamper | null) => attempt(client, leader, writes, stamper)
      this.#settle(request, reading instanceof Promise ? reading.then(send) : send(reading))
    }
  }

  async #sendAlone(queued: Queued): Promise<WriteResult[]> {
    const client = this.#client
    const { write } = queued
    await queued.predecessor
    queued.leader = leaderOf(client.broker, write.topic, write.partition) ?? NO_LEADER
    const { leader } = queued.leader
    const stamper = await client.stamps.stamperFor({ leader, partitions: [write] })
    const found = await findCopy(queued.leader, client, write, write.copies)
    if (found === 'missing') return await attempt(client, leader, [write], stamper)
    return [found === 'unknown' ? NOT_LEADER : resultOf(ErrorCode.NONE, found)]
  }

  #settle(request: Request, results: Promise<WriteResult[]>): void {
    results.then(
      all => {
        for (const [at, queued] of request.entries()) this.#take(queued, all[at]!)
      },
      error => {
        for (const queued of request) {
          queued.owner.queue.failed(queued, false)
          this.#end(queued).reject(error)
        }
      }
    )
  }

  #take(queued: Queued, result: WriteResult): void {
    const { owner, leader } = queued
    if (result.errorCode === ErrorCode.NONE) {
      owner.queue.succeeded(queued, leader.leaderEpoch)
      this.#end(queued).resolve(result)
      return
    }
    const errorCode = leader === NO_LEADER ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : result.errorCode
    const isRetried = this.#isToRetry(queued, errorCode)
    owner.queue.failed(queued, isRetried)
    if (isRetried) this.#pause(owner)
    else this.#end(queued).resolve(errorCode === OVERTAKEN ? NOT_LEADER : { ...result, errorCode })
  }

  #end({ write, owner, result }: Queued): Queued['result'] {
    memoryPool.letGo(write.records)
    if (owner.queue.isBlank) this.#partitions.delete(keyOf(owner))
    else if (!owner.queue.isEmpty) this.#sendSoon(owner)
    return result
  }

  #pause(owner: PartitionWrites): void {
    if (owner.isPaused) return
    owner.isPaused = true
    this.#client.broker.clock.after(RETRY_MS, () => {
      owner.isPaused = false
      this.#sendSoon(owner)
    })
  }

  #isToRetry(queued: Queued, errorCode: number): boolean {
    const { broker } = this.#client
    const { write } = queued
    const nowMs = broker.clock.monotonicMs()
    // The leader may have waited long for its followers. That time must not be missing for the search of its copy.
    if (write.copies.length > queued.copyCount) queued.sinceMs = nowMs
    queued.copyCount = write.copies.length
    queued.isRetry = true
    queued.hadSpareReplica ||= this.#hasSpareReplica(leaderOf(broker, write.topic, write.partition) ?? NO_LEADER)
    return nowMs - queued.sinceMs < this.#limitMs(write, errorCode, queued.hadSpareReplica)
  }

  #limitMs(write: Write, errorCode: number, hasSpareReplica: boolean): number {
    const client = this.#client
    const { topic, partition, request } = write
    if (isAbandoned(client, write)) return 0
    const { broker } = client
    const { leader = broker.nodeId, isr = [] } = leaderOf(broker, topic, partition) ?? {}
    if (!client.canReach(leader)) return 0
    const ofError = retryLimitMs({
      errorCode,
      isUnawaited: !isAwaited(write),
      isTopicKnown: broker.metadata.image.topicsByName.has(topic),
      hasSuccessor: isr.some(id => id !== broker.nodeId),
      hasSpareReplica,
      isTransactional: request.transactionalId !== null
    })
    return Math.min(ofError, Math.max(request.timeoutMs, TRAVEL_MS))
  }

  #hasSpareReplica({ isr, replicas }: Leader): boolean {
    const { brokers } = this.#client.broker.metadata.image
    return replicas.some(id => !isr.includes(id) && isActive(brokers.get(id)))
  }
}
