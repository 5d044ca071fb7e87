// A member of the share group `billing` that sends raw requests, and a broker with the topic `jobs`. The state of the
// group is initialised directly, because partition leaders do not check the membership.

import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Connection } from '../../../../clients/connection.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { errorName } from '../../../../protocol/errors.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { shareAcknowledge } from '../../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../../protocol/messages/share-fetch.ts'
import { batchesOf } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import type { RequestDraft } from '../../../../protocol/schema.ts'
import { eventually } from '../../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../../broker-fixture.ts'
import { textOf } from './model.ts'

export const GROUP = 'billing'
export const LONG = { maxWaitMs: 3_600_000 }
type FetchDraft = RequestDraft<typeof shareFetch>

export const NAME = 'errors.deadletterqueue.topic.name'
export const ENABLE = 'errors.deadletterqueue.group.enable'
export const COPYING = { [NAME]: 'dlq.jobs', 'errors.deadletterqueue.copy.record.enable': 'true' }

export async function lettersOf(world: TestBroker) {
  const bytes = (await world.fetch('dlq.jobs', 0)).records as Buffer
  return [...batchesOf(bytes)].flatMap(at => [...decodeRecords(bytes, at)])
}

export class RawWorker {
  readonly client: Connection
  epoch = 0
  partitions = [0]
  readonly #memberId: string
  readonly #topicId: string

  constructor(client: Connection, memberId: string, topicId: string) {
    this.client = client
    this.#memberId = memberId
    this.#topicId = topicId
  }

  fetch(more: FetchDraft = {}, version = 2) {
    const partitions = this.partitions.map(partitionIndex => ({ partitionIndex }))
    const topics = this.epoch === 0 ? [{ topicId: this.#topicId, partitions }] : []
    return this.client.send(shareFetch, version, { ...this.#next(), maxRecords: 500, topics, ...more })
  }

  /** Returns the acquired ranges of the first partition in the response, or the name of the error. */
  async take(more: FetchDraft = {}): Promise<string> {
    const response = await this.fetch(more)
    const partition = response.responses[0]?.partitions[0]
    const errorCode = response.errorCode || partition?.errorCode
    return errorCode ? errorName(errorCode) : textOf(partition?.acquiredRecords ?? [])
  }

  /** The part of a request that acknowledges offsets of partition 0. */
  acknowledging(firstOffset: number, lastOffset: number, type: number) {
    const acknowledgementBatches = [{ firstOffset, lastOffset, acknowledgeTypes: [type] }]
    return { topics: [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }] }
  }

  async acknowledge(
    first: number,
    last: number,
    type: number,
    more: RequestDraft<typeof shareAcknowledge> = {}
  ): Promise<string> {
    const response = await this.client.send(shareAcknowledge, 2, {
      ...this.#next(),
      ...this.acknowledging(first, last, type),
      ...more
    })
    return errorName(response.errorCode || response.responses[0]!.partitions[0]!.errorCode)
  }

  #next() {
    return { groupId: GROUP, memberId: this.#memberId, shareSessionEpoch: this.epoch++ }
  }
}

export async function listShare(client: Connection) {
  const topics = [{ name: 'jobs', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
  const response = await client.send(listOffsets, 7, { replicaId: -1, shareGroupId: GROUP, topics })
  return response.topics[0]!.partitions[0]!
}

export async function queueOf(t: Test, settings: Record<string, string> = {}, ...brokerSettings: string[]) {
  const world = await worldOf(t, 'share.coordinator.state.topic.num.partitions=1', ...brokerSettings)
  const { topicId } = await world.create('jobs', {}, 2)
  const { shares } = world.broker.services
  const { persister } = shares.parts
  const admin = await world.client()
  const key = { groupId: GROUP, topicId, partition: 0 }
  const set = async (name: string, value: string | null) =>
    assert.equal(await world.set(ResourceType.GROUP, GROUP, name, value), 0)
  for (const [name, value] of Object.entries(settings)) await set(name, value)
  for (const partition of [0, 1]) {
    const stored = await persister.initialize({ ...key, partition }, { stateEpoch: 1, startOffset: 0 })
    assert.equal(stored.errorCode, 0)
  }
  return {
    world,
    shares,
    persister,
    admin,
    key,
    set,
    worker: async (memberId: string) => new RawWorker(await world.connect(), memberId, topicId),
    view: async () => (await listShare(admin)).sharePartitions[0]!,
    /** Appends one batch. */
    add(count: number, index = 0) {
      const record = { timestamp: world.clock.nowMs(), key: null, value: Buffer.alloc(100) }
      const partitionData = [{ index, records: buildBatch({ records: Array(count).fill(record) }) }]
      return admin.send(produce, 9, { acks: -1, timeoutMs: 10_000, topicData: [{ name: 'jobs', partitionData }] })
    },
    untilWaiting: (fetches: number) =>
      eventually(
        () => world.metadata([]),
        () => [...shares.partitions.all()].some(each => each.fetches.size === fetches)
      )
  }
}
