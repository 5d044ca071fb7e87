// Brings each batch to the leader of its partition, and repeats exactly those that were not confirmed. kafkajs keeps
// account by broker: it omits a partition that has moved to a broker which has answered, and after any error it takes
// back the sequence numbers of batches that are stored.
import type { Logger, RecordMetadata } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { pause } from '../../pause.ts'
import { byTopic, keyOf, type Place } from '../by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { MAIN, through, withErrors } from '../cluster/connections.ts'
import { compressing, isOwnCodec } from '../codecs.ts'
import { errorOf, type Failure, type Identity, type ProduceResponse } from '../internals.ts'
import { ignore, isRetriable, type Patience, pauseMsAfter, Shared, whileSilent } from '../waiting.ts'
import { aloneKindOf, type Batch, bytesOf, type Part, PartitionQueue } from './partition-queue.ts'

/** Where an idempotent producer gets its id. */
export interface Identities {
  readonly transactionalId?: string
  /** The identity under which new batches for these partitions are written. */
  writingTo(places: Place[]): Promise<Identity>
  /** The next sequence number of a partition is not known. A guess could make the leader drop new records as repeated. */
  retire(identity: Identity, cause: Error): void
}

export interface Surroundings {
  readonly cluster: Cluster
  readonly patience: Patience
  readonly logger: Logger
}

const REQUEST_BYTES = 1024 * 1024
const FORGOTTEN = ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID']
const STORED: number[] = [ErrorCode.NONE, ErrorCode.DUPLICATE_SEQUENCE_NUMBER]

export class Delivery {
  readonly #with: Surroundings
  readonly #identities: Identities | undefined
  readonly #queues = new Map<string, PartitionQueue>()
  readonly #due = new Set<PartitionQueue>()
  readonly #rest = new Shared<string, void>()

  constructor(surroundings: Surroundings, identities: Identities | undefined) {
    this.#with = surroundings
    this.#identities = identities
  }

  add(place: Place, part: Part): void {
    const key = keyOf(place)
    const queue = this.#queues.get(key) ?? new PartitionQueue(place)
    this.#queues.set(key, queue)
    queue.add(part)
    this.#wake(queue)
  }

  #wake(queue: PartitionQueue): void {
    if (queue.waiting.length === 0) return
    if (this.#due.size === 0) void Promise.resolve().then(() => this.#dispatch())
    this.#due.add(queue)
  }

