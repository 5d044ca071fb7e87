// The applications of one cluster: writers, an exactly-once copy, and a group that works at least once (topics.ts).
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { buildBatch, type RecordDraft } from '../../../protocol/records/builder.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type TextRecord, textRecordOf } from '../checkers/snapshots/contents.ts'
import { committedBatchesOf, fetchCommitted } from '../models/committed-reader.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { deliver } from '../models/delivery.ts'
import { TransactionalProducer } from '../models/transactional-producer.ts'
import { Courier, type Room } from '../world/courier.ts'
import type { Statistics } from '../world/statistics.ts'
import type { Acknowledged } from './acknowledged.ts'
import { COPIES, outputOf, SHORTENED, SINGLES, type Topic } from './topics.ts'

const REST_MS = 1500
/** Their output must fit into one segment, also after an outage. */
const ORDERS_MAX = 60
const HURRY_MS = 20
const RETRY_MS = 200
const TIMEOUT_MS = 3000
const TRANSACTION_MS = 20_000
const KEPT_BY_TRIM = 5

export class Clients {
  readonly #room: Room
  readonly #acknowledged: Acknowledged
  readonly #statistics: Statistics
  readonly #resting = new Set<() => void>()
  #hurriedUntilMs = 0
  #isFinishing = false

  constructor(room: Room, acknowledged: Acknowledged, statistics: Statistics) {
    this.#room = room
    this.#acknowledged = acknowledged
    this.#statistics = statistics
  }

