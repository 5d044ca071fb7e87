// Reads one replica of a partition as a consumer with read_committed would, whether it leads or follows. Brokers of all
// releases, and Apache Kafka, answer a debugging consumer from their own log.
import { committedBatches, type Read } from '../../../broker/features/mirror/verify/committed-batches.ts'
import type { Side } from '../../../broker/features/mirror/verify/records.ts'
import { DEBUGGING_CONSUMER } from '../../../broker/partitions/local-replica.ts'
import { EARLIEST, EARLIEST_LOCAL, READ_COMMITTED, READ_UNCOMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { BATCH_HEADER_BYTES, baseOffset } from '../../../protocol/records/batch.ts'
import { firstGap } from '../../../protocol/records/gaps.ts'
import type { BrokerId, Offset, TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { mayPass, type Requests, throwIfError } from '../requests/remote.ts'

export interface ReplicaReading {
  readonly remote: Pick<Requests, 'to'>
  readonly fetchBytes: number
  /** Resolves when the rate allows another fetch. */
  readonly pace: (bytes: number) => Promise<void>
}

export interface ReplicaOffsets {
  readonly logStartOffset: Offset
  /** Earlier records are in the object store, which all replicas share. */
  readonly localStartOffset: Offset
  readonly lastStableOffset: Offset
  readonly highWatermark: Offset
}

export const FETCH_BYTES = 1024 * 1024
/** From the first version that followers answer to the last one with topic names. */
const FETCH_VERSIONS = { from: 11, upTo: 12 }
const FETCH_WAIT_MS = 500
/** Together they outlast the repair of a damaged range, and the way of a high watermark to a follower. */
const RETRY_PAUSES_MS = [10, 50, 200, 400, 1000, 3000]

export class ReplicaSide implements Side {
  readonly broker: BrokerId
  /** True once a read has met an offset without a record. */
  hasGaps = false
  readonly #reading: ReplicaReading
  readonly #place: TopicPartition
  readonly #isTiered: boolean

  constructor(reading: ReplicaReading, place: TopicPartition, broker: BrokerId, isTiered: boolean) {
    this.#reading = reading
    this.#place = place
    this.broker = broker
    this.#isTiered = isTiered
  }

  /** Waits until the replica knows that the records below `committedEnd` are committed. */
  offsets(committedEnd: Offset = 0): Promise<ReplicaOffsets> {
    return withRetries(async () => {
      const localStartOffset = await this.#localStart()
      const answer = await this.#fetch(localStartOffset, 0)
      if (answer === null) throw this.#late('deletes its records faster than they are read')
      const { logStartOffset, lastStableOffset, highWatermark } = answer
      if (highWatermark < committedEnd) throw this.#late(`has not reached offset ${committedEnd}`)
      return { logStartOffset, localStartOffset, lastStableOffset, highWatermark }
    })
  }

  async bounds(): Promise<readonly [Offset, Offset]> {
    const { localStartOffset, lastStableOffset } = await this.offsets()
    return [localStartOffset, lastStableOffset]
  }

  batches(from: Offset, upto: Offset): AsyncGenerator<Buffer, void> {
    return committedBatches(offset => withRetries(() => this.#read(offset)), from, upto)
  }

  async #read(offset: Offset): Promise<Read | Offset> {
    const answer = await this.#fetch(offset, this.#reading.fetchBytes)
    if (answer?.records?.length) {
      this.hasGaps ||= Number.isFinite(firstGap(answer.records, offset))
      return { bytes: answer.records, aborted: answer.abortedTransactions ?? [] }
    }
    const start = await this.#localStart()
    if (start > offset) return start
    // If compaction has removed all batches up to an open transaction, only read_uncommitted shows where the gap ends.
    const next = (await this.#fetch(offset, 1, READ_UNCOMMITTED))?.records
    if (next && next.length >= BATCH_HEADER_BYTES && baseOffset(next, 0) > offset) {
      this.hasGaps = true
      return baseOffset(next, 0)
    }
    throw this.#late(`sends no records for offset ${offset}`)
  }

  /** Returns null if the offset is outside of the log. */
  async #fetch(fetchOffset: Offset, maxBytes: number, isolationLevel: number = READ_COMMITTED) {
    const { remote, pace } = this.#reading
    const { topic, partition } = this.#place
    const request = {
      replicaId: DEBUGGING_CONSUMER,
      isolationLevel,
      maxWaitMs: FETCH_WAIT_MS,
      minBytes: Math.min(1, maxBytes),
      topics: [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: maxBytes }] }]
    }
    const { errorCode, responses, throttleTimeMs } = await remote.to(this.broker, fetch, request, FETCH_VERSIONS)
    if (throttleTimeMs > 0) await pause(throttleTimeMs)
    this.#check(errorCode)
    const answer = responses[0]?.partitions[0]
    if (answer === undefined) throw this.#late("sends nothing within this user's quota; lower --rate")
    if (answer.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return null
    this.#check(answer.errorCode)
    await pace(answer.records?.length ?? 0)
    return answer
  }

  async #localStart(): Promise<Offset> {
    const { topic: name, partition: partitionIndex } = this.#place
    const topics = [{ name, partitions: [{ partitionIndex, timestamp: this.#isTiered ? EARLIEST_LOCAL : EARLIEST }] }]
    const response = await this.#reading.remote.to(this.broker, listOffsets, { replicaId: DEBUGGING_CONSUMER, topics })
    const answer = response.topics[0]?.partitions[0]
    this.#check(answer?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return answer!.offset
  }

  #check(errorCode: number): void {
    throwIfError(errorCode, `broker ${this.broker}`, null, 'READ')
  }

  #late(what: string): MoldauError {
    return new MoldauError('ERR_TIMEOUT', `broker ${this.broker} ${what}`)
  }
}

async function withRetries<T>(attempt: () => Promise<T>): Promise<T> {
  // A broker that hangs has used up this time with its first request.
  const endMs = performance.now() + 2 * RETRY_PAUSES_MS.reduce((sum, pauseMs) => sum + pauseMs)
  for (let failures = 0; ; failures++) {
    try {
      return await attempt()
    } catch (error) {
      const pauseMs = RETRY_PAUSES_MS[failures]
      if (pauseMs === undefined || !mayPass(error) || performance.now() > endMs) throw error
      await pause(pauseMs)
    }
  }
}
