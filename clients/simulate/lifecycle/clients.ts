// The clients in the life of a cluster. Each machine has a producer that writes to it whenever it claims to lead, whatever
// cluster it belongs to, so that every acknowledgement which a real client could get is in the ledger.
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { baseOffset, batchesOf, lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Debt, type Entry, type LifeLedger, marksIn } from '../checkers/lifecycle/ledger.ts'
import { Courier, type Room } from '../world/courier.ts'
import type { Fleet, NamedPartition } from './fleet.ts'
import type { Machine } from './machine.ts'

export interface ClientParts {
  readonly room: Room
  readonly fleet: Fleet
  readonly ledger: LifeLedger
  /** What the cluster owes for an acknowledgement that this machine has just given. */
  readonly debtOf: (machine: Machine) => Debt
}

type Target = Pick<NamedPartition, 'name' | 'topic' | 'index'>

const VERSIONS = { metadata: 12, produce: 9, createTopics: 7, fetch: 12 }
const REQUEST_TIMEOUT_MS = 2000
const RESPONSE_TIMEOUT_MS = 3000
const PAUSE_MS = { least: 100, more: 700 }
const PARTITIONS_PER_WRITE = 4
const TOPICS_MAX = 10
/** A producer creates a topic before one in this many writes. */
const WRITES_PER_TOPIC = 100
const BULK = { partitions: 24, bytesEach: 300_000 }
const FETCH_BYTES = 2 ** 20

export class Clients {
  readonly #o: ClientParts
  /** Created automatically, so a node that has lost it accepts records for it again. */
  readonly #firstTopic: string
  /** For each partition, when the newest acknowledged write was sent. */
  readonly #writtenMs = new Map<string, number>()
  readonly #triedMs = new Map<string, number>()

  constructor(parts: ClientParts) {
    this.#o = parts
    this.#firstTopic = parts.ledger.newMark()
  }

  get nowMs(): number {
    return this.#o.room.clock.monotonicMs()
  }

