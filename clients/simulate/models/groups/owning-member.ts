// One process of a member that owns partitions or tasks, with any protocol. It follows its assignment, reads the
// offsets of new partitions, and commits. Sometimes it stalls beyond its session timeout, or gives up partitions late
// or never.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { Owner, type Ownership } from '../../checkers/groups/ownership.ts'
import { byTopic } from '../../checkers/groups/partition-keys.ts'
import type { Dice } from '../../world/random.ts'
import { demand } from '../../world/violation.ts'
import type { CoordinatorLink } from '../coordinator-link.ts'
import { ClassicProtocol } from './classic-protocol.ts'
import { ConsumerProtocol } from './consumer-protocol.ts'
import {
  type Assignment,
  type GroupProtocol,
  HEARTBEAT_MS,
  NOTHING,
  REBALANCE_MS,
  REMOVED,
  SESSION_MS
} from './group-protocol.ts'
import { StreamsProtocol } from './streams-protocol.ts'

const OFFSETS_VERSION = 9
const OFFSET_ERRORS = [
  ...REMOVED,
  ErrorCode.STALE_MEMBER_EPOCH,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
]

export interface OwningMemberOptions {
  readonly link: CoordinatorLink
  readonly protocol: GroupProtocol
  readonly ownership: Ownership
  readonly dice: Dice
  readonly nowMs: () => number
  readonly isCoordinator: (nodeId: number) => boolean
  /** True in the final phase, in which members no longer stall, resubscribe or delay revocations. */
  readonly isCalm: () => boolean
  readonly onAssigned: () => void
}

export class OwningMember {
  readonly protocol: GroupProtocol
  readonly owner: Owner
  owned = NOTHING
  /** The send time of the last request, if the member now owns exactly the assignment in the response to that request.
   *  Otherwise -Infinity. */
  settledAtMs = Number.NEGATIVE_INFINITY
  readonly #o: OwningMemberOptions
  /** The time at which the member will give up the partitions or tasks that are no longer assigned to it. */
  #revokeAtMs: number | null = null
  /** The number of heartbeats in a row whose response has not arrived. */
  #unanswered = 0

  constructor(options: OwningMemberOptions) {
    this.#o = options
    this.protocol = options.protocol
    const { link, protocol } = options
    this.owner = new Owner(`${link.courier.clientId} (${protocol.memberId || 'classic'})`)
  }

  /** Sends one heartbeat, and works until the next heartbeat is due. */
  async step(): Promise<void> {
    const { link, protocol, dice, nowMs, isCalm } = this.#o
    const { clock } = link.courier.room
    const sentMs = nowMs()
    const beat = await protocol.beat(this.owned)
    this.settledAtMs = Number.NEGATIVE_INFINITY
    if (beat === 'lost') this.#lose()
    this.#unanswered = beat === 'retry' ? this.#unanswered + 1 : 0
    if (typeof beat === 'string') return await pause(clock, dice.below(link.nodeId < 0 ? 800 : 200))
    await this.#follow(beat, sentMs)
    const isStalled = !isCalm() && dice.isOneIn(120)
    await pause(clock, isStalled ? dice.below(2 * SESSION_MS) : dice.between(HEARTBEAT_MS / 2, HEARTBEAT_MS))
    if (isStalled || dice.isOneIn(3)) await this.#commit()
    if (protocol instanceof ConsumerProtocol && !isCalm() && dice.isOneIn(40)) {
      protocol.resubscribe()
    }
  }

  async end(isClean: boolean): Promise<void> {
    this.settledAtMs = Number.NEGATIVE_INFINITY
    this.#own(NOTHING)
    if (isClean) await this.protocol.leave()
    this.#o.link.courier.close()
  }

