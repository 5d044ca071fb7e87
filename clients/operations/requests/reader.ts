// Reads ranges of partitions with the fetcher of clients/cluster, without a consumer group. It decodes the records with
// exact offsets and binary headers, and decides which errors end the reading.
import { READ_COMMITTED, READ_UNCOMMITTED } from '../../../protocol/constants.ts'
import { waysPast } from '../../../protocol/damage-advice.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import {
  baseOffset,
  batchesOf,
  type Codec,
  compressionOf,
  lastOffset,
  MAGIC,
  magic,
  recordCount,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import { CommittedBatches } from '../../../protocol/records/committed-batches.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import { type Offset, type TopicPartition, ZERO_UUID } from '../../../protocol/types.ts'
import { keyOf } from '../../cluster/by-topic.ts'
import type { FetchObserver, FetchRetry } from '../../cluster/fetch/broker-loop.ts'
import { Fetcher } from '../../cluster/fetch/fetcher.ts'
import { type Chunk, CorruptBatch, PartitionBuffer } from '../../cluster/fetch/partition-buffer.ts'
import { LONGEST_WAIT_MS } from '../../cluster/fetch/plan.ts'
import { ignore, Latch, within } from '../../cluster/waiting.ts'
import { afterGap, type Gap, isWithin, type Times } from '../ranges.ts'
import type { LogIdentity } from './log-identity.ts'
import { hasErrorCode, type Remote, ResponseError } from './remote.ts'
import { type Isolation, offsetsAt, partitionOf, START, topicsOf } from './topics.ts'

export interface Span extends TopicPartition {
  readonly from: Offset
  /** The offset after the last one to read. If null, the reader waits for new records at the end of the partition. */
  readonly to: Offset | null
  /** Only the records with these timestamps are returned. */
  readonly times?: Times | undefined
  /** Parts that need not be read. */
  readonly skipped?: readonly Gap[] | undefined
  /** The log in which the offsets were looked up; by default, the present one. The reader fails if that is replaced or
   *  truncated. */
  readonly log?: LogIdentity | undefined
}

export interface ReadOptions {
  readonly isolation?: Isolation
  /** Only the records with this key are returned. */
  readonly key?: Uint8Array | undefined
  /** Only the records that pass are returned. The others become garbage at once, so they do not enlarge the heap. */
  readonly where?: (record: LogRecord) => boolean
  /** Ends the reading. The caller gets no further records. */
  readonly signal?: AbortSignal
  /** Called for offsets whose records were deleted before they could be read. */
  readonly onGap?: (gap: TopicPartition & { readonly from: Offset; readonly to: Offset }) => void
  /** Partitions that are added to the topics are read too, from their start and without an end. */
  readonly readsAddedPartitions?: boolean
  /** How long to keep trying while a broker cannot read the records from its storage. Default: for ever. */
  readonly storageWaitMs?: number
}

export interface ReadRecords extends TopicPartition {
  readonly records: readonly LogRecord[]
  /** The offset at which reading continues. Between the last record and this offset there may be offsets without
   *  records. */
  readonly nextOffset: Offset
  /** The codec of the last batch. */
  readonly compression: Codec
}

export class TopicGone extends MoldauError {
  readonly topic: string

  constructor(topic: string) {
    super('ERR_REQUEST_FAILED', `topic ${topic} was deleted or replaced while it was read`)
    this.topic = topic
  }
}

/** Decoded records can need many times the memory of their batches, so the caller gets this much at a time. */
const PARTITION_BYTES = 1024 * 1024
const RESPONSE_BYTES = 16 * 1024 * 1024
const BUFFERED_BYTES = 48 * 1024 * 1024
const CHECK_MS = 500
const ADDED_PARTITIONS_MS = 5000
/** A disk that fails is replaced by another replica sooner. */
const STORAGE_NOTED_MS = 1000
/** A transaction whose producer has died is aborted after 60 s by default, in a check that runs every 10 s. */
const TRANSACTION_WAIT_MS = 75_000
const TRANSACTION_NOTED_MS = 1000
const UNREADABLE = 'the broker cannot read the records from its disk or object store'

