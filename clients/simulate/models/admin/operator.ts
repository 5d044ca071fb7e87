// An admin client that works during the faults. It elects leaders, reassigns replicas and cancels reassignments,
// changes settings, and creates and deletes topics. Successful changes must be in the final metadata, and every
// reassignment must end.

import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { alterPartitionReassignments } from '../../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { electLeaders } from '../../../../protocol/messages/elect-leaders.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import { listPartitionReassignments } from '../../../../protocol/messages/list-partition-reassignments.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { checkOperation, type Operations } from '../../checkers/operations.ts'
import type { Courier } from '../../world/courier.ts'
import { Stoppable } from '../stoppable.ts'

const VERSIONS = { alter: 1, create: 6, delete: 5, elect: 2, configs: 1, list: 0, metadata: 12 }
const TIMEOUT_MS = 4000
/** The client's timeout for a response. It is slightly longer than the timeout in the request. */
const RESPONSE_TIMEOUT_MS = 6000
const PREFERRED = 0
const SET = 0
const OWN_TOPICS = 2

export interface OperatorOptions {
  readonly courier: Courier
  readonly operations: Operations
  /** The topic whose replicas are reassigned. Its settings do not change, because checkers depend on them. */
  readonly topic: string
  readonly partitions: number
  readonly replicationFactor: number
  /** The fewest replicas that keep all acknowledged records when a disk is lost. */
  readonly fewestReplicas: number
  /** The pause between two operations is multiplied by this number. */
  readonly rest: number
}

export class Operator extends Stoppable {
  readonly #o: OperatorOptions
  readonly #brokers: readonly number[]
  #own: string[] = []
  #names = 0
  /** Number of successful operations. */
  acts = 0

  constructor(options: OperatorOptions) {
    super()
    this.#o = options
    this.#brokers = [...options.courier.room.bootstrap.keys()]
  }

  /** Makes changes until `stop` is called. Then waits until every partition has all its replicas and no reassignment is
   *  in progress. */
  async run(): Promise<void> {
    const { courier, rest } = this.#o
    const { clock, random } = courier.room
    while (!this.isStopping) {
      await pause(clock, Math.min(2000 + random.below(10_000) * rest, 60_000))
      if (!this.isStopping) await this.#act()
    }
    while (!(await this.#isSettled())) await pause(clock, 500)
    courier.close()
  }

  async #act(): Promise<void> {
    const { random } = this.#o.courier.room
    switch (random.below(8)) {
      case 0:
        return this.#elect([random.below(this.#o.partitions)])
      case 1:
        return this.#elect(null)
      case 2:
      case 3:
        return this.#move([random.below(this.#o.partitions)], () => this.#shuffled())
      case 4:
        // A later operation adds a third replica again.
        return this.#move([random.below(this.#o.partitions)], () =>
          this.#shuffled().slice(0, Math.max(this.#o.fewestReplicas, random.below(4)))
        )
      case 5:
        return this.#move([random.below(this.#o.partitions)], () => null)
      case 6:
        return this.#configure()
      default:
        return this.#own.length < OWN_TOPICS ? this.#create() : this.#delete()
    }
  }

  async #elect(partitions: number[] | null): Promise<void> {
    const { courier, topic } = this.#o
    const topicPartitions = partitions === null ? null : [{ topic, partitions }]
    const request = { electionType: PREFERRED, topicPartitions, timeoutMs: TIMEOUT_MS }
    const answer = await courier.askAny(electLeaders, VERSIONS.elect, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') return
    this.#said('ElectLeaders', answer.response.errorCode)
    for (const { partitionResult } of answer.response.replicaElectionResults) {
      for (const { errorCode } of partitionResult) this.#said('ElectLeaders', errorCode)
    }
  }

  /** Reassigns partitions. `replicasOf` returns the new replicas, or null to cancel a reassignment. */
  async #move(indexes: readonly number[], replicasOf: () => number[] | null): Promise<void> {
    const { courier, topic } = this.#o
    const partitions = indexes.map(partitionIndex => ({ partitionIndex, replicas: replicasOf() }))
    const request = { timeoutMs: TIMEOUT_MS, topics: [{ name: topic, partitions }] }
    const answer = await courier.askAny(alterPartitionReassignments, VERSIONS.alter, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') return
    const { errorCode, responses } = answer.response
    const codes = [errorCode, ...responses.flatMap(each => each.partitions.map(one => one.errorCode))]
    for (const code of codes) this.#said('AlterPartitionReassignments', code)
  }

