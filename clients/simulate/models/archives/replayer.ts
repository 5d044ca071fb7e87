// A consumer that reads an archive again and again, from its start or from a random offset. Each response must be a
// part of the log of the leader that has sent it.
import { READ_COMMITTED } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { batchesOf, checkBatch } from '../../../../protocol/records/batch.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { isSame, type Row, rowAt, shown } from '../../checkers/replicas/rows.ts'
import type { LeaderLog } from '../../checkers/tiers/leader-log.ts'
import type { Courier, Leader } from '../../world/courier.ts'
import { demand } from '../../world/violation.ts'
import { committedBatchesOf } from '../committed-reader.ts'
import type { Archive } from './archive.ts'

const FETCH_VERSION = 12
const RESPONSE_TIMEOUT_MS = 4000

type Fetched = ResponseOf<typeof fetch>['responses'][number]['partitions'][number]

export class Replayer {
  readonly #courier: Courier
  readonly #archive: Archive

  constructor(courier: Courier, archive: Archive) {
    this.#courier = courier
    this.#archive = archive
  }

  async run(rest: number, isStopping: () => boolean): Promise<void> {
    const { clock, random } = this.#courier.room
    for (let position = 0; !isStopping() && !this.#archive.watched.isDeleted;) {
      const { next, isAtEnd } = await this.#read(position, random.below(2))
      position = !isAtEnd ? next : random.below(2) * random.below(next + 1)
      await pause(clock, Math.min(random.below(isAtEnd ? 3000 : 600) * rest, 20_000))
    }
    if (this.#archive.watched.isDeleted) this.#courier.close()
  }

  /** Reads everything with both isolation levels. */
  async readAll(): Promise<void> {
    for (const isolationLevel of [0, READ_COMMITTED]) {
      for (let read = { next: 0, isAtEnd: false }; !read.isAtEnd;) read = await this.#read(read.next, isolationLevel)
    }
    this.#courier.close()
  }

  /** Sends one fetch, at the offset of the log that is nearest to `position`. */
  async #read(position: Offset, isolationLevel: number): Promise<{ next: Offset; isAtEnd: boolean }> {
    const courier = this.#courier
    const { clock, random } = courier.room
    const { topic, watched } = this.#archive
    const leader = courier.leaderOf(topic, 0)
    const log = watched.leaders.get(leader?.leaderEpoch ?? -1)
    // A partition with one replica is opened by its first request.
    if (leader !== null && log === undefined) await this.#fetch(leader, 0, isolationLevel)
    if (leader !== null && log !== undefined) {
      const fetchOffset = Math.min(Math.max(position, log.startOffset), log.highWatermark)
      const fetched = await this.#fetch(leader, fetchOffset, isolationLevel)
      // The checkers do not follow a topic that is being deleted.
      if (watched.isDeleted) return { next: position, isAtEnd: true }
      if (fetched?.errorCode === ErrorCode.NONE) {
        const next = this.#check(log, fetchOffset, fetched, isolationLevel === READ_COMMITTED)
        return { next, isAtEnd: next >= (isolationLevel === 0 ? fetched.highWatermark : fetched.lastStableOffset) }
      }
      const isOutside = fetched?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE
      demand(
        isOutside ? fetchOffset < log.startOffset : fetched?.errorCode !== ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE,
        'reads-committed',
        () => `${log.name} begins at ${log.startOffset}, and answers ${fetchOffset} with error ${fetched?.errorCode}`
      )
    }
    await pause(clock, 50 + random.below(400))
    await courier.refresh()
    return { next: position, isAtEnd: false }
  }

  async #fetch(
    { nodeId, leaderEpoch }: Leader,
    fetchOffset: Offset,
    isolationLevel: number
  ): Promise<Fetched | undefined> {
    const maxBytes = 100 + this.#courier.room.random.below(4000)
    const partitions = [{ partition: 0, currentLeaderEpoch: leaderEpoch, fetchOffset, partitionMaxBytes: maxBytes }]
    const topics = [{ topic: this.#archive.topic, partitions }]
    const request = { maxWaitMs: 300, minBytes: 1, maxBytes, isolationLevel, topics }
    const answer = await this.#courier.ask(nodeId, fetch, FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
    return answer.response?.responses[0]?.partitions[0]
  }

  /** Returns the next offset. */
  #check(log: LeaderLog, from: Offset, fetched: Fetched, isCommittedOnly: boolean): Offset {
    const bytes = fetched.records ?? Buffer.alloc(0)
    const asSeen = [...committedBatchesOf(fetched)]
    let next = from
    for (const [index, at] of [...batchesOf(bytes)].entries()) {
      checkBatch(bytes, at)
      const found = rowAt(bytes, at)
      const row = log.at(next)
      if (!isSame(found, row) && this.#isOfLaterLeader(found, log)) return next
      demand(
        row !== undefined && isSame(found, row) && row.last < log.highWatermark,
        'reads-committed',
        () => `${log.name} gave ${shown(found)} for ${next}; it has ${row && shown(row)} below ${log.highWatermark}`
      )
      next = row.last + 1
      if (!isCommittedOnly || row.isControl) continue
      const result = row.isTransactional ? log.results.get(row) : 'commit'
      const isDelivered = asSeen[index]?.isDelivered
      demand(
        result === (isDelivered ? 'commit' : 'abort'),
        'isolation',
        () => `${log.name}: ${shown(row)} is ${isDelivered ? 'delivered' : 'dropped'}; its result is ${result}`
      )
    }
    return next
  }

  /** A leader that was replaced can learn of its successor's uploads before it gives up its role. */
  #isOfLaterLeader(found: Row, log: LeaderLog): boolean {
    return [...this.#archive.watched.uploaded].some(([row, epoch]) => epoch > log.epoch && isSame(found, row))
  }
}