  hasWrittenSince(partition: string, sinceMs: number): boolean {
    return (this.#writtenMs.get(partition) ?? -1) >= sinceMs
  }

  /** Writes until the machine has left. */
  async writeTo(machine: Machine): Promise<void> {
    const { room, fleet } = this.#o
    const courier = new Courier(room, `producer-${machine.id}`)
    while (fleet.present.includes(machine)) {
      await pause(room.clock, PAUSE_MS.least + room.random.below(PAUSE_MS.more))
      const { topics, led } = await this.#ask(courier, machine.id)
      if (topics > 0 && topics < TOPICS_MAX && room.random.below(WRITES_PER_TOPIC) === 0)
        await this.#createTopic(courier, machine, 1 + room.random.below(3))
      const triedMs = ({ name }: Target): number => this.#triedMs.get(name) ?? -1
      const longestAgo = led.sort((one, other) => triedMs(one) - triedMs(other)).slice(0, PARTITIONS_PER_WRITE)
      if (longestAgo.length > 0) await this.#write(courier, machine, longestAgo)
    }
    courier.close()
  }

  /** Gives the only machine more records than a small disk has room for. */
  async writeBulk(machine: Machine): Promise<void> {
    const courier = new Courier(this.#o.room, 'bulk')
    const topic = await this.#createTopic(courier, machine, BULK.partitions)
    const padding = Buffer.alloc(BULK.bytesEach, '.')
    for (let index = 0; index < BULK.partitions; index++) {
      const target = { name: `${topic}-${index}`, topic, index }
      while (!this.#writtenMs.has(target.name)) await this.#write(courier, machine, [target], padding)
    }
    courier.close()
  }

  /** Returns the place of every topic and record of the cluster, or null if a leader has not returned its records. */
  async readAll(): Promise<Map<string, Entry['place']> | null> {
    const { room, fleet } = this.#o
    const { image, partitions } = fleet
    if (image === null) return null
    const places = new Map<string, Entry['place']>()
    for (const { name, topicId } of image.topicsById.values()) places.set(name, topicId)
    const courier = new Courier(room, 'reader')
    const areRead = await Promise.all(partitions.map(each => this.#read(courier, each, places)))
    courier.close()
    return areRead.includes(false) ? null : places
  }

  async #read(courier: Courier, from: NamedPartition, places: Map<string, Entry['place']>): Promise<boolean> {
    for (let fetchOffset: Offset = 0; ;) {
      const partitions = [{ partition: from.index, fetchOffset, partitionMaxBytes: FETCH_BYTES }]
      const request = { maxWaitMs: 0, minBytes: 0, maxBytes: FETCH_BYTES, topics: [{ topic: from.topic, partitions }] }
      const { response } = await courier.ask(from.leader, fetch, VERSIONS.fetch, request, RESPONSE_TIMEOUT_MS)
      const found = response?.responses[0]?.partitions[0]
      if (found?.errorCode !== ErrorCode.NONE) return false
      const bytes = found.records ?? Buffer.alloc(0)
      if (bytes.length === 0) return true
      for (const at of batchesOf(bytes)) {
        const batch = bytes.subarray(at, at + sizeInBytes(bytes, at))
        for (const mark of marksIn(batch)) places.set(mark, baseOffset(bytes, at))
        fetchOffset = lastOffset(bytes, at) + 1
      }
    }
  }

  /** Returns the number of topics that a node knows, and the partitions that it claims to lead. */
  async #ask(courier: Courier, id: BrokerId): Promise<{ topics: number; led: Target[] }> {
    const { response } = await courier.ask(id, metadata, VERSIONS.metadata, { topics: null }, RESPONSE_TIMEOUT_MS)
    if (response === undefined) return { topics: 0, led: [] }
    if (!response.topics.some(each => each.name === this.#firstTopic)) {
      const request = { topics: [{ name: this.#firstTopic }], allowAutoTopicCreation: true }
      await courier.ask(id, metadata, VERSIONS.metadata, request, RESPONSE_TIMEOUT_MS)
    }
    const led = response.topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(each => each.leaderId === id)
        .map(({ partitionIndex: index }) => ({ name: `${name}-${index}`, topic: name!, index }))
    )
    return { topics: response.topics.length, led }
  }

  async #createTopic(courier: Courier, machine: Machine, numPartitions: number): Promise<string> {
    const { ledger, debtOf } = this.#o
    const mark = ledger.newMark()
    const topics = [{ name: mark, numPartitions, replicationFactor: -1, assignments: [], configs: [] }]
    const request = { topics, timeoutMs: REQUEST_TIMEOUT_MS, validateOnly: false }
    const answer = await courier.ask(machine.id, createTopics, VERSIONS.createTopics, request, RESPONSE_TIMEOUT_MS)
    const created = answer.response?.topics[0]
    if (created?.errorCode === ErrorCode.NONE)
      ledger.add({ mark, partition: null, place: created.topicId, acknowledgedBy: machine.id, debt: debtOf(machine) })
    return mark
  }

  /** Sends one record to each partition. A record is never sent again, so its mark has one place. */
  async #write(courier: Courier, machine: Machine, targets: readonly Target[], padding?: Buffer): Promise<void> {
    const { room, ledger, debtOf } = this.#o
    const sentMs = this.nowMs
    const marks = new Map(targets.map(each => [each.name, ledger.newMark()]))
    const topicData = [...Map.groupBy(targets, each => each.topic)].map(([topic, partitions]) => ({
      name: topic,
      partitionData: partitions.map(({ name, index }) => {
        const record = { key: Buffer.from(marks.get(name)!), value: padding ?? null, timestamp: room.clock.nowMs() }
        return { index, records: buildBatch({ records: [record] }) }
      })
    }))
    for (const { name } of targets) this.#triedMs.set(name, sentMs)
    const request = { acks: -1, timeoutMs: REQUEST_TIMEOUT_MS, topicData }
    const { response } = await courier.ask(machine.id, produce, VERSIONS.produce, request, RESPONSE_TIMEOUT_MS)
    for (const { name: topic, partitionResponses } of response?.responses ?? []) {
      for (const { index, errorCode, baseOffset: place } of partitionResponses) {
        if (errorCode !== ErrorCode.NONE) continue
        const partition = `${topic}-${index}`
        ledger.add({ mark: marks.get(partition)!, partition, place, acknowledgedBy: machine.id, debt: debtOf(machine) })
        this.#writtenMs.set(partition, sentMs)
      }
    }
  }
}
