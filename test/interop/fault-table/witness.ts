// Prepares and reads the broker's data with raw requests, which meet no fault and depend on none of the compared clients.
import { committedBatchesOf, fetchCommitted } from '../../../clients/simulate/models/committed-reader.ts'
import { Courier, type Room } from '../../../clients/simulate/world/courier.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'

export const TOPIC = 'orders'
export const GROUP = 'billing'
export const PARTITIONS = [0, 1]
const SETTLE_MS = 100

/** One record for each partition. */
export const messagesOf = (name: string) => PARTITIONS.map(partition => ({ partition, value: `${name}/${partition}` }))
export const valuesOf = (name: string): string[] => messagesOf(name).map(each => each.value)

export class Witness {
  readonly #courier: Courier

  constructor(room: Room) {
    this.#courier = new Courier(room, 'witness')
  }

  async createTopic(): Promise<void> {
    const topics = [{ name: TOPIC, numPartitions: PARTITIONS.length, replicationFactor: 1 }]
    await this.#ask(createTopics, 5, { topics, timeoutMs: 5000 }, each => each.topics[0]!)
    await pause(this.#courier.room.clock, SETTLE_MS)
  }

  async startCoordinator(kind: 'group' | 'transaction'): Promise<void> {
    await this.#ask(findCoordinator, 3, { key: GROUP, keyType: kind === 'group' ? 0 : 1 }, each => each)
    await pause(this.#courier.room.clock, SETTLE_MS)
  }

  async write(name: string): Promise<void> {
    const timestamp = this.#courier.room.clock.nowMs()
    for (const { partition, value } of messagesOf(name)) {
      const records = buildBatch({
        records: [{ key: null, value: Buffer.from(value), timestamp }],
        compression: 'snappy'
      })
      const topicData = [{ name: TOPIC, partitionData: [{ index: partition, records }] }]
      await this.#ask(
        produce,
        9,
        { acks: -1, timeoutMs: 5000, transactionalId: null, topicData },
        each => each.responses[0]!.partitionResponses[0]!
      )
    }
  }

  /** Waits until no transaction is open. */
  async read(): Promise<string[]> {
    const values: string[] = []
    await this.#courier.refresh()
    for (const partition of PARTITIONS) {
      for (let position = 0, end = 1; position < end;) {
        const fetched = await fetchCommitted(this.#courier, { topic: TOPIC, partition }, position, 1000)
        for (const { next, isDelivered, records } of committedBatchesOf(fetched)) {
          if (isDelivered) values.push(...Array.from(records, each => String(each.value)))
          position = next
        }
        end = fetched.highWatermark
      }
    }
    return values
  }

  async commit(committedOffset: number): Promise<void> {
    const topics = [
      { name: TOPIC, partitions: PARTITIONS.map(partitionIndex => ({ partitionIndex, committedOffset })) }
    ]
    await this.#ask(offsetCommit, 8, { groupId: GROUP, topics }, each => each.topics[0]!.partitions[0]!)
  }

  /** By partition, with -1 for none. */
  async offsetsOf(groupId: string): Promise<number[]> {
    const request = { groupId, topics: [{ name: TOPIC, partitionIndexes: PARTITIONS }] }
    const { topics } = await this.#ask(offsetFetch, 7, request, each => each)
    return topics[0]!.partitions.map(each => each.committedOffset)
  }

  async #ask<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    resultOf: (response: ResponseOf<A>) => { errorCode: number }
  ): Promise<ResponseOf<A>> {
    for (;;) {
      const answer = await this.#courier.ask(1, api, version, request, 10_000)
      if (answer.kind === 'answered' && resultOf(answer.response).errorCode === 0) return answer.response
      await pause(this.#courier.room.clock, SETTLE_MS)
    }
  }
}
