// Reads ranges of partitions from their leaders, without a consumer group. `consume` and `replay` use this file,
// because they need exact offsets, binary headers and every codec. Each leader has at most one fetch in flight, and at
// most one response per leader is buffered for the caller. So memory does not grow if the caller is slow.
import { waysPast } from '../../../protocol/damage-advice.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchesOf,
  type Codec,
  compressionOf,
  lastOffset,
  sizeInBytes,
  soundBytes
} from '../../../protocol/records/batch.ts'
import { CommittedBatches } from '../../../protocol/records/committed-batches.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { type BrokerId, type Offset, type TopicPartition, type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import { FetchSize } from '../../cluster/fetch/gaps.ts'
import { pause } from '../../cluster/pause.ts'
import { afterGap, type Gap, isWithin, type Times } from '../ranges.ts'
import { continuedLog, type LogIdentity } from './log-identity.ts'
import { hasErrorCode, mayPass, type Remote, ResponseError } from './remote.ts'
import { type Isolation, leaderOf, offsetsAt, START, topicsOf } from './topics.ts'

export interface Span extends TopicPartition {
  readonly from: Offset
  /** The offset after the last one to read. If null, the reader waits for new records at the end of the partition. */
  readonly to: Offset | null
  /** Only the records with these timestamps are returned. */
  readonly times?: Times | undefined
  /** Parts that need not be read. */
  readonly skipped?: readonly Gap[] | undefined
  /** The reader fails if the partition has another log by then, or has lost offsets below `to`. */
  readonly log?: LogIdentity | undefined
}

