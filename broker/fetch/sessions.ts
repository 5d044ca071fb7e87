// Incremental fetch sessions (KIP-227): the broker remembers which partitions a client fetches and the last response
// for each, so that requests and responses contain only what has changed. A request with epoch 0 opens a session. Epoch
// -1 closes the session, or asks for a response without a session. Otherwise the epoch increases with each request;
// 2^31-1 is followed by 1. Callers pass the time and the random session ids. (server/.../FetchManager.java)
import { ErrorCode } from '../../protocol/errors.ts'
import { MemoryLimit } from '../../protocol/memory-limit.ts'
import { INT64_MAX } from '../../protocol/schema.ts'
import { type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { IdleTargets } from './idle-targets.ts'
import { SendWindow } from './send-window.ts'

/** A session that was unused for this long may be evicted (KafkaBroker.MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS). */
const EVICTION_MS = 120_000
const FINAL_EPOCH = -1
const INITIAL_EPOCH = 0
/** One partition of a session, without its key and its topic name. */
const TARGET_BYTES = 300

/** A requested partition, and the offsets that the last response reported for it. */
export interface FetchTarget {
  /** Key within the session. */
  readonly key: string
  topic: string | null
  readonly topicId: Uuid
  readonly partition: number
  fetchOffset: number
  partitionMaxBytes: number
  currentLeaderEpoch: number
  lastFetchedEpoch: number
  logStartOffset: number
  /** The high watermark that a follower had when it added the partition. INT64_MAX if it reported none (KIP-1166). */
  readonly reportedHighWatermark: number
  /** The offsets sent in the last response. -1 forces the next response to include this partition. */
  toldHighWatermark: number
  toldLastStableOffset: number
  toldLogStartOffset: number
  windowBytes: number
  /** Set once a continued session has sent records. `fetchOffset` is then their end, and not the follower's synced end. */
  window: SendWindow | null
  /** True while fetches skip this partition (idle-targets.ts). */
  isIdle: boolean
  /** Partitions are served in ascending order of this number. A partition that has returned records gets the highest
   *  one, so that the other partitions are served next. */
  place: number
}

export interface FetchedPartition {
  readonly errorCode: number
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStartOffset: number
  /** The bytes that count towards fetch.min.bytes. Can be 0 even if there are records
   *  (storage/log/state/consumer-read.ts). */
  readonly sizeInBytes: number
  readonly records?: readonly Buffer[]
  /** The end offset of the records. */
  readonly readEnd?: number
  /** Null or absent if the log of the fetching client does not diverge from the leader's. */
  readonly divergingEpoch?: object | null
  /** The follower to which the consumer is sent. Negative or absent if there is none. */
  readonly preferredReadReplica?: number
}

interface Session {
  readonly id: number
  readonly usesTopicIds: boolean
  readonly isFollower: boolean
  readonly principal: string
  readonly continuedOn: number | undefined
  readonly createdMs: number
  lastUsedMs: number
  epoch: number
  /** The memory of `targets`. */
  bytes: number
  readonly targets: Map<string, FetchTarget>
  /** The highest `place` among `targets`. */
  lastPlace: number
  readonly idle: IdleTargets<FetchTarget>
}

export interface SessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly usesTopicIds: boolean
  readonly isFollower: boolean
  readonly principal: string
  readonly targets: FetchTarget[]
  /** For a continued session: the id of the connection. The session serves no other, because responses and reports may
   *  have been lost with the first. */
  readonly continuedOn?: number | undefined
  /** The end offset of the broker's metadata. */
  readonly metadataOffset?: number
  readonly forgotten: readonly { topic: string | null; topicId: Uuid; partition: number }[]
}

/** The partitions that one request fetches. `finish` decides which of them the response includes. */
export interface FetchContext {
  /** A waiting fetch appends the partitions that stop being idle. */
  readonly targets: FetchTarget[]
  readonly idle?: IdleTargets<FetchTarget> | undefined
  /** Stores the results in the session, and returns the session id for the response. */
  finish(results: readonly FetchedPartition[]): { sessionId: number; include: readonly boolean[] }
}