  async #configure(): Promise<void> {
    const { courier, operations } = this.#o
    const { random } = courier.room
    const name = this.#own[random.below(this.#own.length)]
    if (name === undefined) return
    // The new value is at least 2. With min.insync.replicas=1, a disk fault could destroy the only in-sync replica, and
    // the partition would have no leader.
    const least = Math.min(2, this.#o.replicationFactor)
    const value = String(least + random.below(this.#o.replicationFactor - least + 1))
    const configs = [{ name: 'min.insync.replicas', configOperation: SET, value }]
    const request = {
      resources: [{ resourceType: ResourceType.TOPIC, resourceName: name, configs }],
      validateOnly: false
    }
    operations.begin(name)
    const answer = await courier.askAny(incrementalAlterConfigs, VERSIONS.configs, request, RESPONSE_TIMEOUT_MS)
    const code = answer.response?.responses[0]?.errorCode
    if (code !== undefined) this.#said('IncrementalAlterConfigs', code)
    operations.end(name, code, known => ({ ...known, minInsyncReplicas: value }))
  }

  async #create(): Promise<void> {
    const { courier, operations } = this.#o
    // Each topic gets a new name, because checkers identify a log by its name.
    const name = `notes-${this.#names++}`
    const topic = { name, numPartitions: 1, replicationFactor: this.#o.replicationFactor }
    const request = { topics: [topic], timeoutMs: TIMEOUT_MS }
    operations.begin(name)
    const answer = await courier.askAny(createTopics, VERSIONS.create, request, RESPONSE_TIMEOUT_MS)
    const code = answer.response?.topics[0]?.errorCode
    if (code !== undefined) this.#said('CreateTopics', code)
    operations.end(name, code, () => ({ isThere: true }))
    if (code === ErrorCode.NONE) this.#own.push(name)
  }

  async #delete(): Promise<void> {
    const { courier, operations } = this.#o
    const [name, ...others] = this.#own
    if (name === undefined) return
    this.#own = others
    const request = { topicNames: [name], timeoutMs: TIMEOUT_MS }
    operations.begin(name)
    const answer = await courier.askAny(deleteTopics, VERSIONS.delete, request, RESPONSE_TIMEOUT_MS)
    const code = answer.response?.responses[0]?.errorCode
    if (code !== undefined) this.#said('DeleteTopics', code)
    operations.end(name, code, () => ({ isThere: false }))
  }

  async #isSettled(): Promise<boolean> {
    const { courier, partitions, topic } = this.#o
    const node = courier.anyNode()
    const asked = { topics: [{ name: topic }], allowAutoTopicCreation: false }
    const told = await courier.ask(node, metadata, VERSIONS.metadata, asked, RESPONSE_TIMEOUT_MS)
    if (told.kind !== 'answered') return false
    const known = told.response.topics[0]?.partitions ?? []
    const isWhole = ({ replicaNodes }: (typeof known)[number]) => replicaNodes.length === this.#o.replicationFactor
    if (known.length < partitions || !known.every(isWhole)) {
      await this.#move(
        known.filter(each => !isWhole(each)).map(each => each.partitionIndex),
        () => this.#shuffled()
      )
      return false
    }
    const request = { timeoutMs: TIMEOUT_MS, topics: null }
    const answer = await courier.ask(node, listPartitionReassignments, VERSIONS.list, request, RESPONSE_TIMEOUT_MS)
    return answer.response?.errorCode === ErrorCode.NONE && answer.response.topics.length === 0
  }

  #shuffled(): number[] {
    const { random } = this.#o.courier.room
    const left = [...this.#brokers]
    return Array.from({ length: this.#o.replicationFactor }, () => left.splice(random.below(left.length), 1)[0]!)
  }

  #said(api: string, errorCode: number): void {
    checkOperation(api, errorCode)
    if (errorCode === ErrorCode.NONE) this.acts++
  }
}
