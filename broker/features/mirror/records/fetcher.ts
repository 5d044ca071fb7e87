// Fetches the partitions of one mirror that this broker leads from one broker of the source, as a consumer that also
// reads uncommitted records. The next fetch is sent as soon as an answer is appended, while the disks and followers work.
import { EARLIEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import { Holds } from '../../../../protocol/memory-pool.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { commonVersion } from '../../../../protocol/offers.ts'
import { ZERO_UUID } from '../../../../protocol/types.ts'
import type { FetchedPartition } from '../../../partitions/partition/following.ts'
import type { ByteLimit } from '../../../quotas/replication.ts'
import type { MirrorParts } from '../parts.ts'
import type { SourceLink } from '../source/link.ts'
import { checkAnswer } from '../source/source.ts'
import type { PartitionCopy } from './copy.ts'
import { listSourceOffsets } from './source-offsets.ts'
import { keyOf, SourceSession, type Wanted } from './source-session.ts'

const WITH_SESSIONS = 7
const WITH_NAMES = 12
const WITH_TOPIC_IDS = 13
const WAIT_MS = 800
const PAUSE_MS_MAX = 500
const FETCH_MS = 30_000
/** Also for one partition: Kafka fills each limit with a part of a batch, which has to be fetched again. */
const BYTES_MAX = 16 * 1024 * 1024
/** On a slow link, the size falls to this until answers arrive in time. */
const BYTES_MIN = 64 * 1024
/** Of all partitions of this fetcher. */
const UNCOMMITTED_BYTES_MAX = 64 * 1024 * 1024
const BUSY_MS = 5
/** Both sides visit all partitions for each fetch. So after a small answer, it pauses for a millisecond for each so many of them. */
const PARTITIONS_PER_MS = 20
/** After a fetch of all partitions, those with a backlog are fetched alone for this many such pauses. */
const BEHIND_FACTOR = 4
const OF_SESSIONS: readonly number[] = [
  ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
]

interface Asked extends Wanted {
  readonly copy: PartitionCopy
  readonly turn: number
}

export class Fetcher {
  readonly link: SourceLink
  /** Those that have got records move to the end, so that all take turns. */
  readonly copies = new Set<PartitionCopy>()
  /** As of the last fetch. */
  namesTopicIds = false
  readonly #o: Pick<MirrorParts, 'clock' | 'logger'>
  readonly #limit: ByteLimit
  readonly #holds = new Holds()
  readonly #session = new SourceSession(true)
  /** An answer that comes too late is lost, so the size grows only on a link that has proved quick. */
  #bytesMax = BYTES_MAX / 8
  #linkEnds = 0
  #allDueMs = 0
  #isClosed = false
  /** True if a partition was added after the round began. */
  #hasNew = false
  #wake = (): void => {}

  constructor(o: Pick<MirrorParts, 'clock' | 'logger'>, link: SourceLink, limit: ByteLimit) {
    this.#o = o
    this.link = link
    this.#limit = limit
    void this.#run()
  }

  add(copy: PartitionCopy): void {
    this.copies.add(copy)
    this.#hasNew = true
    this.#wake()
  }

  close(): void {
    this.#isClosed = true
    this.link.close()
    this.#wake()
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      this.#hasNew = false
      const pauseMs = await this.#round().catch(error => this.#failed(error, this.copies))
      this.#holds.letGo()
      if (pauseMs === 0 || this.#hasNew || this.#isClosed) continue
      await new Promise<void>(resolve => {
        this.#wake = resolve
        this.#o.clock.after(pauseMs, resolve)
      })
    }
  }

  /** Returns the pause before the next round. */
  async #round(): Promise<number> {
    if (this.#linkEnds !== this.link.ends) {
      for (const copy of this.copies) copy.interrupt()
      this.#session.restart()
    }
    this.#linkEnds = this.link.ends
    const nowMs = this.#o.clock.monotonicMs()
    const ready: PartitionCopy[] = []
    let waitMs = WAIT_MS
    let uncommitted = 0
    for (const copy of this.copies) {
      const ms = copy.waitMs(nowMs)
      if (ms === 0) ready.push(copy)
      else waitMs = Math.min(waitMs, Math.ceil(ms))
      if (ms <= BUSY_MS) uncommitted += copy.uncommittedBytes
    }
    if (ready.length === 0) return waitMs
    if (this.link.offers === null) {
      await this.link.versionOf(fetch, WITH_TOPIC_IDS)
      return 0
    }
    const locating = ready.filter(each => each.isLocating)
    if (locating.length > 0) {
      await listSourceOffsets(this.link, locating, EARLIEST, (copy, errorCode, offset) =>
        copy.located(errorCode, offset)
      )
      return 0
    }
    // Partitions whose replicas are stuck must not stop the others.
    const taking = uncommitted > UNCOMMITTED_BYTES_MAX ? ready.filter(each => each.uncommittedBytes === 0) : ready
    if (taking.length === 0) return BUSY_MS
    const behind = nowMs < this.#allDueMs ? taking.filter(each => each.isBehind) : []
    if (behind.length > 0 && behind.length < taking.length) return await this.#fetch(behind, BUSY_MS, false)
    const pauseMs = await this.#fetch(taking, taking === ready ? waitMs : BUSY_MS, true)
    this.#allDueMs = this.#o.clock.monotonicMs() + Math.floor((BEHIND_FACTOR * taking.length) / PARTITIONS_PER_MS)
    return pauseMs
  }

  async #fetch(copies: readonly PartitionCopy[], maxWaitMs: number, usesSession: boolean): Promise<number> {
    const { clock } = this.#o
    const maxBytes = this.#limit.reserveAll(this.#bytesMax)
    if (maxBytes === 0) return Math.max(1, this.#limit.waitMs)
    const upTo = copies.some(each => each.sourceTopicId === ZERO_UUID) ? WITH_NAMES : WITH_TOPIC_IDS
    const version = commonVersion(fetch, fetch.versions[0], upTo, this.link.offers!) ?? upTo
    this.namesTopicIds = version >= WITH_TOPIC_IDS
    const asked = new Map(
      copies
        .map(askedOf)
        .map(each => [keyOf(version < WITH_TOPIC_IDS ? each.topic : each.topicId, each.partition), each])
    )
    const session = usesSession && version >= WITH_SESSIONS ? this.#session : new SourceSession(false)
    const request = { maxWaitMs, minBytes: 1, maxBytes, isolationLevel: 0, ...session.fieldsFor(asked) }
    const sentMs = clock.monotonicMs()
    let bytes = 0
    try {
      const response = await this.link.send(fetch, request, { upTo, timeoutMs: FETCH_MS, holds: this.#holds })
      if (this.#isClosed || this.#linkEnds !== this.link.ends) return 0
      if (OF_SESSIONS.includes(response.errorCode)) {
        session.restart(response.errorCode)
        return Math.max(BUSY_MS, response.throttleTimeMs)
      }
      checkAnswer(response.errorCode, 'Fetch')
      bytes = this.#take(session.answersIn(response), asked, sentMs)
      if (2 * bytes >= this.#bytesMax && clock.monotonicMs() - sentMs < FETCH_MS / 10)
        this.#bytesMax = Math.min(BYTES_MAX, 2 * this.#bytesMax)
      // Kafka sends nothing if the answer would exceed the quota. Beside other readers, a large one would never fit.
      if (bytes === 0 && response.throttleTimeMs > 0) this.#bytesMax = Math.max(BYTES_MIN, this.#bytesMax / 2)
      // With nothing to send, a source that does not wait would be asked without a pause.
      const pauseMs =
        bytes < BYTES_MIN ? Math.max(Number(bytes === 0), Math.floor(copies.length / PARTITIONS_PER_MS)) : 0
      return Math.max(response.throttleTimeMs, Math.min(PAUSE_MS_MAX, pauseMs))
    } catch (error) {
      session.restart()
      throw error
    } finally {
      this.#limit.settle(maxBytes, bytes)
    }
  }

  /** Returns the number of bytes in the answer. */
  #take(answers: ReadonlyMap<string, FetchedPartition>, asked: ReadonlyMap<string, Asked>, sentMs: number): number {
    let bytes = 0
    for (const [key, answer] of answers) {
      const { copy, turn } = asked.get(key) ?? {}
      const size = answer.errorCode === ErrorCode.NONE ? (answer.records?.length ?? 0) : 0
      bytes += size
      if (!copy?.isCurrent || copy.turn !== turn || !this.copies.has(copy)) continue
      if (size > 0 && this.copies.delete(copy)) this.copies.add(copy)
      try {
        copy.fetched(answer, sentMs)
      } catch (error) {
        this.#failed(error, [copy])
      }
    }
    return bytes
  }

  #failed(error: unknown, copies: Iterable<PartitionCopy>): number {
    if (this.#isClosed) return 0
    if (!isFailure(error)) this.#o.logger.error({ err: error }, 'mirror-failed')
    if (isFailure(error, 'ERR_TIMEOUT')) this.#bytesMax = Math.max(BYTES_MIN, this.#bytesMax / 4)
    for (const copy of copies) copy.failed((error as Error).message)
    return 1
  }
}

function askedOf(copy: PartitionCopy): Asked {
  const { sourceTopicId: topicId, sourceEpoch: currentLeaderEpoch, fetchOffset, turn } = copy
  const { topic, partition } = copy.partition.topicPartition
  return { topic, topicId, partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: BYTES_MAX, copy, turn }
}