  /** They end with the process of their room. */
  async run(): Promise<void> {
    const writers = ['orders' as const, ...SHORTENED, ...SINGLES].map(topic => this.#write(topic))
    await Promise.all([...writers, this.#copy(), this.#notify()])
  }

  stopWriters(): void {
    this.#isFinishing = true
  }

  /** Only work that coincides with a snapshot can make it inconsistent. */
  hurry(): void {
    this.#hurriedUntilMs = this.#nowMs + HURRY_MS
    for (const wake of this.#resting) wake()
  }

  /** Waits for open transactions. */
  async read(topic: Topic, from: Offset): Promise<TextRecord[]> {
    const courier = new Courier(this.#room, 'reader')
    const all: TextRecord[] = []
    for (let position = from, end = await endOf(courier, topic); position < end;) {
      const fetched = await fetchRecords(courier, topic, position, RETRY_MS)
      all.push(...fetched.records)
      position = fetched.next
    }
    courier.close()
    return all
  }

  async commit(group: string, committedOffset: Offset, link = this.#linkOf(group)): Promise<void> {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset }] }]
    for (; ; await pause(this.#room.clock, RETRY_MS)) {
      const response = await link.ask(offsetCommit, 8, { groupId: group, topics })
      if (response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE) return
      link.nodeId = -1
    }
  }

  get #nowMs(): number {
    return this.#room.clock.nowMs()
  }

  #linkOf(group: string): CoordinatorLink {
    return new CoordinatorLink(new Courier(this.#room, group), group)
  }

  async #write(topic: Topic): Promise<void> {
    const { clock, random } = this.#room
    const courier = new Courier(this.#room, topic)
    while (!this.#isFinishing) {
      const records = Array.from({ length: 1 + random.below(2) }, () => ({ key: '', value: random.uuid() }))
      const offset = (await this.#send(courier, topic, records)) - random.below(KEPT_BY_TRIM)
      const leader = courier.leaderOf(topic, 0)
      if (topic === 'trimmed' && offset > 0 && leader !== null && random.below(5) === 0) {
        const topics = [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }]
        await courier.ask(leader.nodeId, deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS }, TIMEOUT_MS)
      }
      await (topic === 'orders' ? this.#rest() : pause(clock, random.below(REST_MS)))
    }
  }

  /** Returns the offset after the records. */
  async #send(courier: Courier, topic: Topic, records: readonly Omit<TextRecord, 'offset'>[]): Promise<Offset> {
    const sentMs = this.#nowMs
    const base = (await deliver(courier, topic, buildBatch({ records: this.#drafts(records) }), () => false))!
    for (const [at, { value }] of records.entries())
      this.#acknowledged.wrote({ topic, offset: base + at, value, atMs: this.#nowMs }, sentMs)
    this.#statistics.ackedRecords += records.length
    return base + records.length
  }

  async #copy(): Promise<void> {
    const { random } = this.#room
    const link = this.#linkOf('copier')
    for (; ; await this.#rest()) {
      const producer = new TransactionalProducer(link.courier, 'copier', 2)
      if (!(await producer.initProducerId(TRANSACTION_MS, 'successor'))) continue
      for (let position = await this.#position(link); ;) {
        const { records, next } = await this.#orders(link.courier, position)
        const batchOf = (topic: Topic) =>
          producer.batchOf(topic, this.#drafts(records.map(each => outputOf(topic, each))))
        const written = await Promise.all([
          ...COPIES.map(topic => producer.send(topic, batchOf(topic))),
          producer.txnOffsetCommit('copier', 'orders', { partitionIndex: 0, committedOffset: next })
        ])
        await this.#rest()
        const commits = random.below(5) > 0
        if (written.includes(false) || !(await producer.endTxn(commits))) break
        this.#statistics.transactions++
        if (!commits) continue
        this.#statistics.committedTransactions++
        this.#acknowledged.committed('copier', next, this.#nowMs)
        position = next
      }
    }
  }

  /** Its commits promise nothing, because a repeated one may arrive after the next. */
  async #notify(): Promise<void> {
    const link = this.#linkOf('notifier')
    for (let position = await this.#position(link); ; await this.#rest()) {
      const { records, next } = await this.#orders(link.courier, position)
      await this.#send(link.courier, 'notices', records)
      await this.commit('notifier', next, link)
      position = next
    }
  }

  async #orders(courier: Courier, from: Offset) {
    for (;;) {
      const { records, next } = await fetchRecords(courier, 'orders', from, REST_MS)
      if (records.length > 0)
        return { records: records.slice(0, ORDERS_MAX), next: records[ORDERS_MAX]?.offset ?? next }
    }
  }

  async #position(link: CoordinatorLink): Promise<Offset> {
    const request = { groupId: link.groupId, topics: [{ name: 'orders', partitionIndexes: [0] }], requireStable: true }
    for (; ; await pause(this.#room.clock, RETRY_MS)) {
      const response = await link.ask(offsetFetch, 7, request)
      const told = response?.errorCode === ErrorCode.NONE ? response.topics[0]?.partitions[0] : undefined
      if (told?.errorCode === ErrorCode.NONE) return Math.max(0, told.committedOffset)
      link.nodeId = -1
    }
  }

  #drafts(records: readonly Omit<TextRecord, 'offset'>[]): RecordDraft[] {
    return records.map(({ key, value }) => ({
      timestamp: this.#nowMs,
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value)
    }))
  }

  #rest(): Promise<void> {
    const { clock, random } = this.#room
    return new Promise(resolve => {
      const wake = (): void => {
        this.#resting.delete(wake)
        resolve()
      }
      this.#resting.add(wake)
      clock.after(random.below(this.#nowMs < this.#hurriedUntilMs ? HURRY_MS : REST_MS), wake)
    })
  }
}

/** A new leader refuses this request until its high watermark is right. */
async function endOf(courier: Courier, name: Topic): Promise<Offset> {
  const request = { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }
  for (; ; await pause(courier.room.clock, RETRY_MS)) {
    await courier.refresh()
    const leader = courier.leaderOf(name, 0)
    const answer = leader && (await courier.ask(leader.nodeId, listOffsets, 7, request, TIMEOUT_MS))
    const told = answer?.response?.topics[0]?.partitions[0]
    if (told?.errorCode === ErrorCode.NONE) return told.offset
  }
}

async function fetchRecords(courier: Courier, topic: Topic, from: Offset, maxWaitMs: number) {
  const fetched = await fetchCommitted(courier, { topic, partition: 0 }, from, maxWaitMs)
  const batches = [...committedBatchesOf(fetched)]
  const records = batches.flatMap(each => (each.isDelivered ? Array.from(each.records, textRecordOf) : []))
  return {
    records: records.filter(each => each.offset >= from),
    next: batches.at(-1)?.next ?? from
  }
}
