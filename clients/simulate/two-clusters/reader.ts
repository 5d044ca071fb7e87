// A consumer with read_committed that reads a copy from its start, and checks what it has got.
import { EARLIEST, READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { View } from '../checkers/committed-view.ts'
import { isCompacted, type MirroredTopics, OWN_VALUE, type Topic } from '../checkers/mirrored-topics.ts'
import { type TextRecord, textRecordOf } from '../checkers/snapshots/contents.ts'
import { committedBatchesOf } from '../models/committed-reader.ts'
import { Courier, type Room } from '../world/courier.ts'
import { demand } from '../world/violation.ts'

export const READER = 'reader'
const RETRY_MS = 500
const TIMEOUT_MS = 5000
const FETCH_BYTES = 100_000
const FAILURES_IN_A_ROW = 5

/** A topic that was made from a copy. */
interface Restored {
  readonly name: string
  readonly end: Offset
}

export class Reader {
  readonly #room: Room
  readonly #copies: MirroredTopics
  readonly #place: string

  constructor(room: Room, copies: MirroredTopics, place: string) {
    this.#room = room
    this.#copies = copies
    this.#place = place
  }

  /** Returns null if the topic could not be read. */
  async check(topic: Topic, restored?: Restored): Promise<View | null> {
    const name = restored?.name ?? topic
    // Compaction may remove a tombstone between two fetches, so a table counts as wrong only after a second pass.
    for (let mayDiffer = isCompacted(topic); ; mayDiffer = false) {
      // An earlier courier would remember the leader epochs of a copy that was deleted.
      const courier = new Courier(this.#room, READER)
      const view = await read(courier, name)
      courier.close()
      const difference = view && this.#copies.differenceOf(topic, view, restored?.end)
      if (difference === null) return view
      demand(mayDiffer, 'mirror-view', () => `${name} in ${this.#place}: ${difference}`)
    }
  }

  /** Reads until it gets a record from after the promotion, which an open transaction would hold back. */
  async checkPromoted(topic: Topic): Promise<void> {
    while (!(await this.check(topic))?.records.some(each => each.value === OWN_VALUE))
      await pause(this.#room.clock, RETRY_MS)
  }

  async checkRestored(topic: Topic, restored: Restored): Promise<void> {
    while (((await this.check(topic, restored))?.end ?? -1) < restored.end) await pause(this.#room.clock, RETRY_MS)
  }
}

async function read(courier: Courier, topic: string): Promise<View | null> {
  await courier.refresh()
  const nodeId = courier.leaderOf(topic, 0)?.nodeId ?? -1
  const records: TextRecord[] = []
  let end = await startOf(courier, nodeId, topic)
  for (let failures = 0; end >= 0 && failures < FAILURES_IN_A_ROW; failures++) {
    const partitions = [{ partition: 0, fetchOffset: end, partitionMaxBytes: FETCH_BYTES }]
    const topics = [{ topicId: courier.topicIdOf(topic), partitions }]
    const request = { maxWaitMs: RETRY_MS, minBytes: 1, isolationLevel: READ_COMMITTED, topics }
    const answer = await courier.ask(nodeId, fetch, 13, request, TIMEOUT_MS)
    const fetched = answer.response?.responses[0]?.partitions[0]
    if (fetched?.errorCode !== ErrorCode.NONE) continue
    for (const batch of committedBatchesOf(fetched)) {
      end = batch.next
      failures = 0
      if (batch.isDelivered) records.push(...Array.from(batch.records, textRecordOf))
    }
    if (end >= fetched.lastStableOffset) return { end, records }
  }
  return null
}

/** -1 without an answer. */
async function startOf(courier: Courier, nodeId: number, name: string): Promise<Offset> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: EARLIEST }] }]
  const answer = await courier.ask(nodeId, listOffsets, 7, { replicaId: -1, topics }, TIMEOUT_MS)
  return answer.kind === 'answered' ? (answer.response.topics[0]?.partitions[0]?.offset ?? -1) : -1
}
