// One instance of a transactional producer, in either protocol of KIP-890. Each method repeats its
// request after temporary errors, and returns false if the request was refused or the producer has given up.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { Api } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Call, firstError, type Protocol, RawProducer, type Target } from '../raw-producer.ts'
import type { Courier } from '../world/courier.ts'
import { demand } from '../world/violation.ts'
import { coordinatorOf } from './coordinator-link.ts'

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

export class TransactionalProducer extends RawProducer<boolean> {
  readonly courier: Courier
  /** True if a request since the last `init` got no response, and so may still reach the broker. */
  hasUnanswered = false
  readonly #nodes = new Map<string, number>()

  constructor(courier: Courier, transactionalId: string, protocol: Protocol) {
    super(transactionalId, protocol)
    this.courier = courier
  }

  /** A second call asks for the next epoch of the same producer (KIP-360). */
  async init(transactionTimeoutMs: number): Promise<boolean> {
    if (!(await this.initProducerId(transactionTimeoutMs, 'same'))) return false
    this.hasUnanswered = false
    return true
  }

  async addPartition(topic: string): Promise<boolean> {
    return this.protocol === 2 || (await this.addPartitionsToTxn(topic))
  }

  async send(topic: string, batch: Buffer): Promise<boolean> {
    return await this.produceBatch(topic, batch, { timeoutMs: TIMEOUT_MS })
  }

  async addOffsets(groupId: string): Promise<boolean> {
    return this.protocol === 2 || (await this.addOffsetsToTxn(groupId))
  }

  protected async perform<A extends Api>({ target, api, version, request, read }: Call<A>): Promise<boolean> {
    const { courier } = this
    const { clock, random } = courier.room
    const untilMs = clock.monotonicMs() + GIVE_UP_MS
    while (clock.monotonicMs() < untilMs) {
      const nodeId = this.#nodes.get(target.key) ?? (await this.#find(target))
      const answer = nodeId === null ? null : await courier.ask(nodeId, api, version, request, RESPONSE_TIMEOUT_MS)
      if (answer?.kind === 'lost') this.hasUnanswered = true
      if (answer?.kind === 'answered') {
        const errorCode = firstError(read(answer.response))
        if (errorCode === ErrorCode.NONE) return true
        if (REFUSALS.has(errorCode)) return false
        demand(
          TEMPORARY.has(errorCode),
          'healthy-broker',
          () => `${courier.clientId}: node ${nodeId} answered ${api.name} ${version} with error ${errorCode}`
        )
      }
      this.#nodes.delete(target.key)
      await pause(clock, 20 + random.below(600))
    }
    return false
  }

  async #find(target: Target): Promise<number | null> {
    const { courier } = this
    if (target.kind === 'topic') await courier.refresh()
    const nodeId =
      target.kind === 'topic'
        ? (courier.leaderOf(target.key, 0)?.nodeId ?? null)
        : await coordinatorOf(courier, target, RESPONSE_TIMEOUT_MS)
    if (nodeId !== null) this.#nodes.set(target.key, nodeId)
    return nodeId
  }
}