  #dispatch(): void {
    while (this.#due.size > 0) {
      const batches: Batch[] = []
      for (const queue of this.#due) {
        const leader = this.#with.cluster.leaderOf(queue)
        const mayOverlap = this.#identities === undefined && !queue.isFailing && queue.leader === leader
        if (queue.waiting.length === 0 || queue.isResting || (queue.inFlight > 0 && !mayOverlap))
          this.#due.delete(queue)
        else batches.push(queue.take(leader))
      }
      const requestOf = ({ queue, topic, kind, stamp }: Batch): string =>
        `${queue.leader ?? `no ${topic}`} ${kind} ${stamp?.identity.getProducerId()}`
      for (const together of [...groupedBy(batches, requestOf).values()].flatMap(inRequests))
        void this.#deliver(together)
    }
  }

  async #deliver(batches: Batch[]): Promise<void> {
    const { send } = batches[0]!.parts[0]!
    const results = new Map<string, RecordMetadata>()
    let failure: Failure | undefined
    try {
      for (const { topicName, partitions } of (await this.#request(batches))?.topics ?? []) {
        for (const each of partitions)
          results.set(keyOf({ topic: topicName, partition: each.partition }), { topicName, ...each })
      }
    } catch (error) {
      failure = error as Failure
    }
    for (const batch of batches) {
      const result = results.get(keyOf(batch))
      const code = result?.errorCode ?? (send.acks === 0 ? ErrorCode.NONE : ErrorCode.NETWORK_EXCEPTION)
      batch.queue.inFlight--
      if (failure)
        this.#fail(
          batch,
          failure,
          batches.some(each => each.parts.some(part => part.send !== send))
        )
      else if (STORED.includes(code)) batch.queue.confirm(batch, result && { ...result, errorCode: ErrorCode.NONE })
      else this.#fail(batch, errorOf(code), batch.parts.length > 1)
      this.#wake(batch.queue)
    }
  }

  async #request(batches: Batch[]): Promise<ProduceResponse | undefined> {
    const { cluster } = this.#with
    const first = batches[0]!
    const nodeId = first.queue.leader
    if (nodeId === undefined) {
      await cluster.learn([first.topic])
      throw errorOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    }
    const identity = first.stamp?.identity ?? (await this.#identities?.writingTo(batches))
    if (identity !== undefined) for (const batch of batches) batch.queue.stamp(batch, identity)
    const { acks, timeout, compression } = first.parts[0]!.send
    const isOwn = isOwnCodec(compression)
    const request = {
      acks,
      timeout,
      compression: isOwn ? 0 : compression,
      transactionalId: this.#identities?.transactionalId,
      producerId: identity?.getProducerId(),
      producerEpoch: identity?.getProducerEpoch(),
      topicData: byTopic(batches.map(contentOf))
    }
    const leader = cluster.listedBroker(nodeId)
    const response = cluster
      .findBroker({ nodeId })
      .then(broker =>
        through(broker, each => withErrors(isOwn ? compressing(each, compression) : each)).produce(request)
      )
    return whileSilent(response, async isWaiting => {
      await cluster.refreshIfOlder()
      if (isWaiting() && batches.some(each => cluster.leaderOf(each) !== nodeId)) leader?.connectionPool.cut(MAIN)
    })
  }

  /** With `isShared`, the error may be the fault of another send. */
  #fail(batch: Batch, error: Failure, isShared: boolean): void {
    const { queue, stamp } = batch
    const isForgotten = stamp !== undefined && FORGOTTEN.includes(error.type ?? '')
    if (isForgotten) this.#identities?.retire(stamp.identity, error)
    if (isForgotten && this.#identities?.transactionalId === undefined) {
      // The leader has neither this batch nor the one before it, for example because the topic was created again.
      Object.assign(batch, { stamp: undefined, isInDoubt: false })
      this.#repeat(batch, Object.assign(error, { retriable: true }))
      return
    }
    // Even NOT_LEADER_OR_FOLLOWER can follow an append that the next leader keeps.
    batch.isInDoubt ||= stamp !== undefined && (isRetriable(error) || error.type === 'UNKNOWN')
    if (isRetriable(error)) this.#repeat(batch, error)
    else if (isShared && batch.kind !== aloneKindOf(batch)) queue.separate(batch, error.type === 'MESSAGE_TOO_LARGE')
    else this.#giveUp(batch, error)
  }

  #repeat(batch: Batch, error: Failure): void {
    const { cluster, patience, logger } = this.#with
    const { queue, topic, partition } = batch
    if (!queue.isFailing)
      logger.warn(`A partition has not acknowledged its records: ${error.message}`, { topic, partition })
    queue.isFailing = true
    const goesOn = (each: Batch): boolean => {
      const last = patience.count(each, error)
      if (last !== undefined) this.#giveUp(each, last)
      return last === undefined
    }
    // The failure also counts for the batches behind this one, or each would wait out its retries in turn.
    if (!queue.isResting) queue.waiting = queue.waiting.filter(goesOn)
    if (goesOn(batch)) queue.putBack(batch)
    if (queue.waiting.length === 0) cluster.expireMetadata()
    if (queue.isResting || queue.waiting.length === 0) return
    queue.isResting = true
    const rest = () => pause(pauseMsAfter(batch.count)).then(() => cluster.refresh().catch(ignore))
    void this.#rest.run(`${queue.leader}`, rest).then(() => {
      queue.isResting = false
      this.#wake(queue)
    })
  }

  #giveUp({ stamp, isInDoubt, parts, topic, partition }: Batch, error: Error): void {
    if (stamp !== undefined && isInDoubt) this.#identities?.retire(stamp.identity, error)
    this.#with.logger.error(`Failed to send messages: ${error.message}`, { topic, partition })
    for (const part of parts) part.reject(error)
  }
}

/** Several sends together could exceed what a broker takes in one request. */
function inRequests(batches: Batch[]): Batch[][] {
  const { send } = batches[0]!.parts[0]!
  if (batches.every(batch => batch.parts.every(each => each.send === send))) return [batches]
  const requests: Batch[][] = []
  let leftBytes = 0
  for (const batch of batches) {
    const bytes = batch.parts.reduce((sum, each) => sum + bytesOf(each.messages), 0)
    if (bytes > leftBytes) {
      requests.push([])
      leftBytes = REQUEST_BYTES
    }
    requests.at(-1)!.push(batch)
    leftBytes -= bytes
  }
  return requests
}

const contentOf = ({ topic, partition, stamp, parts }: Batch) => ({
  topic,
  partition,
  firstSequence: stamp?.sequence,
  messages: parts.length === 1 ? parts[0]!.messages : parts.flatMap(each => each.messages)
})
