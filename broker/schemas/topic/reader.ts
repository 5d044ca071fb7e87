// Follows the committed records of the registry's topic, and keeps the state that they add up to.
import { backoffMs } from '../../../protocol/backoff.ts'
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { batchesOf, checkBatch, isControl, lastOffset, partitionLeaderEpoch } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { Clock } from '../../runtime/clock.ts'
import { Conditions, sharedRuns } from '../../runtime/waiting.ts'
import { RegistryError } from '../registry/errors.ts'
import { Reading } from '../registry/reading.ts'
import { ASK_MS, type Brokers, checkCode, type Leader } from './brokers.ts'

export interface ReaderOptions {
  readonly brokers: Brokers
  readonly clock: Clock
  /** Called after versions were added or deleted. */
  readonly onChange: (mayHaveRemoved: boolean) => void
  readonly onUnreadable: (offset: Offset) => void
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
    for (let failures = 0; !this.#isClosed && this.leader !== null; ) {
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
    if (partition.records?.length) this.#apply(partition.records, reading)
  }

  async #offsetAt(timestamp: number, { nodeId, epoch }: Leader): Promise<Offset> {
    const { brokers } = this.#o
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: epoch, timestamp }]
    const request = { replicaId: -1, topics: [{ name: brokers.topic, partitions }] }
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

  #apply(bytes: Buffer, reading: Reading): void {
    const { removals } = reading
    for (const position of batchesOf(bytes)) {
      checkBatch(bytes, position)
      const records = isControl(bytes, position)
        ? []
        : [...decodeRecords(bytes, position, { fromOffset: reading.offset })]
      for (const record of records) if (!reading.apply(record)) this.#o.onUnreadable(record.offset)
      reading.offset = Math.max(reading.offset, lastOffset(bytes, position) + 1)
      reading.epoch = partitionLeaderEpoch(bytes, position)
    }
    this.#conditions.changed()
    this.#o.onChange(reading.removals > removals)
  }
}
