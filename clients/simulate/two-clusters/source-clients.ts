// The clients of the source: a writer for each topic, two transactional ones, a group that commits offsets, and an
// administrator who deletes records.
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch, type RecordDraft } from '../../../protocol/records/builder.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type MirroredTopics, TOPICS, type Topic } from '../checkers/mirrored-topics.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { TransactionalProducer } from '../models/transactional-producer.ts'
import { Courier, type Room } from '../world/courier.ts'

export const GROUP = 'readers'
const TIMEOUT_MS = 3000
const KEYS = 12
const SETTINGS: Partial<Record<Topic, Record<string, string>>> = {
  compacted: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' },
  lossy: { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
}

/** Returns the offset after the batch, or null if it was not acknowledged. */
export async function write(courier: Courier, topic: Topic, records: readonly RecordDraft[]): Promise<Offset | null> {
  const leader = courier.leaderOf(topic, 0)
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: buildBatch({ records }) }] }]
  const answer =
    leader &&
    (await courier.ask(leader.nodeId, produce, 9, { acks: -1, timeoutMs: TIMEOUT_MS, topicData }, TIMEOUT_MS + 500))
  const response = answer?.kind === 'answered' ? answer.response.responses[0]?.partitionResponses[0] : undefined
  if (response?.errorCode === ErrorCode.NONE) return response.baseOffset + records.length
  await courier.refresh()
  return null
}

export class SourceClients {
  ackedRecords = 0
  transactions = 0
  committedTransactions = 0
  /** The group's offset in the topic plain, as last acknowledged. */
  groupOffset: Offset = -1
  readonly #room: Room
  readonly #copies: MirroredTopics
  readonly #ackedEnds = new Map<Topic, Offset>()
  #isStopping = false
  #values = 0

  constructor(room: Room, copies: MirroredTopics) {
    this.#room = room
    this.#copies = copies
  }

  /** Resolves when all clients have stopped. A transaction may be left open. */
  async run(): Promise<void> {
    const plain = TOPICS.filter(topic => topic !== 'transactional').map(topic => this.#write(topic))
    await Promise.all([...plain, this.#transact('one', 1), this.#transact('two', 2), this.#commit(), this.#trim()])
  }

  /** Below this offset, all is acknowledged, or belongs to writes of unknown outcome. */
  ackedEndOf(topic: Topic): Offset {
    return this.#ackedEnds.get(topic) ?? 0
  }

  stop(): void {
    this.#isStopping = true
  }

  async createTopics(): Promise<void> {
    const courier = new Courier(this.#room, 'creator')
    const topics = TOPICS.map(name => ({
      name,
      numPartitions: 1,
      replicationFactor: Math.min(this.#room.bootstrap.size, name === 'lossy' ? 2 : 3),
      configs: Object.entries({ 'internal.segment.bytes': '2000', ...SETTINGS[name] }).map(([name, value]) => ({
        name,
        value
      }))
    }))
    while (!TOPICS.every(topic => courier.leaderOf(topic, 0))) {
      await courier.ask(courier.anyNode(), createTopics, 7, { topics, timeoutMs: TIMEOUT_MS }, 2 * TIMEOUT_MS)
      await courier.refresh()
    }
  }

  /** Batches of the topic lossy have one size, so that two histories have their batches at the same offsets. */
  #records(topic: Topic): RecordDraft[] {
    const { clock, random } = this.#room
    return Array.from({ length: topic === 'lossy' ? 2 : 1 + random.below(3) }, () => ({
      timestamp: Math.floor(clock.nowMs()),
      key: Buffer.from(`key ${random.below(KEYS)}`),
      value: Buffer.from(`value ${++this.#values}`)
    }))
  }

  #rest(averageMs: number): Promise<void> {
    return pause(this.#room.clock, 1 + this.#room.random.below(2 * averageMs))
  }

  async #write(topic: Topic): Promise<void> {
    const courier = new Courier(this.#room, `writer-${topic}`)
    for (; !this.#isStopping; await this.#rest(400)) {
      const records = this.#records(topic)
      const end = await write(courier, topic, records)
      if (end === null) continue
      this.ackedRecords += records.length
      this.#ackedEnds.set(topic, end)
    }
  }

  async #transact(id: string, protocol: 1 | 2): Promise<void> {
    const { random } = this.#room
    const courier = new Courier(this.#room, id)
    while (!this.#isStopping) {
      const producer = new TransactionalProducer(courier, id, protocol)
      let isWell = await producer.initProducerId(600_000, 'successor')
      while (isWell && !this.#isStopping) {
        isWell = await producer.addPartition('transactional')
        isWell &&= await producer.send(
          'transactional',
          producer.batchOf('transactional', this.#records('transactional'))
        )
        if (isWell) this.#ackedEnds.set('transactional', this.#copies.sourceEndOf('transactional'))
        await this.#rest(400)
        if (!isWell || this.#isStopping || random.below(2) === 0) continue
        const commits = random.below(3) > 0
        isWell = await producer.endTxn(commits)
        this.transactions++
        if (commits && isWell) this.committedTransactions++
      }
    }
  }

  /** Goes on until its last commit is acknowledged. */
  async #commit(): Promise<void> {
    const link = new CoordinatorLink(new Courier(this.#room, 'committer'), GROUP)
    for (let isAcked = false; !(isAcked && this.#isStopping); await this.#rest(400)) {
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
    for (; !this.#isStopping; await this.#rest(2000)) {
      await courier.refresh()
      const offset = Math.max(0, this.#copies.sourceEndOf('trimmed') - this.#room.random.below(30))
      const topics = [{ name: 'trimmed', partitions: [{ partitionIndex: 0, offset }] }]
      const leader = courier.leaderOf('trimmed', 0)
      if (leader) await courier.ask(leader.nodeId, deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS }, TIMEOUT_MS)
    }
  }
}