export async function* readSpans(
  remote: Remote,
  spans: readonly Span[],
  options: ReadOptions = {}
): AsyncGenerator<ReadRecords, void, undefined> {
  const unread = spans.filter(({ from, to, skipped = [] }) => to === null || afterGap(skipped, from) < to)
  if (unread.length === 0 || options.signal?.aborted) return
  await learnTopics(remote, unread)
  const reading = new Reading(remote, unread, options)
  try {
    yield* reading.records()
  } finally {
    reading.close()
  }
}

/** Markers and aborted records do not count. */
export async function hasRecords(remote: Remote, span: Span): Promise<boolean> {
  for await (const _ of readSpans(remote, [span])) return true
  return false
}

/** The lookup of a range has usually loaded the metadata already. */
async function learnTopics(remote: Remote, spans: readonly Span[]): Promise<void> {
  const names = [...new Set(spans.map(each => each.topic))]
  const isKnown = (span: Span): boolean =>
    span.log !== undefined &&
    remote.cluster.topicIdOf(span.topic) === span.log.topicId &&
    remote.cluster.topics.partition(span)?.leaderEpoch === span.log.leaderEpoch
  if (!spans.every(isKnown)) {
    const topics = new Map((await topicsOf(remote, names)).map(each => [each.name, each]))
    for (const { topic, partition } of spans) partitionOf(topics.get(topic)!, partition)
  }
  remote.cluster.track(names)
}

class SpanBuffer extends PartitionBuffer {
  readonly times: Times | undefined
  /** The next offset for the caller. */
  offset: Offset
  /** Since when an open transaction hides this offset. */
  hidden: { readonly offset: Offset; readonly sinceMs: number } | undefined

  constructor(span: Span, topicId: string | undefined) {
    const { from, to, log, skipped = [] } = span
    super({ ...span, topicId: log?.topicId ?? topicId })
    this.times = span.times
    this.skipped = skipped
    this.fetchEnd = to ?? Number.POSITIVE_INFINITY
    if (log !== undefined && to !== null) this.required = { offset: to, leaderEpoch: log.leaderEpoch }
    this.offset = afterGap(skipped, from)
    this.moveTo(this.offset)
  }
}

class Reading implements FetchObserver {
  readonly #remote: Remote
  readonly #o: ReadOptions
  readonly #fetcher: Fetcher
  /** The partitions that have not reached their end. */
  readonly #buffers = new Map<string, SpanBuffer>()
  /** Those with records or a failure, in the order of their turns. */
  readonly #ready = new Set<SpanBuffer>()
  #changed = new Latch()
  #failure: unknown
  #checkedMs = performance.now()
  /** Many callers want only the first records, so the fetches grow only after a whole response was taken. */
  #hasTakenResponse = false

  constructor(remote: Remote, spans: readonly Span[], options: ReadOptions) {
    const { cluster } = remote
    const fillsResponses = (): boolean => this.#hasTakenResponse
    this.#remote = remote
    this.#o = options
    const fetchOptions = {
      cluster,
      isolationLevel: options.isolation === 'read_uncommitted' ? READ_UNCOMMITTED : READ_COMMITTED,
      rackId: '',
      minBytes: 1,
      maxBytes: RESPONSE_BYTES,
      maxBytesPerPartition: PARTITION_BYTES,
      maxWaitMs: LONGEST_WAIT_MS,
      maxBufferedBytes: BUFFERED_BYTES,
      sharesConnections: true,
      get fillsResponses() {
        return fillsResponses()
      }
    }
    this.#fetcher = new Fetcher(fetchOptions, this)
    this.#add(spans)
    options.signal?.addEventListener('abort', this.#wake)
  }

  readonly #wake = (): void => this.#changed.open()

  #add(spans: readonly Span[]): void {
    for (const each of spans)
      this.#buffers.set(keyOf(each), new SpanBuffer(each, this.#remote.cluster.topicIdOf(each.topic)))
    this.#fetcher.assign([...this.#buffers.values()])
  }

  close(): void {
    this.#o.signal?.removeEventListener('abort', this.#wake)
    this.#fetcher.close()
  }

