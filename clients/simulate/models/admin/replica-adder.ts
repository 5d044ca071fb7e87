// An administrator of partitions with two replicas. It adds a third replica while a broker is down, and removes that
// replica when all brokers are in sync again. The topic has no records, so no acknowledged record is lost with a
// removed replica.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { alterPartitionReassignments } from '../../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { checkOperation } from '../../checkers/operations.ts'
import type { Courier } from '../../world/courier.ts'
import { Stoppable } from '../stoppable.ts'

export const PAIRS_TOPIC = 'pairs'
/** The minimum number of brokers. With fewer, no broker would be left for a third replica. */
export const LEAST_FOR_PAIRS = 3
const REPLICAS = 2
const VERSIONS = { alter: 1, create: 6, metadata: 12 }
const TIMEOUT_MS = 2000
/** The client's timeout for a response. It is slightly longer than the timeout in the request. */
const RESPONSE_TIMEOUT_MS = 3000

type Setting = { readonly name: string; readonly value: string }

export class ReplicaAdder extends Stoppable {
  readonly #courier: Courier
  readonly #brokers: readonly BrokerId[]
  readonly #rest: number
  readonly #configs: readonly Setting[]

  /** The pause between two requests for metadata is multiplied by `rest`. */
  constructor(courier: Courier, rest: number, usesDefaults: boolean) {
    super()
    this.#courier = courier
    this.#brokers = [...courier.room.bootstrap.keys()]
    this.#rest = rest
    // By default, one of two replicas may commit alone. If its disk were then wiped, no clean election would be possible.
    this.#configs = usesDefaults ? [{ name: 'min.insync.replicas', value: String(REPLICAS) }] : []
  }

  async run(): Promise<void> {
    const { clock, random } = this.#courier.room
    while (!this.isStopping && !(await this.#create())) await pause(clock, 200)
    while (!this.isStopping) {
      await pause(clock, Math.min((1000 + random.below(1000)) * this.#rest, 5000))
      await this.#look()
    }
    this.#courier.close()
  }

  /** Creates one partition for each broker, so that every broker shares a partition with another broker. */
  async #create(): Promise<boolean> {
    const brokers = this.#brokers
    const assignments = brokers.map((id, partitionIndex) => ({
      partitionIndex,
      brokerIds: [id, brokers[(partitionIndex + 1) % brokers.length] as BrokerId]
    }))
    const topics = [
      { name: PAIRS_TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: this.#configs }
    ]
    const request = { topics, timeoutMs: TIMEOUT_MS }
    const answer = await this.#courier.askAny(createTopics, VERSIONS.create, request, RESPONSE_TIMEOUT_MS)
    const errorCode = answer.kind === 'answered' ? answer.response.topics[0]?.errorCode : -1
    return errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
  }

  async #look(): Promise<void> {
    const request = { topics: [{ name: PAIRS_TOPIC }], allowAutoTopicCreation: false }
    const answer = await this.#courier.askAny(metadata, VERSIONS.metadata, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') return
    const live = answer.response.brokers.map(({ nodeId }) => nodeId)
    const wanted = (answer.response.topics[0]?.partitions ?? []).flatMap(
      ({ partitionIndex, replicaNodes, isrNodes }) => {
        const replicas = replicasFor({ replicas: replicaNodes, isr: isrNodes, live, brokers: this.#brokers })
        return replicas === null ? [] : [{ partitionIndex, replicas }]
      }
    )
    if (wanted.length > 0) await this.#reassign(wanted)
  }

  async #reassign(partitions: { partitionIndex: number; replicas: BrokerId[] }[]): Promise<void> {
    const request = { timeoutMs: TIMEOUT_MS, topics: [{ name: PAIRS_TOPIC, partitions }] }
    const answer = await this.#courier.askAny(alterPartitionReassignments, VERSIONS.alter, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') return
    const { errorCode, responses } = answer.response
    const codes = [errorCode, ...responses.flatMap(each => each.partitions.map(one => one.errorCode))]
    for (const code of codes) checkOperation('AlterPartitionReassignments', code)
  }
}

/** Returns the replicas that a partition should have, or null if it has the right ones. */
export function replicasFor(now: {
  readonly replicas: readonly BrokerId[]
  readonly isr: readonly BrokerId[]
  readonly live: readonly BrokerId[]
  readonly brokers: readonly BrokerId[]
}): BrokerId[] | null {
  const { replicas, isr, live, brokers } = now
  const isOneDown = replicas.some(id => !live.includes(id))
  if (isOneDown && replicas.length === REPLICAS) {
    const spare = live.find(id => !replicas.includes(id))
    return spare === undefined ? null : [...replicas, spare]
  }
  const isWhole = live.length === brokers.length && isr.length === replicas.length
  return isWhole && replicas.length > REPLICAS ? replicas.slice(0, REPLICAS) : null
}
