// The requests of one instance of a transactional producer, in either protocol of KIP-890. Each method repeats its
// request after temporary errors, and returns false if the request was refused or the producer has given up.
import { ErrorCode } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { buildBatch, type RecordDraft } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import { type Courier, sleep } from '../world/courier.ts'
import { demand } from '../world/violation.ts'
import type { ProducerId } from './producer-id.ts'

export type Protocol = 0 | 2

/** The receiver of a request: a coordinator, or the leader of a topic's only partition. */
interface Target {
  readonly kind: 'group' | 'transaction' | 'topic'
  readonly key: string
}

const VERSIONS: Readonly<Record<Protocol, Readonly<Record<string, number>>>> = {
  0: { InitProducerId: 4, AddPartitionsToTxn: 3, AddOffsetsToTxn: 3, Produce: 9, TxnOffsetCommit: 3, EndTxn: 3 },
  2: { InitProducerId: 5, Produce: 12, TxnOffsetCommit: 5, EndTxn: 5 }
}
const FIND_VERSION = 3
const TIMEOUT_MS = 2500
const RESPONSE_TIMEOUT_MS = 3000
const GIVE_UP_MS = 12_000
const TEMPORARY: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.KAFKA_STORAGE_ERROR
])
const REFUSALS: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
  // The next two errors can come from a stale leader or coordinator that lacks the newest records.
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING
])

/** Sends one FindCoordinator request to a random broker. Returns null if the response names no coordinator. */
export async function coordinatorOf(courier: Courier, { kind, key }: Target): Promise<number | null> {
  const request = { key, keyType: kind === 'group' ? 0 : 1 }
  const answer = await courier.ask(courier.anyNode(), findCoordinator, FIND_VERSION, request, RESPONSE_TIMEOUT_MS)
  return answer.kind === 'answered' && answer.response.errorCode === ErrorCode.NONE ? answer.response.nodeId : null
}

export class TransactionalProducer {
  readonly courier: Courier
  readonly protocol: Protocol
  /** True if a request since the last `init` got no response, and so may still reach the broker. */
  hasUnanswered = false
  readonly #coordinator: Target
  readonly #nodes = new Map<string, number>()
  readonly #sequences = new Map<string, number>()
  #id: ProducerId = { producerId: -1, producerEpoch: -1 }

  constructor(courier: Courier, transactionalId: string, protocol: Protocol) {
    this.courier = courier
    this.protocol = protocol
    this.#coordinator = { kind: 'transaction', key: transactionalId }
  }

  /** A second call asks for the next epoch of the same producer (KIP-360). */
  async init(transactionTimeoutMs: number): Promise<boolean> {
    const request = { ...this.identity, transactionTimeoutMs }
    const response = await this.#call(this.#coordinator, initProducerId, request, each => each.errorCode)
    if (response === null) return false
    this.#continueAs(response)
    this.hasUnanswered = false
    return true
  }

  async addPartition(topic: string): Promise<boolean> {
    if (this.protocol === 2) return true
    const request = {
      v3AndBelowTransactionalId: this.#coordinator.key,
      v3AndBelowProducerId: this.#id.producerId,
      v3AndBelowProducerEpoch: this.#id.producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [0] }]
    }
    const codeOf = (response: ResponseOf<typeof addPartitionsToTxn>): number | undefined =>
      response.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode
    return (await this.#call(this.#coordinator, addPartitionsToTxn, request, codeOf)) !== null
  }

  /** Builds the next batch for a topic. */
  batchOf(topic: string, records: readonly RecordDraft[]): Buffer {
    const baseSequence = this.#sequences.get(topic) ?? 0
    this.#sequences.set(topic, baseSequence + records.length)
    return buildBatch({ ...this.#id, baseSequence, transactional: true, records })
  }

  async send(topic: string, batch: Buffer): Promise<boolean> {
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: batch }] }]
    const request = { transactionalId: this.#coordinator.key, acks: -1, timeoutMs: TIMEOUT_MS, topicData }
    const codeOf = (response: ResponseOf<typeof produce>): number | undefined =>
      response.responses[0]?.partitionResponses[0]?.errorCode
    return (await this.#call({ kind: 'topic', key: topic }, produce, request, codeOf)) !== null
  }

  async addOffsets(groupId: string): Promise<boolean> {
    if (this.protocol === 2) return true
    const request = { ...this.identity, groupId }
    return (await this.#call(this.#coordinator, addOffsetsToTxn, request, each => each.errorCode)) !== null
  }

  async sendOffset(
    groupId: string,
    topic: string,
    offset: Omit<RequestOf<typeof txnOffsetCommit>['topics'][number]['partitions'][number], 'committedLeaderEpoch'>
  ): Promise<boolean> {
    const request = { ...this.identity, groupId, topics: [{ name: topic, partitions: [offset] }] }
    const codeOf = (response: ResponseOf<typeof txnOffsetCommit>): number | undefined =>
      response.topics[0]?.partitions[0]?.errorCode
    return (await this.#call({ kind: 'group', key: groupId }, txnOffsetCommit, request, codeOf)) !== null
  }

  async end(committed: boolean): Promise<boolean> {
    const request = { ...this.identity, committed }
    const response = await this.#call(this.#coordinator, endTxn, request, each => each.errorCode)
    if (response !== null && this.protocol === 2) this.#continueAs(response)
    return response !== null
  }

  get identity(): ProducerId & { readonly transactionalId: string } {
    return { transactionalId: this.#coordinator.key, ...this.#id }
  }

  #continueAs({ producerId, producerEpoch }: ProducerId): void {
    this.#id = { producerId, producerEpoch }
    this.#sequences.clear()
  }

  async #call<A extends Api>(
    target: Target,
    api: A,
    request: RequestDraft<A>,
    codeOf: (response: ResponseOf<A>) => number | undefined
  ): Promise<ResponseOf<A> | null> {
    const { courier } = this
    const { clock, random } = courier.room
    const version = VERSIONS[this.protocol][api.name]!
    const untilMs = clock.monotonicMs() + GIVE_UP_MS
    while (clock.monotonicMs() < untilMs) {
      const nodeId = this.#nodes.get(target.key) ?? (await this.#find(target))
      const answer = nodeId === null ? null : await courier.ask(nodeId, api, version, request, RESPONSE_TIMEOUT_MS)
      if (answer?.kind === 'lost') this.hasUnanswered = true
      if (answer?.kind === 'answered') {
        const errorCode = codeOf(answer.response) ?? ErrorCode.UNKNOWN_SERVER_ERROR
        if (errorCode === ErrorCode.NONE) return answer.response
        if (REFUSALS.has(errorCode)) return null
        demand(
          TEMPORARY.has(errorCode),
          'healthy-broker',
          () => `${courier.clientId}: node ${nodeId} answered ${api.name} ${version} with error ${errorCode}`
        )
      }
      this.#nodes.delete(target.key)
      await sleep(clock, 20 + random.below(600))
    }
    return null
  }

  async #find(target: Target): Promise<number | null> {
    const { courier } = this
    if (target.kind === 'topic') await courier.refresh()
    const nodeId =
      target.kind === 'topic' ? (courier.leaderOf(target.key, 0)?.nodeId ?? null) : await coordinatorOf(courier, target)
    if (nodeId !== null) this.#nodes.set(target.key, nodeId)
    return nodeId
  }
}
