// The clients of the source: a writer or two transactional ones for each topic, a group that commits offsets, and an
// administrator who deletes records.
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch, type RecordDraft } from '../../../protocol/records/builder.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { isCompacted, type MirroredTopics, TOPICS, type Topic } from '../checkers/mirrored-topics.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { TransactionalProducer } from '../models/transactional-producer.ts'
import { Courier, type Room } from '../world/courier.ts'
import { BYTES_PER_SECOND } from '../world/mirror-mix.ts'
import type { Statistics } from '../world/statistics.ts'

export const GROUP = 'readers'
const TIMEOUT_MS = 3000
/** So many keys are in use at a time. Old keys are not written again, so that a wrong value stays. */
const KEYS = 6
const VALUES_PER_KEY = 60
/** Under a rate or a quota, each of these batches holds up the next fetch for long. */
const BULKY = { batches: 3, bytes: 13 * BYTES_PER_SECOND }
const LOSSY = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }

function settingsOf(topic: Topic, tombstoneMs: number): Record<string, string> {
  if (topic === 'bulky') return {}
  const compacted = {
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '0.01',
    'delete.retention.ms': String(tombstoneMs)
  }
  return { 'internal.segment.bytes': '1000', ...(isCompacted(topic) ? compacted : topic === 'lossy' ? LOSSY : {}) }
}

/** Returns the offset after the batch, or null if it was not acknowledged. */
export async function write(courier: Courier, topic: Topic, records: readonly RecordDraft[]): Promise<Offset | null> {
  const leader = courier.leaderOf(topic, 0)
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: buildBatch({ records }) }] }]
  const answer =
    leader &&
    (await courier.ask(leader.nodeId, produce, 9, { acks: -1, timeoutMs: TIMEOUT_MS, topicData }, TIMEOUT_MS + 500))
  const response = answer?.response?.responses[0]?.partitionResponses[0]
  if (response?.errorCode === ErrorCode.NONE) return response.baseOffset + records.length
  await courier.refresh()
  return null
}

export class SourceClients {
  /** The group's offset in the topic plain, as last acknowledged. */
  groupOffset: Offset = -1
  readonly #room: Room
  readonly #copies: MirroredTopics
  readonly #statistics: Statistics
  readonly #stopped = new Set<Topic>()
  readonly #clients = new Map<Topic, Promise<unknown>>()
  readonly #ackedEnds = new Map<Topic, Offset>()
  #values = 0

  constructor(room: Room, copies: MirroredTopics, statistics: Statistics) {
    this.#statistics = statistics
    this.#room = room
    this.#copies = copies
  }

  start(): void {
    for (const topic of TOPICS) this.#clients.set(topic, Promise.all(this.#clientsOf(topic)))
  }

