// Sends proposed in-sync sets to the controller. One AlterPartition request is in flight per broker. The next request
// contains everything that was proposed in the meantime (AlterPartitionManager.scala, KIP-497). A request with an
// unknown outcome is sent again, and its partition epoch lets the controller detect a change that is already applied.

import { backoffMs } from '../../../protocol/backoff.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import type { RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import type { Effect, Input } from '../../../replication/leader.ts'
import { RECOVERED, RECOVERING } from '../../../replication/metadata/partition.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import { PeerDenials } from '../../security/acls/peer-denials.ts'

export type IsrProposal = Extract<Effect, { kind: 'propose-isr' }>
type Response = ResponseOf<typeof alterPartition>
export type PartitionAnswer = Response['topics'][number]['partitions'][number]

export interface IsrUpdatesOptions {
  readonly nodeId: BrokerId
  readonly brokerEpoch: () => number
  /** Finds the node of the active controller and sends the request to it (broker/controller/channel.ts). */
  readonly alterPartition: (request: RequestDraft<typeof alterPartition>) => Promise<Response>
  readonly clock: Clock
  readonly logger: Logger
}

interface Pending {
  readonly topicId: Uuid
  readonly index: number
  readonly proposal: IsrProposal
  readonly answered: (answer: PartitionAnswer) => void
}

/** The pause after a failure. It doubles with each consecutive failure, up to the maximum. */
const SHORTEST_BACKOFF_MS = 20
const LONGEST_BACKOFF_MS = 1_000
/** Errors after which a proposal is not retried. Each of these errors means that this broker or the controller has
 *  stale state for the partition, which only newer metadata can fix (Partition.scala, handleAlterPartitionError). All
 *  other errors are retried. */
const FINAL: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.OPERATION_NOT_ATTEMPTED,
  ErrorCode.INELIGIBLE_REPLICA,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.INVALID_UPDATE_VERSION,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.NEW_LEADER_ELECTED
])

/** Converts the controller's response to an input for the leader's state machine (replication/leader.ts). Returns null
 *  if the error does not show whether the controller accepted the ISR change. The change then stays pending until the
 *  metadata shows the result. */
export function inputOf(proposal: IsrProposal, answer: PartitionAnswer, nowMs: number): Input | null {
  const { errorCode, isr, partitionEpoch, leaderRecoveryState } = answer
  const proposedAt = proposal.partitionEpoch
  if (errorCode === ErrorCode.NONE) {
    const isRecovering = leaderRecoveryState === RECOVERING
    return { kind: 'isr-answered', proposedAt, isr, partitionEpoch, isRecovering, nowMs }
  }
  const isRefused = errorCode === ErrorCode.INELIGIBLE_REPLICA || errorCode === ErrorCode.OPERATION_NOT_ATTEMPTED
  return isRefused ? { kind: 'isr-refused', proposedAt, nowMs } : null
}

export class IsrUpdates {
  readonly #o: IsrUpdatesOptions
  readonly #denials: PeerDenials
  /** Proposals that are not sent yet, in order. Each partition has at most one. */
  #waiting = new Map<string, Pending>()
  #inFlight = new Map<string, Pending>()
  #isSending = false
  #failures = 0
  #timer: Timer | null = null
  #isStopped = false

  constructor(options: IsrUpdatesOptions) {
    this.#o = options
    this.#denials = new PeerDenials(options)
  }

  /** Proposes an in-sync set. `answered` is called once with the controller's answer for the partition, unless the
   *  proposal is withdrawn. */
  propose(topicId: Uuid, index: number, proposal: IsrProposal, answered: (answer: PartitionAnswer) => void): void {
    if (this.#isStopped) return
    this.#waiting.set(keyOf(topicId, index), { topicId, index, proposal, answered })
    // Delay the request, so that it includes all proposals made in this turn of the event loop.
    if (!this.#isSending && this.#timer === null) this.#schedule(0)
  }

  /** Called when this broker no longer leads the partition and does not need an answer. */
  withdraw(topicId: Uuid, index: number): void {
    this.#waiting.delete(keyOf(topicId, index))
    this.#inFlight.delete(keyOf(topicId, index))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#waiting.clear()
    this.#inFlight.clear()
  }

  #schedule(afterMs: number): void {
    this.#timer = this.#o.clock.after(afterMs, () => {
      this.#timer = null
      void this.#send()
    })
  }

  async #send(): Promise<void> {
    if (this.#isSending || this.#isStopped || this.#waiting.size === 0) return
    this.#isSending = true
    this.#inFlight = this.#waiting
    this.#waiting = new Map()
    const asked = this.#inFlight
    let errorCode: number
    try {
      const response = await this.#o.alterPartition(this.#request(asked.values()))
      errorCode = response.errorCode
      this.#denials.note('AlterPartition', errorCode)
      if (errorCode === ErrorCode.NONE) errorCode = this.#answer(response)
    } catch (error) {
      errorCode = ErrorCode.UNKNOWN_SERVER_ERROR
      if (!this.#isStopped) this.#o.logger.warn({ err: error, partitions: asked.size }, 'alter-partition-failed')
    }
    this.#isSending = false
    if (this.#isStopped) return
    // Retry the unanswered proposals, except where the partition already has a newer proposal.
    for (const [key, pending] of asked) if (!this.#waiting.has(key)) this.#waiting.set(key, pending)
    this.#inFlight = new Map()
    this.#failures = errorCode === ErrorCode.NONE ? 0 : this.#failures + 1
    if (this.#waiting.size > 0) this.#schedule(backoffMs(this.#failures, SHORTEST_BACKOFF_MS, LONGEST_BACKOFF_MS))
  }

  #request(asked: Iterable<Pending>): RequestDraft<typeof alterPartition> {
    const brokerEpoch = this.#o.brokerEpoch()
    const byTopic = groupedBy(asked, each => each.topicId)
    const topics = [...byTopic].map(([topicId, partitions]) => ({
      topicId,
      partitions: partitions.map(({ index, proposal }) => ({
        partitionIndex: index,
        leaderEpoch: proposal.leaderEpoch,
        newIsrWithEpochs: proposal.isr.map(each =>
          each.brokerId === this.#o.nodeId ? { brokerId: each.brokerId, brokerEpoch } : each
        ),
        leaderRecoveryState: RECOVERED,
        partitionEpoch: proposal.partitionEpoch
      }))
    }))
    return { brokerId: this.#o.nodeId, brokerEpoch, topics }
  }

  /** Passes each success or non-retriable error to the callback of its proposal. Proposals with other errors are
   *  retried. Returns the last retriable error, or NONE. */
  #answer(response: Response): number {
    let failure: number = ErrorCode.NONE
    for (const { topicId, partitions } of response.topics) {
      for (const answer of partitions) {
        const key = keyOf(topicId, answer.partitionIndex)
        const pending = this.#inFlight.get(key)
        if (pending === undefined) continue
        if (FINAL.has(answer.errorCode)) {
          this.#inFlight.delete(key)
          pending.answered(answer)
        } else failure = answer.errorCode
      }
    }
    return failure
  }
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId}:${index}`
}
