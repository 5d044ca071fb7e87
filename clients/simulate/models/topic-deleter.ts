// The faults `undelete` and `purge`. They have topics of their own, because the other clients expect theirs to exist.
// A request without an answer may arrive at any later time, so names are used once, and topics are deleted by id.

import { partitionFor } from '../../../broker/coordination/placement.ts'
import type { SoftDeletedTopics } from '../../../broker/features/undelete/soft-deleted-topics.ts'
import { CONSUMER_OFFSETS, ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { Courier, type Room } from '../world/courier.ts'
import type { Fault } from '../world/fault-kinds.ts'
import type { SimNode } from '../world/node.ts'
import { demand } from '../world/violation.ts'
import { committedBatchesOf } from './committed-reader.ts'
import { CoordinatorLink } from './coordinator-link.ts'
import { deliver, setSettings } from './delivery.ts'

export const MISTAKE_PREFIX = 'mistake-'
const GROUP = 'mistaken'
const POSITION = 2
const BATCHES = 6
const FETCH_BYTES = 100_000
const RETRY_MS = 200
const TIMEOUT_MS = 4000
/** An undelete waits up to 10 s for a silent broker. */
const RESPONSE_TIMEOUT_MS = 15_000
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.bytes': '0' }
/** Records that were cut have no topic id, and the others go after a delay. */
const LEFT_BY_PURGE = /\.cut\d+-stray|-delete/

export interface TopicDeleterOptions {
  readonly nodes: readonly SimNode[]
  readonly newRoom: () => Room
  /** The objects that a purge must reach. Null without a store. */
  readonly objects: (() => Iterable<[string, Buffer]>) | null
  /** A full disk ends the keeping. */
  readonly wasDiskFull: () => boolean
  readonly onPurge?: (victim: Victim) => void
  readonly onFailed: (error: unknown) => void
}

export interface Victim {
  name: string
  readonly topicId: Uuid
  readonly acked: Map<Offset, string>
}

export class TopicDeleter {
  readonly #o: TopicDeleterOptions
  /** For the courier of each unfinished fault: what it waits for. */
  readonly #waiting = new Map<Courier, string>()
  readonly #undeleted: Victim[] = []
  #newest: SoftDeletedTopics | null = null

  constructor(o: TopicDeleterOptions) {
    this.#o = o
  }

  /** Null if no fault is unfinished. */
  get lack(): string | null {
    return [...this.#waiting.values()][0] ?? null
  }

  async strike({ kind, ms }: Fault): Promise<boolean> {
    try {
      if (kind === 'purge') return await this.purge(this.#undeleted.shift())
      const victim = await this.deleteFor(ms)
      if (victim !== null) this.#undeleted.push(victim)
      return victim !== null
    } catch (error) {
      this.#o.onFailed(error)
      return true
    }
  }

  /** Resolves when the topic is back and checked, or with null if a full disk has taken it. */
  deleteFor(ms: number): Promise<Victim | null> {
    return this.#withCourier(async courier => {
      const { clock, random } = courier.room
      const victim = await this.#create(courier)
      const isDeleted = (): boolean => !this.#image.topicsById.has(victim.topicId)
      const writing = this.#withCourier(writer => write(writer, victim, isDeleted))
      await this.#repeat(courier, () => (isDeleted() ? null : remove(courier, victim)))
      await Promise.all([writing, pause(clock, ms)])
      if (random.below(2) === 0) victim.name += '-back'
      return (await this.#bringBack(courier, victim)) ? victim : null
    })
  }

  purge(given?: Victim): Promise<boolean> {
    return this.#withCourier(async courier => {
      const victim = given ?? (await this.#create(courier))
      this.#o.onPurge?.(victim)
      await this.#repeat(courier, () => {
        if (this.#image.topicsById.has(victim.topicId)) return remove(courier, victim)
        return this.#softDeleted.find(victim.topicId) ? this.#ask(courier, 'purge', victim) : null
      })
      if (!this.#softDeleted.wasPurged(victim.topicId)) return false
      await this.#repeat(courier, () => this.#remainsOf(victim))
      return true
    })
  }

  /** Of the process with the newest metadata so far, also if it has ended. */
  get #softDeleted(): SoftDeletedTopics {
    for (const { services } of this.#o.nodes)
      if (services !== null && services.metadata.endOffset > (this.#newest?.parts.metadata.endOffset ?? -1))
        this.#newest = services.softDeletedTopics
    return this.#newest!
  }

  get #image() {
    return this.#softDeleted.parts.metadata.image
  }

  async #withCourier<T>(work: (courier: Courier) => Promise<T>): Promise<T> {
    const courier = new Courier(this.#o.newRoom(), 'deleter')
    this.#waiting.set(courier, 'a topic is being written before its deletion')
    const result = await work(courier)
    this.#waiting.delete(courier)
    courier.close()
    return result
  }

  /** `attempt` returns null when the work is done, and otherwise what is missing. */
  async #repeat(courier: Courier, attempt: () => Promise<string | null> | string | null): Promise<void> {
    for (let lack = await attempt(); lack !== null; lack = await attempt()) {
      this.#waiting.set(courier, lack)
      await pause(courier.room.clock, RETRY_MS)
    }
  }

  async #create(courier: Courier): Promise<Victim> {
    const { clock, random } = courier.room
    const settings = { 'internal.segment.bytes': '200', ...(this.#o.objects && random.below(2) === 0 ? TIERED : {}) }
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    for (; ; await pause(clock, RETRY_MS)) {
      const name = MISTAKE_PREFIX + (1e8 + random.below(9e8))
      const request = { topics: [{ name, numPartitions: 1, replicationFactor: -1, configs }], timeoutMs: TIMEOUT_MS }
      const answer = await courier.askAny(createTopics, 7, request, 2 * TIMEOUT_MS)
      const created = answer.response?.topics[0]
      if (created?.errorCode !== ErrorCode.NONE) continue
      const victim = { name, topicId: created.topicId, acked: new Map() }
      await this.#fill(courier, victim)
      return victim
    }
  }

  /** Slowly, so that some records reach the store. */
  async #fill(courier: Courier, victim: Victim): Promise<void> {
    const { clock, random } = courier.room
    for (let count = 0; count < BATCHES; count++) {
      await write(courier, victim, () => false)
      await pause(clock, random.below(1000))
    }
    const link = new CoordinatorLink(courier, GROUP)
    const topics = [{ name: victim.name, partitions: [{ partitionIndex: 0, committedOffset: POSITION }] }]
    await this.#repeat(courier, async () => {
      link.nodeId = -1
      const response = await link.ask(offsetCommit, 8, { groupId: GROUP, topics })
      const isDone = response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
      return isDone && this.#image.topicsById.has(victim.topicId) ? null : `${victim.name} has no position`
    })
  }

  async #bringBack(courier: Courier, victim: Victim): Promise<boolean> {
    const { name, topicId } = victim
    const unread = new Map(victim.acked)
    let hasPosition = false
    // A late request may delete it again.
    await this.#repeat(courier, async () => {
      const refusal = this.#softDeleted.find(topicId) ? await this.#ask(courier, 'undelete', victim) : null
      if (!this.#image.topicsById.has(topicId)) return this.#softDeleted.find(topicId) ? `${refusal}` : null
      hasPosition ||= await this.#checkPosition(courier, victim)
      if (unread.size > 0) await checkRecords(courier, name, unread)
      if (unread.size > 0) return `the undeleted ${name} lacks the offsets ${[...unread.keys()]}`
      return hasPosition ? null : `no coordinator has the position in ${name}`
    })
    const isBack = hasPosition && unread.size === 0
    demand(isBack || this.#o.wasDiskFull(), 'undelete-whole', () => `${name} is not kept`)
    return isBack
  }

  /** Returns false if no answer counts. A former coordinator may return earlier offsets. */
  async #checkPosition(courier: Courier, { name, topicId }: Victim): Promise<boolean> {
    const link = new CoordinatorLink(courier, GROUP)
    const response = await link.ask(offsetFetch, 7, { groupId: GROUP, topics: [{ name, partitionIndexes: [0] }] })
    const { topicsById, topicsByName } = this.#image
    const { partitions } = topicsByName.get(CONSUMER_OFFSETS)!
    const isCurrent =
      partitions[partitionFor(GROUP, partitions.length)]?.leader === link.nodeId && topicsById.has(topicId)
    if (response?.errorCode !== ErrorCode.NONE || !isCurrent) return false
    const offset = response.topics[0]?.partitions[0]?.committedOffset
    demand(
      offset === POSITION,
      'undelete-whole',
      () => `node ${link.nodeId} has the position ${offset} in ${name}, not ${POSITION}`
    )
    return true
  }

  async #ask(courier: Courier, action: 'undelete' | 'purge', { name, topicId }: Victim): Promise<string> {
    const undeleteRequest = [{ action, name: this.#softDeleted.find(topicId)!.name, topicId, newName: name }]
    const answer = await courier.askAny(describeCluster, 2, { undeleteRequest }, RESPONSE_TIMEOUT_MS)
    return `${action} of ${name}: ${answer.kind === 'answered' ? answer.response.undeleteResponse[0]?.message : 'no answer'}`
  }

  #remainsOf({ name, topicId }: Victim): string | null {
    const firstName = name.replace('-back', '')
    for (const { id, disk, plan } of this.#o.nodes) {
      const files = plan.directories.flatMap(each => disk.filesUnder(each))
      const left = files.find(each => each.includes(firstName) && each.endsWith('.log') && !LEFT_BY_PURGE.test(each))
      if (left !== undefined) return `a purge has left ${left} on node ${id}`
    }
    for (const [key, bytes] of this.#o.objects?.() ?? [])
      if (bytes.includes(markOf(topicId))) return `a purge has left records of ${name} in ${key}`
    return null
  }
}

