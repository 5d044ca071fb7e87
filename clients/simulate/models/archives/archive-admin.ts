// The administrator of the archives. Its requests are sent once, because the checkers need to know only what may happen.
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { alterPartitionReassignments } from '../../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { electLeaders } from '../../../../protocol/messages/elect-leaders.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import type { Api, RequestDraft } from '../../../../protocol/schema.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Courier } from '../../world/courier.ts'
import { askUntil } from '../delivery.ts'
import type { Archive } from './archive.ts'

const TIMEOUT_MS = 2000
const RESPONSE_TIMEOUT_MS = 3000
const SET = 0

export type Settings = Readonly<Record<string, string | number | boolean>>

export class ArchiveAdmin {
  readonly #courier: Courier

  constructor(courier: Courier) {
    this.#courier = courier
  }

  async create(name: string, replicationFactor: number, settings: Settings): Promise<Uuid> {
    const courier = this.#courier
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value: String(value) }))
    const request = { topics: [{ name, numPartitions: 1, replicationFactor, configs }], timeoutMs: TIMEOUT_MS }
    await askUntil(courier, createTopics, 6, request, ({ topics }) => isDone(topics, ErrorCode.TOPIC_ALREADY_EXISTS))
    for (await courier.refresh(); courier.leaderOf(name, 0) === null; await courier.refresh()) {
      await pause(courier.room.clock, 200)
    }
    return courier.topicIdOf(name)
  }

  async delete(archive: Archive): Promise<void> {
    archive.watched.isDeleted = true
    const request = { topicNames: [archive.topic], timeoutMs: TIMEOUT_MS }
    await askUntil(this.#courier, deleteTopics, 5, request, ({ responses }) =>
      isDone(responses, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    )
  }

  async deleteRecords({ topic, watched }: Archive): Promise<void> {
    await this.#courier.refresh()
    const { startOffset = 0, highWatermark = 0 } = watched.newest ?? {}
    const offset = startOffset + this.#courier.room.random.below(highWatermark - startOffset + 1)
    watched.deletedBelow = Math.max(watched.deletedBelow, offset)
    const request = { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: TIMEOUT_MS }
    await this.#send(deleteRecords, 2, request, this.#courier.leaderOf(topic, 0)?.nodeId)
  }

  async configure({ topic }: Pick<Archive, 'topic'>, settings: Settings): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({
      name,
      configOperation: SET,
      value: String(value)
    }))
    const resources = [{ resourceType: ResourceType.TOPIC, resourceName: topic, configs }]
    await this.#send(incrementalAlterConfigs, 1, { resources })
  }

  /** Moves the replicas to random brokers, and the leadership to the first of them. */
  async move({ topic, replicationFactor }: Omit<Archive, 'watched'>): Promise<void> {
    const { bootstrap, random } = this.#courier.room
    const left = [...bootstrap.keys()]
    const replicas = Array.from({ length: replicationFactor }, () => left.splice(random.below(left.length), 1)[0]!)
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }]
    await this.#send(alterPartitionReassignments, 1, { topics, timeoutMs: TIMEOUT_MS })
    const topicPartitions = [{ topic, partitions: [0] }]
    await this.#send(electLeaders, 2, { electionType: 0, topicPartitions, timeoutMs: TIMEOUT_MS })
  }

  async #send<A extends Api>(api: A, version: number, request: RequestDraft<A>, nodeId?: number): Promise<void> {
    await this.#courier.ask(nodeId ?? this.#courier.anyNode(), api, version, request, RESPONSE_TIMEOUT_MS)
  }
}

function isDone([result]: readonly { readonly errorCode: number }[], doneBefore: number): boolean {
  return result?.errorCode === ErrorCode.NONE || result?.errorCode === doneBefore
}