export interface ReadOptions {
  readonly isolation?: Isolation
  /** Only the records with this key are returned. */
  readonly key?: Uint8Array | undefined
  /** Ends the reading. The caller gets no further records. */
  readonly signal?: AbortSignal
  /** Called for offsets whose records were deleted before they could be read. */
  readonly onGap?: (gap: TopicPartition & { readonly from: Offset; readonly to: Offset }) => void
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

type Fetched = ResponseOf<typeof fetch>['responses'][number]['partitions'][number]

interface Progress extends TopicPartition {
  offset: Offset
  readonly to: Offset | null
  readonly key: Uint8Array | undefined
  readonly times: Times | undefined
  readonly skipped: readonly Gap[]
  log: LogIdentity | undefined
  isAsked: boolean
  readonly size: FetchSize
  /** The size limit that the last response has shown to be suitable. */
  maxBytes: number
  /** Since when an open transaction hides `offset`. */
  hiddenSinceMs?: number | undefined
  /** When the broker first failed to read `offset`. */
  unreadableSinceMs?: number | undefined
}

const MAX_WAIT_MS = 500
const PARTITION_BYTES = 1024 * 1024
const RESPONSE_BYTES = 16 * 1024 * 1024
/** A limit above PARTITION_BYTES is only as large as the link has delivered in this time, which is far below a timeout. */
const TRANSFER_MS = 1000
const PAUSE_MS = 100
/** A disk that fails is replaced by another replica sooner. */
const STORAGE_NOTED_MS = 1000
/** A transaction whose producer has died is aborted after 60 s by default, in a check that runs every 10 s. */
const TRANSACTION_WAIT_MS = 75_000
const TRANSACTION_NOTED_MS = 1000
const CHANGES_OF_LOG = [
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID
]
const UNREADABLE = 'the broker cannot read the records from its disk or object store'
/** The newest version of Fetch that contains topic names. Later versions contain topic ids. */
export const FETCH_BY_NAME = 12
const FETCH_BY_ID = 13

export async function* readSpans(
  remote: Remote,
  spans: readonly Span[],
  options: ReadOptions = {}
): AsyncGenerator<ReadRecords, void, undefined> {
  const { signal, key } = options
  const isAborted = (): boolean => signal?.aborted === true
  const left = new Set<Progress>()
  for (const { topic, partition, from, to, times, skipped = [], log } of spans) {
    const offset = afterGap(skipped, from)
    const unread = { size: new FetchSize(), maxBytes: PARTITION_BYTES, isAsked: false }
    if (to === null || offset < to) left.add({ topic, partition, offset, to, key, times, skipped, log, ...unread })
  }
  const fetches = new Fetches(remote, left, options)
  const stop = (): void => fetches.wake()
  signal?.addEventListener('abort', stop, { once: true })
  try {
    while (left.size > 0 && !isAborted()) {
      await fetches.send(left)
      const answered = await fetches.next()
      const read: Iterable<ReadRecords>[] = []
      for (const { progress, result, error, isHidden } of answered) {
        if (error !== null) {
          await recover(remote, progress, error, options)
          advance(left, progress, progress.offset)
          fetches.forgetLeaders()
        } else if (result !== null) {
          if (isHidden) awaitTransaction(remote, progress)
          if (result.sound.length > 0) read.push(recordsOf({ ...progress }, result))
          advance(left, progress, afterGap(progress.skipped, result.nextOffset))
        }
      }
      if (answered.some(each => mayPass(each.error))) await pause(PAUSE_MS)
      // Sends the next fetch before yielding the current records, so that the fetch is in flight while the caller
      // works.
      if (read.length > 0 && left.size > 0) await fetches.send(left)
      for (const results of read) {
        for (const result of results) {
          // The caller may have aborted the signal while it handled the previous result.
          if (isAborted()) return
          yield result
        }
      }
      fetches.mayGrow = true
    }
  } finally {
    signal?.removeEventListener('abort', stop)
  }
}

/** Markers and aborted records do not count. */
export async function hasRecords(remote: Remote, span: Span): Promise<boolean> {
  for await (const _ of readSpans(remote, [span])) return true
  return false
}

/** A partition that has advanced goes to the end of the next fetch, because only the first one with records may have a
 *  batch above the size limit (KIP-74). */
function advance(left: Set<Progress>, progress: Progress, offset: Offset): void {
  if (offset > progress.offset) {
    progress.unreadableSinceMs = undefined
    progress.hiddenSinceMs = undefined
    left.delete(progress)
    left.add(progress)
  }
  progress.offset = offset
  if (progress.to !== null && offset >= progress.to) left.delete(progress)
}

function awaitTransaction(remote: Remote, progress: Progress): void {
  const { topic, partition, offset, to } = progress
  if (to === null) return
  progress.hiddenSinceMs ??= performance.now()
  const waitedMs = performance.now() - progress.hiddenSinceMs
  const what = `topic ${topic}, partition ${partition}: an open transaction hides the records from offset ${offset} on`
  if (waitedMs >= TRANSACTION_WAIT_MS)
    throw new MoldauError('ERR_REQUEST_FAILED', `${what}; to end before it, add --open-transactions stop`)
  if (waitedMs >= TRANSACTION_NOTED_MS) remote.noteWait(what)
}

interface Answer {
  readonly leader: BrokerId
  readonly asked: readonly Progress[]
  readonly partitions: readonly ReadPartition[]
  readonly elapsedMs: number
}

/** Keeps at most one fetch open for each leader, and returns the responses in the order of arrival. */
class Fetches {
  /** False until the caller has taken a whole response, because many callers want only the first records. */
  mayGrow = false
  readonly #remote: Remote
  readonly #o: ReadOptions
  /** Leaders with a fetch in flight, or with a response that `next` has not returned yet. */
  readonly #busy = new Set<BrokerId>()
  readonly #answered: Answer[] = []
  #leaders: ReadonlyMap<Progress, BrokerId> | null
  #failure: unknown = null
  #wake: (() => void) | null = null

  constructor(remote: Remote, left: ReadonlySet<Progress>, options: ReadOptions) {
    this.#remote = remote
    this.#o = options
    const leaders = new Map([...left].map(each => [each, each.log?.leaderId ?? -1]))
    this.#leaders = [...leaders.values()].includes(-1) ? null : leaders
  }