/** The objects of deleted topics would otherwise stay for a day. */
export function endKeeping(room: Room): Promise<void> {
  const settings = { 'moldau.deleted.topics.retention.ms': 0 }
  return setSettings(new Courier(room, 'deleter'), ResourceType.BROKER, '', settings)
}

const markOf = (topicId: Uuid): string => `record of ${topicId}`

async function write(courier: Courier, { name, topicId, acked }: Victim, isStopping: () => boolean): Promise<void> {
  const value = `${markOf(topicId)} ${acked.size}`
  const records = [{ key: null, value: Buffer.from(value), timestamp: Math.floor(courier.room.clock.nowMs()) }]
  const offset = await deliver(courier, name, buildBatch({ records }), isStopping)
  if (offset !== null) acked.set(offset, value)
}

async function remove(courier: Courier, { name, topicId }: Victim): Promise<string> {
  await courier.askAny(deleteTopics, 6, { topics: [{ topicId }], timeoutMs: TIMEOUT_MS }, 2 * TIMEOUT_MS)
  return `${name} is being deleted`
}

/** Reads once from the first record that is not checked yet, and removes those that it finds. */
async function checkRecords(courier: Courier, topic: string, unread: Map<Offset, string>): Promise<void> {
  await courier.refresh()
  const leader = courier.leaderOf(topic, 0)
  const partitions = [{ partition: 0, fetchOffset: Math.min(...unread.keys()), partitionMaxBytes: FETCH_BYTES }]
  const request = { maxBytes: FETCH_BYTES, minBytes: 1, maxWaitMs: 1000, topics: [{ topic, partitions }] }
  const answer = leader && (await courier.ask(leader.nodeId, fetch, 12, request, RESPONSE_TIMEOUT_MS))
  const fetched = answer?.response?.responses[0]?.partitions[0]
  if (fetched?.errorCode !== ErrorCode.NONE) return
  for (const { offset, value } of [...committedBatchesOf(fetched)].flatMap(each => [...each.records])) {
    const isRight = !unread.has(offset) || unread.get(offset) === String(value)
    demand(isRight, 'undelete-whole', () => `${topic} has another record at offset ${offset}`)
    unread.delete(offset)
  }
}