export class FetchSessions {
  readonly #slots: () => number
  readonly #newId: () => number
  readonly #limit: MemoryLimit
  /** The sessions in the order of their last use. The first session has been unused for the longest time. */
  readonly #sessions = new Map<number, Session>()

  constructor(slots: () => number, newId: () => number, limit: MemoryLimit = new MemoryLimit()) {
    this.#limit = limit
    this.#slots = slots
    this.#newId = newId
  }

  get size(): number {
    return this.#sessions.size
  }

  targetsOf(sessionId: number): Iterable<FetchTarget> {
    return this.#sessions.get(sessionId)?.targets.values() ?? []
  }

  continuedTarget(sessionId: number, connectionId: number, topicId: Uuid, partition: number): FetchTarget | undefined {
    const session = this.#sessions.get(sessionId)
    if (session?.continuedOn !== connectionId) return undefined
    return session.targets.get(keyOf({ topic: null, topicId, partition }))
  }

  open(request: SessionRequest, nowMs: number): FetchContext | { errorCode: number } {
    const { sessionId, sessionEpoch } = request
    const found = this.#sessions.get(sessionId)
    // Treat a session of another principal as unknown, so that a client can neither close it nor learn its topics.
    const session = found?.principal === request.principal ? found : undefined
    if (sessionEpoch === FINAL_EPOCH || sessionEpoch === INITIAL_EPOCH) {
      if (session !== undefined) this.#remove(session)
      return sessionEpoch === FINAL_EPOCH ? sessionless(request.targets) : this.#full(request, nowMs)
    }
    if (session === undefined) return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }
    if (session.epoch !== sessionEpoch || session.continuedOn !== request.continuedOn) {
      return { errorCode: ErrorCode.INVALID_FETCH_SESSION_EPOCH }
    }
    if (session.usesTopicIds !== request.usesTopicIds) return { errorCode: ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR }
    return this.#incremental(session, request, nowMs)
  }

  #full(request: SessionRequest, nowMs: number): FetchContext {
    const { targets } = request
    return {
      targets,
      finish: results => {
        const include = targets.map(() => true)
        const bytes = targets.reduce((sum, target) => sum + bytesOf(target), 0)
        const hasRoom =
          bytes > 0 && this.#freeMemory(request.isFollower, bytes, nowMs) && this.#makeRoom(request, nowMs)
        if (!hasRoom) return { sessionId: 0, include }
        for (const [index, target] of targets.entries()) {
          remember(target, results[index]!)
          if (request.continuedOn !== undefined) continueAfter(target, results[index]!)
        }
        return { sessionId: this.#create(request, nowMs), include }
      }
    }
  }

  #create(request: SessionRequest, nowMs: number): number {
    let id = 0
    while (id === 0 || this.#sessions.has(id)) id = this.#newId()
    const session: Session = {
      id,
      usesTopicIds: request.usesTopicIds,
      isFollower: request.isFollower,
      principal: request.principal,
      continuedOn: request.continuedOn,
      createdMs: nowMs,
      lastUsedMs: nowMs,
      epoch: 1,
      bytes: 0,
      targets: new Map(request.targets.map(target => [target.key, target])),
      lastPlace: 0,
      idle: new IdleTargets()
    }
    this.#sessions.set(id, session)
    for (const target of session.targets.values()) this.#count(session, add(session, target))
    return id
  }

  #incremental(session: Session, request: SessionRequest, nowMs: number): FetchContext | { errorCode: number } {
    let growth = 0
    for (const target of request.targets) growth += update(session, target)
    for (const target of request.forgotten) growth -= forget(session, keyOf(target))
    this.#sessions.delete(session.id)
    if (growth > 0 && !this.#freeMemory(session.isFollower, growth, nowMs)) {
      this.#remove(session)
      return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }
    }
    this.#count(session, growth)
    if (!session.isFollower) session.idle.noteMetadata(request.metadataOffset ?? -1)
    const targets = activeTargets(session)
    if (targets.length === 0) return sessionless(targets)
    session.lastUsedMs = nowMs
    session.epoch = session.epoch === 2 ** 31 - 1 ? 1 : session.epoch + 1
    this.#sessions.set(session.id, session)
    return {
      targets,
      idle: session.idle,
      finish: results => ({
        sessionId: session.id,
        include: targets.map((target, index) => report(session, target, results[index]!))
      })
    }
  }

  #count(session: Session, bytes: number): void {
    session.bytes += bytes
    this.#limit.usedBytes += bytes
  }

  #remove(session: Session): true {
    this.#sessions.delete(session.id)
    this.#count(session, -session.bytes)
    // The follower's reports count no longer, and only its next fetch finds that out.
    if (session.continuedOn !== undefined) session.idle.waiters.endWaits()
    session.idle.close()
    return true
  }

  /** Evicts unused sessions, and for a follower also those of consumers, until `bytes` more fit. Returns false if that
   *  is not enough. A client without a session still gets its records. */
  #freeMemory(isFollower: boolean, bytes: number, nowMs: number): boolean {
    const limit = this.#limit
    if (limit.fits(bytes)) return true
    limit.reached('fetch sessions have too many partitions, so some clients fetch without a session')
    if (bytes > limit.maxBytes) return false
    for (const each of this.#sessions.values()) {
      const mayEvict = nowMs - each.lastUsedMs > EVICTION_MS || (isFollower && !each.isFollower)
      if (mayEvict && this.#remove(each) && limit.fits(bytes)) return true
    }
    return false
  }

  /** Evicts a session if the cache is full. Returns false if no session may be evicted. Any new session may evict a
   *  session that was unused for EVICTION_MS. A follower's session may evict a consumer's session. Between two follower
   *  sessions or two consumer sessions, the larger may evict the smaller if the smaller is older than EVICTION_MS. */
  #makeRoom(request: SessionRequest, nowMs: number): boolean {
    if (this.#sessions.size < this.#slots()) return true
    const [oldest] = this.#sessions.values()
    if (oldest === undefined) return false
    if (nowMs - oldest.lastUsedMs > EVICTION_MS) return this.#remove(oldest)
    for (const each of this.#sessions.values()) {
      const outranked =
        request.isFollower === each.isFollower
          ? each.targets.size < request.targets.length && nowMs - each.createdMs > EVICTION_MS
          : request.isFollower
      if (outranked) return this.#remove(each)
    }
    return false
  }
}