  async *records(): AsyncGenerator<ReadRecords, void, undefined> {
    const { signal } = this.#o
    while (this.#buffers.size > 0 && !signal?.aborted) {
      const [buffer] = this.#ready
      // The records that have arrived come before a failure.
      if (buffer === undefined && this.#failure !== undefined) throw this.#failure
      if (this.#failure === undefined && performance.now() > this.#checkedMs + CHECK_MS) this.#check()
      if (buffer === undefined) {
        this.#changed = new Latch()
        await within(CHECK_MS, this.#changed.opened)
        continue
      }
      const [chunk] = buffer.chunks
      for (const each of chunk === undefined ? [] : recordsOf(buffer, chunk, this.#o)) {
        yield each
        if (signal?.aborted) return
      }
      this.#hasTakenResponse = true
      this.#advance(buffer, chunk?.endOffset ?? (await this.#offsetAfterFailure(buffer)))
    }
  }

  #advance(buffer: SpanBuffer, offset: Offset): void {
    buffer.offset = offset
    buffer.moveTo(offset)
    this.#ready.delete(buffer)
    if (offset >= buffer.fetchEnd) {
      this.#buffers.delete(buffer.key)
      this.#fetcher.remove(buffer)
      return
    }
    this.onFetched(buffer)
    this.#fetcher.wake(buffer)
  }

  /** Throws unless the records at the offset were deleted. */
  async #offsetAfterFailure({ topic, partition, offset, failure, fetchEnd, skipped }: SpanBuffer): Promise<Offset> {
    if (failure instanceof CorruptBatch && failure.nextOffset !== undefined) {
      const leader = this.#remote.cluster.leaderOf({ topic, partition })
      const what = `topic ${topic}, partition ${partition}: broker ${leader} has sent a corrupt batch for offset ${offset}`
      const advice = `If its header is intact, a reader can continue at offset ${Math.max(offset + 1, failure.nextOffset)}`
      throw new MoldauError('ERR_CORRUPT_BATCH', `${what}. ${advice}`)
    }
    if (!hasErrorCode(failure, ErrorCode.OFFSET_OUT_OF_RANGE) || failure?.truncatedAt !== undefined) throw failure
    const [start] = await offsetsAt(this.#remote, [{ topic, partition, timestamp: START }])
    if (start === undefined || start.offset <= offset) throw failure
    this.#o.onGap?.({ topic, partition, from: offset, to: Math.min(start.offset, fetchEnd) })
    return afterGap(skipped, start.offset)
  }

  #check(): void {
    this.#checkedMs = performance.now()
    for (const each of this.#buffers.values()) this.#checkTransaction(each)
    if (!this.#o.readsAddedPartitions) return
    const { cluster } = this.#remote
    cluster.refreshIfOlder(ADDED_PARTITIONS_MS).catch(ignore)
    const names = new Set(Array.from(this.#buffers.values(), each => each.topic))
    const spans = [...names].flatMap(topic =>
      Array.from({ length: cluster.partitionCount(topic) }, (_, partition) => ({ topic, partition, from: 0, to: null }))
    )
    this.#add(spans.filter(each => !this.#buffers.has(keyOf(each))))
  }

  #checkTransaction(buffer: SpanBuffer): void {
    const { topic, partition, offset, readableEnd, highWatermark, fetchEnd } = buffer
    if (offset < readableEnd || offset >= highWatermark || !Number.isFinite(fetchEnd)) return
    if (buffer.hidden?.offset !== offset) buffer.hidden = { offset, sinceMs: performance.now() }
    const waitedMs = performance.now() - buffer.hidden.sinceMs
    const what = `topic ${topic}, partition ${partition}: an open transaction hides the records from offset ${offset} on`
    if (waitedMs >= TRANSACTION_WAIT_MS)
      throw new MoldauError('ERR_REQUEST_FAILED', `${what}; to end before it, add --open-transactions stop`)
    if (waitedMs >= TRANSACTION_NOTED_MS) this.#remote.noteWait(what)
  }

  onFetched(buffer: PartitionBuffer): void {
    // Apache Kafka may cut off even the first batch of a partition.
    if (buffer.chunks.length > 0 || buffer.failure !== undefined) this.#ready.add(buffer as SpanBuffer)
    this.#wake()
  }

  onFailure(error: unknown): void {
    this.#failure ??= error
    this.#fetcher.close()
    this.#wake()
  }

  onRetry(retry: FetchRetry): void {
    for (const buffer of retry.buffers) {
      const failure = this.#finalErrorOf(buffer, retry)
      if (failure !== undefined) this.onFailure(failure)
    }
  }

  /** Undefined while the partition is to be fetched again. A span without an end outlasts any outage. */
  #finalErrorOf(buffer: PartitionBuffer, { error, nodeId, response }: FetchRetry): Error | undefined {
    const { cluster } = this.#remote
    const { topic, partition, failingSinceMs } = buffer
    const where = `topic ${topic}, partition ${partition}`
    const topicId = cluster.topicIdOf(topic)
    if (cluster.lacks(topic) || (buffer.topicId !== undefined && (topicId ?? buffer.topicId) !== buffer.topicId))
      return new TopicGone(topic)
    // The metadata then has no partitions, so no broker would be asked for the records.
    if (cluster.topics.get(topic)?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      return new ResponseError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, where, null, 'READ')
    if (response !== undefined && response.damageEndOffset >= 0) {
      const { damageStartOffset: firstOffset, damageEndOffset } = response
      const range = { topic, topicId: topicId ?? ZERO_UUID, partition, firstOffset, lastOffset: damageEndOffset - 1 }
      const what = `offsets ${firstOffset} to ${range.lastOffset} are corrupt on broker ${nodeId}, which has found no intact copy`
      return new MoldauError('ERR_CORRUPT_BATCH', `${where}: ${what}. ${waysPast(nodeId, range)}`)
    }
    // Each partition gets this response once at the end of an outage, and the fetcher then learns the epoch.
    if (hasErrorCode(error, ErrorCode.FENCED_LEADER_EPOCH)) return undefined
    const failingMs = performance.now() - failingSinceMs!
    if (hasErrorCode(error, ErrorCode.KAFKA_STORAGE_ERROR)) {
      if (failingMs >= (this.#o.storageWaitMs ?? Number.POSITIVE_INFINITY))
        return new ResponseError(ErrorCode.KAFKA_STORAGE_ERROR, where, UNREADABLE)
      if (failingMs >= STORAGE_NOTED_MS) this.#remote.noteWait(`topic ${topic}: ${UNREADABLE}`)
      return undefined
    }
    const cause = nodeId < 0 ? new ResponseError(ErrorCode.LEADER_NOT_AVAILABLE, where) : error
    const last = this.#remote.lastErrorAfter(failingMs, cause)
    return Number.isFinite(buffer.fetchEnd) ? last : undefined
  }
}

/** Yields the records of the span, without control records and records of aborted transactions. */
function* recordsOf(
  { topic, partition, offset: fromOffset, fetchEnd, times }: SpanBuffer,
  { records: batches, aborted }: Chunk,
  { key, where }: ReadOptions
): Generator<ReadRecords, void, undefined> {
  const filter = new CommittedBatches(aborted)
  let records: LogRecord[] = []
  let compression: Codec = 'none'
  let partStart = 0
  let nextOffset = fromOffset
  for (const position of batchesOf(batches)) {
    const firstOffset = baseOffset(batches, position)
    if (magic(batches, position) !== MAGIC) {
      const what = `topic ${topic}, partition ${partition}: offset ${firstOffset} has a format before Apache Kafka 0.11`
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', what)
    }
    // Compaction may have removed the last records of the span.
    if (firstOffset >= fetchEnd) {
      nextOffset = Math.max(nextOffset, fetchEnd)
      break
    }
    if (position + sizeInBytes(batches, position) - partStart > PARTITION_BYTES) {
      if (records.length > 0) yield { topic, partition, records, nextOffset: firstOffset, compression }
      records = []
      partStart = position
    }
    nextOffset = Math.max(nextOffset, lastOffset(batches, position) + 1)
    if (!filter.includes(batches, position) || recordCount(batches, position) === 0) continue
    compression = compressionOf(batches, position)
    for (const record of decodeRecords(batches, position, { fromOffset, key })) {
      if (record.offset >= fetchEnd) break
      if (times !== undefined && !isWithin(times, record.timestamp)) continue
      if (where === undefined || where(record)) records.push(record)
    }
  }
  if (records.length > 0) yield { topic, partition, records, nextOffset, compression }
}
