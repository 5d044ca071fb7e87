// The requests of a classic member in a group that may also have members of the consumer protocol. An eager member
// gives up its partitions before it joins. A cooperative member keeps its partitions and names them in its subscription
// (KIP-429).

import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription
} from '../../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import type { Api } from '../../../../protocol/schema.ts'
import { type MemberAssignment, RawMember } from '../../../operations/requests/raw-member.ts'
import { byTopic, keysOf, type TopicPartitions } from '../../checkers/groups/partition-keys.ts'
import type { Dice } from '../../world/random.ts'
import type { CoordinatorLink } from '../coordinator-link.ts'
import { type Feeds, FIXED_FEED, GROWING_FEED } from './feeds.ts'
import { type Assignment, type Beat, type GroupProtocol, NOTHING, REBALANCE_MS, SESSION_MS } from './group-protocol.ts'

const VERSIONS = { joinGroup: 7, syncGroup: 5, heartbeat: 4, leaveGroup: 4 }
const SETTINGS = { strategies: ['in-turn'], sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: REBALANCE_MS }
const ID_LOST: readonly ErrorCode[] = [ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_INSTANCE_ID]
const PARTITIONS_LOST = [...ID_LOST, ErrorCode.ILLEGAL_GENERATION]
const JOIN_AGAIN = [...PARTITIONS_LOST, ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.MEMBER_ID_REQUIRED]

export class ClassicProtocol extends RawMember implements GroupProtocol {
  readonly instanceId: string | null
  readonly topics = [GROWING_FEED, FIXED_FEED]
  /** Called when this member computes the assignment. That happens only in a classic group. */
  onLeading: () => void = () => {}
  readonly #link: CoordinatorLink
  readonly #feeds: Feeds
  readonly #isCooperative: boolean
  readonly #subscriptionVersion: number
  #next: 'join' | 'sync' | 'heartbeat' = 'join'
  #assignment = NOTHING
  /** The partitions in the last JoinGroup. */
  #claimed: readonly string[] = []
  #feedsVersion = 0

  constructor(link: CoordinatorLink, instanceId: string | null, dice: Dice, feeds: Feeds) {
    super({ ...SETTINGS, groupId: link.groupId, instanceId })
    this.#link = link
    this.instanceId = instanceId
    this.#feeds = feeds
    // Static members are never cooperative: a static member that restarts between the two rounds of a cooperative
    // rebalance would not trigger the second round.
    this.#isCooperative = instanceId === null && dice.isOneIn(2)
    this.#subscriptionVersion = dice.between(this.#isCooperative ? 1 : 0, 3)
  }

  get epoch(): number {
    return this.generationId
  }

  async beat(owned: Assignment): Promise<Beat> {
    if (this.#next === 'sync') return await this.#sync()
    const hasRevoked = this.#claimed.some(key => !owned.active.includes(key))
    if (hasRevoked || this.#feedsVersion !== this.#feeds.version) this.#next = 'join'
    if (this.#next === 'heartbeat') return await this.#heartbeat()
    return this.#isCooperative || owned.active.length === 0 ? await this.#join(owned) : NOTHING
  }

  async leave(): Promise<void> {
    if (this.instanceId !== null) return
    await this.#link.ask(leaveGroup, VERSIONS.leaveGroup, this.leaveRequest())
  }

  async #join(owned: Assignment): Promise<Beat> {
    this.#claimed = owned.active
    // Marks the topic changes as handled, except on the first join. A static member's first join causes no rebalance,
    // so new partitions stay unassigned after that join.
    if (this.memberId !== '') this.#feedsVersion = this.#feeds.version
    const subscription = { topics: this.topics, ownedPartitions: byTopic(owned.active), generationId: this.epoch }
    const request = this.joinRequest(encodeSubscription(this.#subscriptionVersion, subscription))
    const response = await this.#link.ask(joinGroup, VERSIONS.joinGroup, request, REBALANCE_MS)
    if (response !== null) this.onJoinResponse(response)
    if (response?.errorCode !== ErrorCode.NONE) return this.#failed(joinGroup, response)
    if (response.leader === this.memberId) this.onLeading()
    this.#next = 'sync'
    return 'retry'
  }

  async #sync(): Promise<Beat> {
    this.#next = 'join'
    const request = this.syncRequest(assign(this.members, this.#feeds.partitionsOf(this.topics)))
    const response = await this.#link.ask(syncGroup, VERSIONS.syncGroup, request, REBALANCE_MS)
    if (response?.errorCode !== ErrorCode.NONE) return this.#failed(syncGroup, response)
    // An empty assignment makes the member rejoin, as in the Java client.
    if (response.assignment.length === 0) return 'retry'
    this.#next = 'heartbeat'
    const { assignedPartitions } = decodeAssignment(response.assignment).assignment
    this.#assignment = { ...NOTHING, active: keysIn(assignedPartitions) }
    return this.#assignment
  }

  async #heartbeat(): Promise<Beat> {
    const response = await this.#link.ask(heartbeat, VERSIONS.heartbeat, this.identity)
    return response?.errorCode === ErrorCode.NONE ? this.#assignment : this.#failed(heartbeat, response)
  }

  #failed(api: Api, response: { readonly errorCode: ErrorCode } | null): Beat {
    if (response === null) return 'retry'
    const { errorCode } = response
    this.#link.isSuccess(api, errorCode, JOIN_AGAIN)
    if (JOIN_AGAIN.includes(errorCode)) this.#next = 'join'
    if (ID_LOST.includes(errorCode)) this.memberId = ''
    if (!PARTITIONS_LOST.includes(errorCode)) return 'retry'
    this.generationId = -1
    return 'lost'
  }
}

/** Gives the partitions to the members in turn. A partition that another member still owns is left out. The owner then
 *  gives up the partition and joins again. */
function assign(members: RawMember['members'], keys: readonly string[]): MemberAssignment[] {
  const sorted = members.toSorted((one, other) => (one.memberId < other.memberId ? -1 : 1))
  const owned = sorted.map(({ metadata }) => keysIn(decodeSubscription(metadata).subscription.ownedPartitions))
  return sorted.map(({ memberId }, index) => {
    const ofOthers = owned.toSpliced(index, 1).flat()
    const assigned = keys.filter((key, at) => at % sorted.length === index && !ofOthers.includes(key))
    return { memberId, assignment: encodeAssignment(1, { assignedPartitions: byTopic(assigned) }) }
  })
}

function keysIn(topics: readonly TopicPartitions[]): string[] {
  return topics.flatMap(({ topic, partitions }) => keysOf(topic, partitions))
}
