// What the protocols of classic, consumer, streams and share groups have in common for a model member.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Api } from '../../../../protocol/schema.ts'
import { keysOf } from '../../checkers/groups/partition-keys.ts'
import type { CoordinatorLink } from '../coordinator-link.ts'

export const HEARTBEAT_MS = 700
export const SESSION_MS = 7000
/** The rebalance timeout. It is shorter than the session timeout. */
export const REBALANCE_MS = 5000

/** Lists of keys (partition-keys.ts). Only members of streams groups have standby and warm-up tasks. */
export interface Assignment {
  readonly active: readonly string[]
  readonly standby: readonly string[]
  readonly warmup: readonly string[]
}

export const NOTHING: Assignment = { active: [], standby: [], warmup: [] }

/** The result of a heartbeat. 'retry': the request failed and must be repeated. 'lost': the member must give up its
 *  whole assignment at once. */
export type Beat = Assignment | 'retry' | 'lost'

/** The protocol state of one process of a member. */
export interface GroupProtocol {
  readonly memberId: string
  readonly instanceId: string | null
  /** The member epoch or generation. Not positive before the member has joined. */
  readonly epoch: number
  /** The topics that the subscription covers. */
  readonly topics: readonly string[]
  /** Sends the next request: a heartbeat, or a step of joining. */
  beat(owned: Assignment): Promise<Beat>
  leave(): Promise<void>
}

export const REMOVED: readonly ErrorCode[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.FENCED_INSTANCE_ID,
  ErrorCode.GROUP_ID_NOT_FOUND
]

const LEAVE = -1
const LEAVE_FOR_A_WHILE = -2

export interface HeartbeatResult {
  readonly errorCode: ErrorCode
  readonly memberEpoch: number
  /** Null if the assignment is unchanged. */
  readonly assignment: Assignment | null
}

/** A protocol in which the coordinator computes the assignment, and a member sends only heartbeats. */
export abstract class HeartbeatProtocol implements GroupProtocol {
  readonly memberId: string
  readonly instanceId: string | null
  epoch = 0
  abstract readonly topics: readonly string[]
  protected abstract readonly api: Api
  protected readonly link: CoordinatorLink
  #assignment = NOTHING
  /** The last value of each field that was sent to the coordinator, as JSON. */
  readonly #sent = new Map<string, string>()

  constructor(link: CoordinatorLink, instanceId: string | null) {
    this.link = link
    this.instanceId = instanceId
    this.memberId = link.courier.room.random.uuid()
  }

  async beat(owned: Assignment): Promise<Beat> {
    const result = await this.send(owned)
    const expected = this.epoch === 0 ? [ErrorCode.UNRELEASED_INSTANCE_ID] : REMOVED
    if (result !== null && this.link.isSuccess(this.api, result.errorCode, expected)) {
      this.epoch = result.memberEpoch
      this.#assignment = result.assignment ?? this.#assignment
      return this.#assignment
    }
    this.#sent.clear()
    if (result === null || !REMOVED.includes(result.errorCode)) return 'retry'
    this.epoch = 0
    this.#assignment = NOTHING
    return 'lost'
  }

  async leave(): Promise<void> {
    const isFinal = this.instanceId === null || this.link.courier.room.random.below(4) === 0
    this.epoch = isFinal ? LEAVE : LEAVE_FOR_A_WHILE
    const result = await this.send(NOTHING)
    if (result !== null) this.link.isSuccess(this.api, result.errorCode, REMOVED)
  }

  /** Returns null if no response came. */
  protected abstract send(owned: Assignment): Promise<HeartbeatResult | null>

  /** Like the Java client, a member sends a field only if its value has changed or the previous request has failed. */
  protected ifChanged<T extends object>(fields: T): Partial<T> {
    const names = Object.keys(fields).join()
    const text = JSON.stringify(fields)
    if (this.#sent.get(names) === text) return {}
    this.#sent.set(names, text)
    return fields
  }

  protected async assignmentOf(
    topics: readonly { readonly topicId: string; readonly partitions: readonly number[] }[] | undefined
  ): Promise<Assignment | null> {
    if (topics === undefined) return null
    const active: string[] = []
    for (const { topicId, partitions } of topics) {
      active.push(...keysOf(await this.link.courier.topicNameOf(topicId), partitions))
    }
    return { ...NOTHING, active }
  }
}
