// Follows the committed records of the registry's topic, and keeps the state that they add up to.
import { backoffMs } from '../../../../protocol/backoff.ts'
import { EARLIEST, LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import {
  batchesOf,
  checkBatch,
  isControl,
  lastOffset,
  partitionLeaderEpoch
} from '../../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import type { BrokerId, Offset, Uuid } from '../../../../protocol/types.ts'
import { CONSUMER, DEBUGGING_CONSUMER } from '../../../partitions/local-replica.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { Conditions, sharedRuns } from '../../../runtime/waiting.ts'
import { RegistryError } from '../registry/errors.ts'
import { Reading, type Skipped } from '../registry/reading.ts'
import { ASK_MS, type Brokers, checkCode, type Leader } from './brokers.ts'
import type { LongWork } from './long-work.ts'

export interface ReaderOptions {
  readonly brokers: Brokers
  readonly clock: Clock
  readonly work: LongWork
  /** Called after versions were added or deleted. */
  readonly onChange: (mayHaveRemoved: boolean) => void
  readonly onSkipped: (records: readonly Skipped[]) => void
  /** Called with a bug. The reader has then stopped. */
  readonly onFailed: (error: unknown) => void
}

const POLL_MS = 10_000
const FETCH_BYTES = 4 * 1024 * 1024
/** After this long without an answer, compaction may have removed tombstones that were not read. The default of
 *  delete.retention.ms is a day. */
const OUTDATED_MS = 3_600_000

export class TopicReader {
  /** Replaced if the topic is truncated, or deleted and made again. */
  reading = new Reading(null)
  /** Null while the topic does not exist. */
  leader: Leader | null = null
  /** Resolves when the state has all that was committed before the call. Rejects with a MoldauError if this attempt
   *  cannot tell. */
  readonly catchUp = sharedRuns(() => this.#catchUp())
  /** For when `catchUp` fails: reads committed records from any replica that answers, until one has had new ones. */
  readonly readReplicas = sharedRuns(() => this.#readReplicas())
  readonly #o: ReaderOptions
  readonly #conditions: Conditions
  #isFollowing = false
  #isClosed = false
  #heardMs = 0
  #problem = ''

  constructor(options: ReaderOptions) {
    this.#o = options
    this.#conditions = new Conditions(options.clock)
  }

  /** Resolves with false if the reading is neither replaced nor past `offset` in time. */
  passes(reading: Reading, offset: Offset, limitMs: number): Promise<boolean> {
    return this.#conditions.until(() => this.reading !== reading || reading.offset > offset, limitMs)
  }

  close(): void {
    this.#isClosed = true
  }

  async #catchUp(): Promise<void> {
    const { brokers } = this.#o
    const leader = await this.findLeader()
    if (leader === null) return
    const { reading } = this
    const known = reading.offset
    // A new leader answers this only when its high watermark has reached its predecessor's (KIP-207).
    const offset = await this.#offsetAt(LATEST, leader)
    const isTruncated = offset < known
    if (isTruncated || !(await this.passes(reading, offset - 1, ASK_MS)) || this.reading !== reading) {
      throw new MoldauError('ERR_TIMEOUT', `topic ${brokers.topic} is still being read${this.#problem}`)
    }
    reading.hasCaughtUp = true
  }

  /** Also directs the reading to that leader. */
  readonly findLeader = sharedRuns(async (): Promise<Leader | null> => {
    const { brokers } = this.#o
    const leader = await brokers.leader()
    const old = this.leader
    this.leader = leader
    if (this.reading.topicId !== (leader?.topicId ?? null)) this.#begin(leader?.topicId ?? null)
    if (old !== null && (old.epoch !== leader?.epoch || old.topicId !== leader.topicId))
      brokers.drop(old.nodeId, 'read')
    if (old !== null && old.nodeId !== leader?.nodeId) {
      brokers.drop(old.nodeId, 'ask')
      brokers.drop(old.nodeId, 'write')
    }
    if (!this.#isFollowing && leader !== null) this.#follow().catch(this.#o.onFailed)
    this.#conditions.changed()
    return leader
  })

  #begin(topicId: Uuid | null): void {
    this.reading = new Reading(topicId)
    this.#heardMs = this.#o.clock.nowMs()
    this.#conditions.changed()
    this.#o.onChange(true)
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true
    for (let failures = 0; !this.#isClosed && this.leader !== null;) {
      const { leader } = this
      try {
        await this.#fetch(leader)
        failures = 0
        this.#problem = ''
      } catch (error) {
        if (!isFailure(error) && !(error instanceof RegistryError)) throw error
        this.#problem = `: ${error.message}`
        const hasMoved = (): boolean => this.leader?.epoch !== leader.epoch
        if (!(await this.#conditions.until(hasMoved, backoffMs(++failures, 10, 1000))))
          await this.findLeader().catch(() => {})
      }
    }
    this.#isFollowing = false
  }

  async #fetch(leader: Leader): Promise<void> {
    const { nodeId, epoch, topicId } = leader
    const { brokers, clock } = this.#o
    const { reading } = this
    const position = { fetchOffset: reading.offset, lastFetchedEpoch: reading.epoch }
    const partitions = [{ partition: 0, currentLeaderEpoch: epoch, ...position, partitionMaxBytes: FETCH_BYTES }]
    const request = { maxWaitMs: POLL_MS, minBytes: 1, maxBytes: FETCH_BYTES, topics: [{ topicId, partitions }] }
    const response = await brokers.link(nodeId, 'read').send(fetch, 13, request, POLL_MS + ASK_MS)
    checkCode(response.errorCode, `topic ${brokers.topic}`)
    const partition = response.responses[0]?.partitions[0]
    if (this.reading !== reading || partition === undefined) return
    if (partition.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
      return this.#beginAt(await this.#offsetAt(EARLIEST, leader), reading)
    checkCode(partition.errorCode, `topic ${brokers.topic}`)
    if (partition.divergingEpoch.endOffset >= 0 || clock.nowMs() - this.#heardMs > OUTDATED_MS)
      return this.#begin(topicId)
    this.#heardMs = clock.nowMs()
    if (partition.records?.length) await this.#read(partition.records, partition.highWatermark, reading)
  }

  async #readReplicas(): Promise<void> {
    const replicas = await this.#o.brokers.replicas()
    if (replicas === null) return
    if (this.reading.topicId === null) this.#begin(replicas.topicId)
    const { reading } = this
    const { offset } = reading
    for (const nodeId of reading.topicId === replicas.topicId ? replicas.nodeIds : []) {
      try {
        await this.#readReplica(nodeId, replicas.topicId, reading)
        if (reading.offset > offset) return
      } catch (error) {
        if (!isFailure(error) && !(error instanceof RegistryError)) throw error
      }
    }
  }

  /** Up to the high watermark that the replica knows. Only the leader can tell that the topic was truncated. */
  async #readReplica(nodeId: BrokerId, topicId: Uuid, reading: Reading): Promise<void> {
    const { brokers } = this.#o
    if (reading.offset === 0) {
      const start = await this.#offsetAt(EARLIEST, { nodeId, epoch: -1 }, DEBUGGING_CONSUMER)
      reading.offset ||= start
    }
    for (let fetchOffset = -1; fetchOffset < reading.offset;) {
      fetchOffset = reading.offset
      const partitions = [
        { partition: 0, fetchOffset, lastFetchedEpoch: reading.epoch, partitionMaxBytes: FETCH_BYTES }
      ]
      const request = { replicaId: DEBUGGING_CONSUMER, maxBytes: FETCH_BYTES, topics: [{ topicId, partitions }] }
      const { responses } = await brokers.link(nodeId, 'read-replica').send(fetch, 13, request)
      const partition = responses[0]?.partitions[0]
      if (partition?.errorCode !== ErrorCode.NONE || partition.divergingEpoch.endOffset >= 0) return
      if (partition.records?.length) await this.#read(partition.records, partition.highWatermark, reading)
      if (reading.offset >= partition.highWatermark && reading.epoch >= 0) reading.hasCaughtUp = true
    }
  }

  async #offsetAt(
    timestamp: number,
    { nodeId, epoch }: Pick<Leader, 'nodeId' | 'epoch'>,
    replicaId = CONSUMER
  ): Promise<Offset> {
    const { brokers } = this.#o
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: epoch, timestamp }]
    const request = { replicaId, topics: [{ name: brokers.topic, partitions }] }
    const { topics } = await brokers.link(nodeId, 'ask').send(listOffsets, 6, request)
    const { errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, offset = 0 } = topics[0]?.partitions[0] ?? {}
    checkCode(errorCode, `topic ${brokers.topic}`)
    return offset
  }

  #beginAt(offset: Offset, old: Reading): void {
    if (this.reading !== old) return
    if (old.offset > 0) this.#begin(old.topicId)
    this.reading.offset = offset
    this.#conditions.changed()
  }

  async #read(bytes: Buffer, highWatermark: Offset, reading: Reading): Promise<void> {
    const { work, onSkipped, onChange } = this.#o
    const { removals } = reading
    const skipped: Skipped[] = []
    try {
      await work.finish(() => this.#apply(bytes, highWatermark, reading, skipped))
    } finally {
      if (skipped.length > 0) onSkipped(skipped)
      this.#conditions.changed()
      onChange(reading.removals > removals)
    }
  }

  /** Goes on at the reading's offset, because a record may have had to wait for the code of its format. */
  #apply(bytes: Buffer, highWatermark: Offset, reading: Reading, skipped: Skipped[]): void {
    for (const position of batchesOf(bytes)) {
      checkBatch(bytes, position)
      const end = lastOffset(bytes, position) + 1
      if (end <= reading.offset || end > highWatermark) continue
      const records = isControl(bytes, position)
        ? []
        : [...decodeRecords(bytes, position, { fromOffset: reading.offset })]
      reading.epoch = partitionLeaderEpoch(bytes, position)
      for (const record of records) {
        skipped.push(...reading.apply(record, this.#o.work.parser))
        reading.offset = record.offset + 1
      }
      reading.offset = end
    }
  }
}