  forgetLeaders(): void {
    this.#leaders = null
  }

  /** Sends a fetch to each leader that has no open fetch. */
  async send(left: ReadonlySet<Progress>): Promise<void> {
    this.#leaders ??= await leadersOf(this.#remote, left)
    for (const [leader, asked] of unaskedByLeader(left, this.#leaders)) {
      if (this.#busy.has(leader)) continue
      this.#busy.add(leader)
      for (const each of asked) each.isAsked = true
      const sentMs = performance.now()
      void fetchFrom(this.#remote, leader, asked, this.#o.isolation)
        .then(
          partitions => this.#answered.push({ leader, asked, partitions, elapsedMs: performance.now() - sentMs }),
          error => {
            this.#failure ??= error
          }
        )
        .finally(() => this.wake())
    }
  }

  /** Returns the partitions in the next response. Returns an empty list after a call of `wake`. */
  async next(): Promise<readonly ReadPartition[]> {
    if (this.#answered.length === 0 && this.#failure === null && this.#o.signal?.aborted !== true) {
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    if (this.#failure !== null) throw this.#failure
    const answer = this.#answered.shift()
    if (answer === undefined) return []
    this.#busy.delete(answer.leader)
    for (const each of answer.asked) each.isAsked = false
    if (this.mayGrow) resize(answer)
    return answer.partitions
  }

  wake(): void {
    this.#wake?.()
    this.#wake = null
  }
}

/** Divides the next response among the partitions that are behind, in proportion to their bytes in this one. */
function resize({ partitions, elapsedMs }: Answer): void {
  const total = partitions.reduce((sum, each) => sum + (each.result?.sound.length ?? 0), 0)
  const growth = Math.min(RESPONSE_BYTES / total, TRANSFER_MS / elapsedMs)
  for (const { progress, result } of partitions) {
    progress.maxBytes = PARTITION_BYTES
    if (result === null || result.nextOffset === progress.offset) continue
    const { sound, nextOffset, fetched } = result
    const responsesLeft = ((progress.to ?? fetched.highWatermark) - nextOffset) / (nextOffset - progress.offset)
    // The sizes of records vary, so the estimate of the rest has a margin.
    const bytes = Math.floor(sound.length * Math.min(growth, responsesLeft + 1))
    if (bytes > PARTITION_BYTES) progress.maxBytes = bytes
  }
}

function unaskedByLeader(
  left: ReadonlySet<Progress>,
  leaders: ReadonlyMap<Progress, BrokerId>
): Map<BrokerId, Progress[]> {
  // After a leader change, a fetch for a partition may still be in flight to the previous leader.
  const unasked = [...left].filter(each => !each.isAsked)
  return groupedBy(unasked, each => leaders.get(each) as BrokerId)
}

async function leadersOf(remote: Remote, left: ReadonlySet<Progress>): Promise<ReadonlyMap<Progress, BrokerId>> {
  return await remote.persist(async () => {
    const topics = await topicsOf(remote, [...new Set([...left].map(each => each.topic))])
    const infos = new Map(topics.map(each => [each.name, each]))
    return new Map([...left].map(each => [each, leaderOf(infos, each)]))
  })
}

interface Received {
  readonly fetched: Fetched
  /** The batches before the first incomplete or corrupt one. */
  readonly sound: Buffer
  readonly nextOffset: Offset
}

interface ReadPartition {
  readonly progress: Progress
  readonly result: Received | null
  readonly error: Error | null
  /** Whether an open transaction has kept the records back. */
  readonly isHidden?: boolean
}

async function fetchFrom(
  remote: Remote,
  leader: BrokerId,
  asked: readonly Progress[],
  isolation: Isolation = 'read_committed'
): Promise<readonly ReadPartition[]> {
  const request = {
    maxWaitMs: MAX_WAIT_MS,
    minBytes: 1,
    maxBytes: RESPONSE_BYTES,
    isolationLevel: isolation === 'read_committed' ? 1 : 0,
    topics: asked.map(({ topic, partition, offset: fetchOffset, log, skipped, size, maxBytes }) => {
      const wanted = {
        partition,
        fetchOffset,
        partitionMaxBytes: Math.min(maxBytes, size.before(skipped, fetchOffset)),
        currentLeaderEpoch: log?.leaderEpoch ?? -1
      }
      return { topic, topicId: log?.topicId ?? ZERO_UUID, partitions: [wanted] }
    })
  }
  const upTo = asked.every(each => each.log !== undefined) ? FETCH_BY_ID : FETCH_BY_NAME
  let response: ResponseOf<typeof fetch>
  let topicIds: ReadonlyMap<string | null, Uuid>
  try {
    response = await remote.to(leader, fetch, request, { upTo, partitions: asked, waitMs: MAX_WAIT_MS })
    if (response.errorCode !== ErrorCode.NONE) throw new ResponseError(response.errorCode, `broker ${leader}`)
    topicIds = await idsOfDamaged(remote, response)
  } catch (error) {
    if (!isFailure(error)) throw error
    return asked.map(progress => ({ progress, result: null, error }))
  }
  return response.responses.flatMap(({ topic, topicId, partitions }) =>
    partitions.flatMap(fetched => {
      const progress = asked.find(
        each => each.partition === fetched.partitionIndex && (each.topic === topic || each.log?.topicId === topicId)
      )
      return progress === undefined ? [] : [partitionOf(progress, fetched, leader, topicIds.get(topic) ?? topicId)]
    })
  )
}

/** The advice about damaged records has the id of their topic. */
async function idsOfDamaged(
  remote: Remote,
  { responses }: ResponseOf<typeof fetch>
): Promise<Map<string | null, Uuid>> {
  const damaged = responses.filter(
    ({ topic, partitions }) => topic && partitions.some(each => each.damageEndOffset >= 0)
  )
  if (damaged.length === 0) return new Map()
  const { topics } = await remote.metadata(damaged.map(each => each.topic))
  return new Map(topics.map(({ name, topicId }) => [name, topicId]))
}

function partitionOf(progress: Progress, fetched: Fetched, leader: BrokerId, topicId: Uuid): ReadPartition {
  const { topic, partition } = progress
  const sound = fetched.records?.subarray(0, soundBytes(fetched.records)) ?? Buffer.alloc(0)
  const damage = sound.length > 0 ? null : damageIn(progress, fetched, leader, topicId)
  if (damage !== null) return { progress, result: null, error: damage }
  if (fetched.errorCode !== ErrorCode.NONE) {
    const why = fetched.errorCode === ErrorCode.KAFKA_STORAGE_ERROR ? UNREADABLE : null
    const error = new ResponseError(fetched.errorCode, `topic ${topic}, partition ${partition}`, why, 'READ')
    return { progress, result: null, error }
  }
  const isHidden =
    sound.length === 0 && fetched.lastStableOffset <= progress.offset && progress.offset < fetched.highWatermark
  const result = { fetched, sound, nextOffset: offsetAfter(progress, sound) }
  progress.size.noteResponse(sound.length, result.nextOffset - progress.offset)
  return { progress, result, error: null, isHidden }
}

/** The failure if the records at the fetch offset are damaged: the broker has found no good copy, or has sent a batch with
 *  a wrong checksum. Apache Kafka checks none. */
function damageIn(
  { topic, partition, offset }: Progress,
  fetched: Fetched,
  leader: BrokerId,
  topicId: Uuid
): MoldauError | null {
  const where = `topic ${topic}, partition ${partition}`
  const { damageStartOffset: firstOffset, damageEndOffset, records } = fetched
  if (damageEndOffset >= 0) {
    const range = { topic, topicId, partition, firstOffset, lastOffset: damageEndOffset - 1 }
    const what = `offsets ${firstOffset} to ${range.lastOffset} are corrupt on broker ${leader}, which has found no intact copy`
    return new MoldauError('ERR_CORRUPT_BATCH', `${where}: ${what}. ${waysPast(leader, range)}`)
  }
  // Apache Kafka may cut off even the first batch of a partition.
  if (!records || records.length < BATCH_HEADER_BYTES || sizeInBytes(records, 0) > records.length) return null
  const last = Math.max(offset, lastOffset(records, 0))
  return new MoldauError(
    'ERR_CORRUPT_BATCH',
    `${where}: broker ${leader} has sent a corrupt batch for offset ${offset}. If its header is intact, a reader can continue at offset ${last + 1}`
  )
}

/** The offset after the batches of a response. They may go beyond `to`. The result is then at least `to`, even if
 *  compaction has removed the last records of the span. */
function offsetAfter({ offset, to }: Progress, buffer: Buffer): Offset {
  let next = offset
  for (const position of batchesOf(buffer)) {
    if (to !== null && baseOffset(buffer, position) >= to) return Math.max(next, to)
    next = Math.max(next, lastOffset(buffer, position) + 1)
  }
  return next
}

/** Yields the records from `offset` on, without control records and records of aborted transactions. Decoded records
 *  can need many times the memory of their batches, so it decodes PARTITION_BYTES at a time. */
function* recordsOf(
  { topic, partition, offset, to, key, times }: Progress,
  { fetched, sound, nextOffset }: Received
): Generator<ReadRecords, void, undefined> {
  const filter = new CommittedBatches(fetched.abortedTransactions)
  let records: LogRecord[] = []
  let compression: Codec = 'none'
  let partStart = 0
  for (const position of batchesOf(sound)) {
    const firstOffset = baseOffset(sound, position)
    if (firstOffset >= nextOffset) break
    if (position + sizeInBytes(sound, position) - partStart > PARTITION_BYTES) {
      if (records.length > 0) yield { topic, partition, records, nextOffset: firstOffset, compression }
      records = []
      partStart = position
    }
    if (!filter.includes(sound, position)) continue
    compression = compressionOf(sound, position)
    for (const record of decodeRecords(sound, position, { fromOffset: offset, key })) {
      if (to !== null && record.offset >= to) break
      if (times === undefined || isWithin(times, record.timestamp)) records.push(record)
    }
  }
  if (records.length > 0) yield { topic, partition, records, nextOffset, compression }
}

/** Prepares the next attempt. Throws if that cannot help. */
async function recover(remote: Remote, progress: Progress, error: Error, options: ReadOptions): Promise<void> {
  const { onGap, storageWaitMs = Number.POSITIVE_INFINITY } = options
  if (hasErrorCode(error, ErrorCode.KAFKA_STORAGE_ERROR)) {
    progress.unreadableSinceMs ??= performance.now()
    const waitedMs = performance.now() - progress.unreadableSinceMs
    if (waitedMs >= storageWaitMs) throw error
    if (waitedMs >= STORAGE_NOTED_MS) remote.noteWait(`topic ${progress.topic}: ${UNREADABLE}`)
  }
  if (error instanceof ResponseError && error.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
    const { topic, partition, offset } = progress
    const [start] = await offsetsAt(remote, [{ topic, partition, timestamp: START }])
    if (start === undefined || start.offset <= offset) throw error
    onGap?.({ topic, partition, from: offset, to: Math.min(start.offset, progress.to ?? start.offset) })
    progress.offset = start.offset
    return
  }
  if (!mayPass(error)) throw error
  const { log, to, offset } = progress
  if (log !== undefined && CHANGES_OF_LOG.some(code => hasErrorCode(error, code)))
    progress.log = await remote.persist(() => continuedLog(remote, progress, log, to ?? offset))
  // The reader retries without a time limit, and this error need not end by itself.
  if (hasErrorCode(error, ErrorCode.UNKNOWN_SERVER_ERROR)) remote.noteWait(error.message)
}