  #clientsOf(topic: Topic): Promise<void>[] {
    if (topic === 'transactional' || topic === 'table') return [this.#transact(topic, 1), this.#transact(topic, 2)]
    if (topic === 'plain') return [this.#write(topic), this.#commit()]
    if (topic === 'trimmed') return [this.#write(topic), this.#trim()]
    return [this.#write(topic, topic === 'bulky' ? BULKY.batches : undefined)]
  }

  /** Below this offset, all is acknowledged, or belongs to writes of unknown outcome. */
  ackedEndOf(topic: Topic): Offset {
    return this.#ackedEnds.get(topic) ?? 0
  }

  /** Resolves when the clients of these topics have stopped. A transaction may be left open. */
  async stop(topics: readonly Topic[]): Promise<void> {
    for (const topic of topics) this.#stopped.add(topic)
    await Promise.all(topics.map(topic => this.#clients.get(topic)))
  }

  async createTopics(tombstoneMs: number): Promise<void> {
    const courier = new Courier(this.#room, 'creator')
    const topics = TOPICS.map(name => ({
      name,
      numPartitions: 1,
      replicationFactor: Math.min(this.#room.bootstrap.size, name === 'lossy' ? 2 : 3),
      configs: Object.entries(settingsOf(name, tombstoneMs)).map(([name, value]) => ({
        name,
        value
      }))
    }))
    while (!TOPICS.every(topic => courier.leaderOf(topic, 0))) {
      await courier.askAny(createTopics, 7, { topics, timeoutMs: TIMEOUT_MS }, 2 * TIMEOUT_MS)
      await courier.refresh()
    }
  }

  /** Batches of the topic lossy have one size, so that two histories have their batches at the same offsets. */
  #records(topic: Topic): RecordDraft[] {
    const { clock, random } = this.#room
    const length = topic === 'bulky' ? 1 : topic === 'lossy' ? 2 : 1 + random.below(3)
    return Array.from({ length }, () => {
      const value = `value ${++this.#values}`.padEnd(topic === 'bulky' ? BULKY.bytes : 0)
      return {
        timestamp: Math.floor(clock.nowMs()),
        key: Buffer.from(`key ${Math.floor(this.#values / VALUES_PER_KEY) + random.below(KEYS)}`),
        value: isCompacted(topic) && random.below(3) === 0 ? null : Buffer.from(value)
      }
    })
  }

  #rest(averageMs: number): Promise<void> {
    return pause(this.#room.clock, 1 + this.#room.random.below(2 * averageMs))
  }

  async #write(topic: Topic, attempts = Number.POSITIVE_INFINITY): Promise<void> {
    const courier = new Courier(this.#room, `writer-${topic}`)
    await courier.refresh()
    for (let left = attempts; left-- > 0 && !this.#stopped.has(topic); await this.#rest(500)) {
      const records = this.#records(topic)
      const end = await write(courier, topic, records)
      if (end === null) continue
      this.#statistics.ackedRecords += records.length
      this.#ackedEnds.set(topic, end)
    }
  }

  async #transact(topic: Topic, protocol: 1 | 2): Promise<void> {
    const { random } = this.#room
    const id = `${topic}-${protocol}`
    const courier = new Courier(this.#room, id)
    const leavesOpen = random.below(3) === 0
    while (!this.#stopped.has(topic)) {
      const producer = new TransactionalProducer(courier, id, protocol)
      let isWell = await producer.initProducerId(600_000, 'successor')
      while (isWell && !this.#stopped.has(topic)) {
        isWell = await producer.addPartition(topic)
        isWell &&= await producer.send(topic, producer.batchOf(topic, this.#records(topic)))
        if (isWell) this.#ackedEnds.set(topic, this.#copies.sourceEndOf(topic))
        await this.#rest(700)
        if (!isWell || (this.#stopped.has(topic) ? leavesOpen : random.below(2) === 0)) continue
        const commits = random.below(3) > 0
        isWell = await producer.endTxn(commits)
        this.#statistics.transactions++
        if (commits && isWell) this.#statistics.committedTransactions++
        // In the old protocol, a delayed EndTxn would end the next transaction of the same epoch.
        if (protocol === 1 && producer.hasUnanswered) break
      }
    }
  }

  /** Goes on until its last commit is acknowledged. */
  async #commit(): Promise<void> {
    const link = new CoordinatorLink(new Courier(this.#room, 'committer'), GROUP)
    for (let isAcked = false; !(isAcked && this.#stopped.has('plain')); await this.#rest(400)) {
      const committedOffset = this.#copies.sourceEndOf('plain')
      const topics = [{ name: 'plain', partitions: [{ partitionIndex: 0, committedOffset }] }]
      const response = await link.ask(offsetCommit, 8, { groupId: GROUP, topics })
      isAcked = response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
      if (isAcked) this.groupOffset = committedOffset
      else link.nodeId = -1
    }
  }

  async #trim(): Promise<void> {
    const courier = new Courier(this.#room, 'trimmer')
    for (; !this.#stopped.has('trimmed'); await this.#rest(2000)) {
      await courier.refresh()
      const offset = Math.max(0, this.#copies.sourceEndOf('trimmed') - this.#room.random.below(30))
      const topics = [{ name: 'trimmed', partitions: [{ partitionIndex: 0, offset }] }]
      const leader = courier.leaderOf('trimmed', 0)
      if (leader) await courier.ask(leader.nodeId, deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS }, TIMEOUT_MS)
    }
  }
}