  async #follow(assigned: Assignment, sentMs: number): Promise<void> {
    const { link, ownership, nowMs, isCoordinator, onAssigned } = this.#o
    const roles = ['active', 'standby', 'warmup'] as const
    const mustRevoke = roles.some(role => this.owned[role].some(key => !assigned[role].includes(key)))
    if (mustRevoke) {
      this.#revokeAtMs ??= nowMs() + this.#revocationMs()
      if (nowMs() < this.#revokeAtMs) return
    }
    const added = assigned.active.filter(key => !this.owned.active.includes(key))
    this.#own(assigned)
    // A member that had to revoke partitions is not confirmed yet, because its rebalance timeout runs until the next
    // heartbeat reports the revocation.
    if (!mustRevoke) {
      this.settledAtMs = sentMs
      if (isCoordinator(link.nodeId)) ownership.confirmed(this.owner, sentMs, REBALANCE_MS)
    }
    if (added.length === 0) return
    onAssigned()
    await this.#checkOffsets(added)
  }

  #lose(): void {
    const { link, protocol, ownership, isCoordinator } = this.#o
    // Classic members are not checked, because converting the group also invalidates their generation.
    // If one lost response has raised the epoch and a second one has revoked something, the member reports its previous
    // epoch with more than its assignment, and Kafka fences it too (KIP-848).
    const isChecked = !(protocol instanceof ClassicProtocol) && this.#unanswered < 2
    if (isChecked && isCoordinator(link.nodeId)) ownership.fenced(this.owner)
    this.#own(NOTHING)
  }

  #revocationMs(): number {
    const { dice, isCalm, protocol } = this.#o
    if (isCalm() || !dice.isOneIn(3)) return 0
    // Only non-classic members may keep revoked partitions forever. A classic group has no timeout that would remove a
    // member for doing so.
    const isEndless = !(protocol instanceof ClassicProtocol) && dice.isOneIn(5)
    return isEndless ? Number.POSITIVE_INFINITY : dice.below(REBALANCE_MS / 2)
  }

  #own(owned: Assignment): void {
    const { protocol, ownership } = this.#o
    this.owned = owned
    this.#revokeAtMs = null
    const tasks = [...owned.active, ...owned.standby, ...owned.warmup]
    const copies =
      protocol instanceof StreamsProtocol ? tasks.map(key => `a copy of ${key} in ${protocol.processId}`) : []
    ownership.owns(this.owner, [...owned.active, ...copies])
  }

  async #checkOffsets(keys: readonly string[]): Promise<void> {
    const { link, protocol, ownership, isCoordinator } = this.#o
    const least = new Map(keys.map(key => [key, ownership.leastOffsetOf(key)]))
    const topics = byTopic(keys).map(({ topic, partitions }) => ({ name: topic, partitionIndexes: partitions }))
    const member =
      protocol instanceof ClassicProtocol ? {} : { memberId: protocol.memberId, memberEpoch: protocol.epoch }
    const request = { groups: [{ groupId: link.groupId, ...member, topics }], requireStable: true }
    const group = (await link.ask(offsetFetch, OFFSETS_VERSION, request))?.groups[0]
    if (group === undefined || !link.isSuccess(offsetFetch, group.errorCode, OFFSET_ERRORS)) return
    if (!isCoordinator(link.nodeId)) return
    for (const { name, partitions } of group.topics) {
      for (const { partitionIndex, committedOffset, errorCode } of partitions) {
        const key = `${name}-${partitionIndex}`
        demand(
          errorCode !== ErrorCode.NONE || committedOffset >= (least.get(key) as number),
          'group-offsets',
          () => `${link.groupId}, ${key}: ${least.get(key)} was committed, but a response has ${committedOffset}`
        )
      }
    }
  }

  async #commit(): Promise<void> {
    const { link, protocol, ownership } = this.#o
    if (this.owned.active.length === 0) return
    const commit = ownership.committing()
    const response = await link.ask(offsetCommit, OFFSETS_VERSION, {
      groupId: link.groupId,
      memberId: protocol.memberId,
      groupInstanceId: protocol.instanceId,
      generationIdOrMemberEpoch: protocol.epoch,
      topics: byTopic(this.owned.active).map(({ topic, partitions }) => ({
        name: topic,
        partitions: partitions.map(partitionIndex => ({ partitionIndex, committedOffset: commit.offset }))
      }))
    })
    for (const { name, partitions } of response?.topics ?? []) {
      for (const { partitionIndex, errorCode } of partitions) {
        if (!link.isSuccess(offsetCommit, errorCode, OFFSET_ERRORS)) continue
        ownership.committed(this.owner, `${name}-${partitionIndex}`, commit)
      }
    }
  }
}