/** Creates the target for a partition that has not been in any response yet. */
export function newTarget(
  topic: string | null,
  topicId: Uuid,
  wanted: {
    readonly partition: number
    readonly fetchOffset: number
    readonly partitionMaxBytes: number
    readonly currentLeaderEpoch: number
    readonly lastFetchedEpoch: number
    readonly logStartOffset: number
    readonly highWatermark?: number
    readonly windowBytes?: number
  }
): FetchTarget {
  return {
    key: keyOf({ topic, topicId, partition: wanted.partition }),
    topic,
    topicId,
    partition: wanted.partition,
    fetchOffset: wanted.fetchOffset,
    partitionMaxBytes: wanted.partitionMaxBytes,
    currentLeaderEpoch: wanted.currentLeaderEpoch,
    lastFetchedEpoch: wanted.lastFetchedEpoch,
    logStartOffset: wanted.logStartOffset,
    reportedHighWatermark: wanted.highWatermark ?? INT64_MAX,
    toldHighWatermark: -1,
    toldLastStableOffset: -1,
    toldLogStartOffset: -1,
    windowBytes: wanted.windowBytes ?? 0,
    window: null,
    isIdle: false,
    place: 0
  }
}

/** The key contains the topic's id if the client uses topic ids, otherwise the topic's name. */
function keyOf({ topic, topicId, partition }: { topic: string | null; topicId: Uuid; partition: number }): string {
  return topicId === ZERO_UUID ? `${topic}/${partition}` : `${topicId}:${partition}`
}

function sessionless(targets: FetchTarget[]): FetchContext {
  return { targets, finish: () => ({ sessionId: 0, include: targets.map(() => true) }) }
}

/** The partitions that a fetch reads. The result is empty only if the session is empty. */
function activeTargets({ targets, idle }: Session): FetchTarget[] {
  if (idle.active.size === 0 && targets.size > 0) idle.wake(targets.values().next().value as FetchTarget)
  idle.takeWoken()
  const active = [...idle.active]
  return active.length > 1 ? active.sort((a, b) => a.place - b.place) : active
}

/** The key contains the topic's name or id. */
function bytesOf({ key }: FetchTarget): number {
  return TARGET_BYTES + 2 * key.length
}

/** Returns the bytes by which the session has shrunk. */
function forget({ targets, idle }: Session, key: string): number {
  const target = targets.get(key)
  if (target === undefined) return 0
  idle.wake(target)
  idle.active.delete(target)
  targets.delete(key)
  return bytesOf(target)
}

/** Returns the bytes by which the session has grown. */
function add(session: Session, target: FetchTarget): number {
  target.place = ++session.lastPlace
  session.targets.set(target.key, target)
  session.idle.active.add(target)
  return bytesOf(target)
}

/** Returns the bytes by which the session has grown. */
function update(session: Session, wanted: FetchTarget): number {
  const known = session.targets.get(wanted.key)
  if (known === undefined) return add(session, wanted)
  session.idle.wake(known)
  known.topic = wanted.topic ?? known.topic
  known.fetchOffset = wanted.fetchOffset
  known.partitionMaxBytes = wanted.partitionMaxBytes
  known.currentLeaderEpoch = wanted.currentLeaderEpoch
  known.lastFetchedEpoch = wanted.lastFetchedEpoch
  known.logStartOffset = wanted.logStartOffset
  // If the follower reports a lower high watermark than was last sent, store the lower value, so that the high
  // watermark is sent again. This happens because a follower ignores the high watermark in a response that makes it
  // truncate.
  if (wanted.reportedHighWatermark < known.toldHighWatermark) known.toldHighWatermark = wanted.reportedHighWatermark
  if (session.continuedOn === undefined) return 0
  known.windowBytes = wanted.windowBytes
  known.window = null
  // The follower has ignored the responses that were on their way, and may know no more than its own log start offset.
  known.toldHighWatermark = Math.min(known.toldHighWatermark, wanted.logStartOffset)
  known.toldLogStartOffset = Math.min(known.toldLogStartOffset, wanted.logStartOffset)
  return 0
}

/** Lets the next fetch of a continued session go on after the records of this response. */
function continueAfter(target: FetchTarget, { sizeInBytes, readEnd = -1 }: FetchedPartition): void {
  if (sizeInBytes === 0 || readEnd <= target.fetchOffset) return
  target.window ??= new SendWindow(target.fetchOffset, target.windowBytes)
  target.window.sent(readEnd, sizeInBytes)
  target.fetchOffset = readEnd
  // The logs agreed before these records, and a leader does not truncate within its epoch.
  target.lastFetchedEpoch = -1
}

function remember(target: FetchTarget, result: FetchedPartition): boolean {
  const changed =
    target.toldHighWatermark !== result.highWatermark ||
    target.toldLastStableOffset !== result.lastStableOffset ||
    target.toldLogStartOffset !== result.logStartOffset
  target.toldHighWatermark = result.errorCode === ErrorCode.NONE ? result.highWatermark : -1
  target.toldLastStableOffset = result.lastStableOffset
  target.toldLogStartOffset = result.logStartOffset
  return changed
}

/** Stores a result in the session, and returns whether the response must include the partition. */
function report(session: Session, target: FetchTarget, result: FetchedPartition): boolean {
  const changed = remember(target, result)
  if (session.continuedOn !== undefined) continueAfter(target, result)
  if (result.sizeInBytes > 0) target.place = ++session.lastPlace
  const { errorCode, records = [], sizeInBytes, divergingEpoch = null, preferredReadReplica = -1 } = result
  if (preferredReadReplica >= 0) return true
  return changed || sizeInBytes > 0 || records.length > 0 || errorCode !== ErrorCode.NONE || divergingEpoch !== null
}
