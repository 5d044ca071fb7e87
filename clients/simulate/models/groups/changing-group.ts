// A group whose members start, leave and crash all the time. Two of its four members are static. In the migrating group,
// the members change between the classic and the consumer protocol, so that the group is converted in both directions.

import { pause } from '../../../../storage/files/pause.ts'
import { Ownership } from '../../checkers/groups/ownership.ts'
import { unsettledIn } from '../../checkers/groups/settled.ts'
import type { CommitListeners } from '../../faults/at-commit.ts'
import type { Courier } from '../../world/courier.ts'
import type { Dice } from '../../world/random.ts'
import { CoordinatorLink } from '../coordinator-link.ts'
import { seek } from '../mover.ts'
import { Stoppable } from '../stoppable.ts'
import { ClassicProtocol } from './classic-protocol.ts'
import { ConsumerProtocol } from './consumer-protocol.ts'
import { type Feeds, FIXED_FEED, REPARTITION_TOPIC } from './feeds.ts'
import { type GroupProtocol, SESSION_MS } from './group-protocol.ts'
import { OwningMember } from './owning-member.ts'
import { StreamsProtocol } from './streams-protocol.ts'

export type GroupId = 'consumers' | 'migrating' | 'streams'

const MEMBERS = 4
const STATIC_MEMBERS = 2
const PROCESSES = 3
/** In the migrating group, the protocol of newly started members alternates between consumer and classic at this
 *  interval. */
const PROTOCOL_PERIOD_MS = 18_000

export interface GroupCounts {
  /** How often a member was assigned additional partitions or active tasks. */
  assignments: number
  /** Conversions of a group between the classic and the consumer protocol. */
  migrations: number
  seeks: number
}

export interface ChangingGroupOptions {
  readonly groupId: GroupId
  readonly feeds: Feeds
  readonly dice: Dice
  readonly counts: GroupCounts
  readonly onCommit: CommitListeners
  readonly newCourier: (name: string) => Courier
  readonly isCoordinator: (nodeId: number) => boolean
}

export class ChangingGroup extends Stoppable {
  readonly #o: ChangingGroupOptions
  readonly #admin: Courier
  readonly #couriers: readonly Courier[]
  readonly #ownership: Ownership
  readonly #members = new Set<OwningMember>()
  readonly #nowMs = (): number => this.#admin.room.clock.monotonicMs()
  readonly #periodShiftMs: number
  #calmSinceMs: number | null = null
  /** The index of the member that has to restart even after `calm` was called. */
  #restarting: number | null = null
  #isClassic: boolean | null = null

  constructor(options: ChangingGroupOptions) {
    super()
    this.#o = options
    const { groupId, newCourier, dice } = options
    this.#admin = newCourier(`${groupId}-admin`)
    this.#couriers = Array.from({ length: MEMBERS }, (_, index) => newCourier(`${groupId}-${index}`))
    this.#ownership = new Ownership(groupId, this.#nowMs)
    this.#periodShiftMs = dice.below(2 * PROTOCOL_PERIOD_MS)
  }

  async run(): Promise<void> {
    await Promise.all(this.#couriers.map((courier, index) => this.#runMember(courier, index)))
  }

  async seek(): Promise<void> {
    const { groupId, feeds, counts } = this.#o
    const keys = feeds.partitionsOf([FIXED_FEED])
    const offset = this.#ownership.seeking()
    await seek(this.#admin, groupId, FIXED_FEED, Array(keys.length).fill(offset))
    this.#ownership.moved(keys, offset)
    counts.seeks++
  }

  /** From now on no member starts or stops, because a membership change could hide that the group is stuck. */
  calm(): void {
    this.#calmSinceMs = this.#nowMs()
  }

  /** Restarts one static member while all other members keep running. The new process must get the member's partitions
   *  back without a rebalance. */
  restartStaticMember(): void {
    this.calm()
    this.#restarting = 0
  }

  /** Returns the reason why the group has not settled since `calm` was called, or null if it has settled. */
  lack(): string | null {
    const { feeds, groupId } = this.#o
    const views = Array.from(this.#members, ({ owner, protocol, owned, settledAtMs }) => ({
      name: owner.name,
      epoch: settledAtMs > (this.#calmSinceMs ?? 0) ? protocol.epoch : null,
      wanted: feeds.partitionsOf(protocol.topics),
      active: owned.active
    }))
    const lack = unsettledIn(views) ?? this.#missingStandby()
    return lack && `${groupId}: ${lack}`
  }

  #missingStandby(): string | null {
    const members = [...this.#members]
    const processes = members.flatMap(({ protocol }) => (protocol instanceof StreamsProtocol ? protocol.processId : []))
    if (new Set(processes).size < 2) return null
    const standby = members.flatMap(({ owned }) => owned.standby)
    const missing = this.#o.feeds.partitionsOf([REPARTITION_TOPIC]).find(key => !standby.includes(key))
    return missing === undefined ? null : `task ${missing} has no standby copy`
  }

  async #runMember(courier: Courier, index: number): Promise<void> {
    const { groupId, isCoordinator } = this.#o
    const dice = this.#o.dice.of(courier.clientId)
    const isCalm = (): boolean => this.#calmSinceMs !== null
    const shared = { dice, isCalm, isCoordinator, ownership: this.#ownership, nowMs: this.#nowMs }
    const mustRestart = (): boolean => this.#restarting === index
    while (!isCalm() || mustRestart()) {
      if (mustRestart()) this.#restarting = null
      const link = new CoordinatorLink(courier, groupId, () => !isCalm() && dice.isOneIn(15))
      const protocol = this.#protocolOf(link, index, dice)
      const member = new OwningMember({ ...shared, link, protocol, onAssigned: () => this.#assigned(protocol) })
      const endMs = this.#nowMs() + dice.between(500, groupId === 'migrating' ? 14_000 : 40_000)
      this.#members.add(member)
      while (isCalm() ? !this.isStopping && !mustRestart() : this.#nowMs() < endMs) await member.step()
      await member.end(isCalm() || !dice.isOneIn(6))
      this.#members.delete(member)
      if (!isCalm()) await pause(courier.room.clock, dice.below(dice.isOneIn(5) ? 2 * SESSION_MS : 1000))
    }
  }

  #protocolOf(link: CoordinatorLink, index: number, dice: Dice): GroupProtocol {
    const { groupId, feeds } = this.#o
    const instanceId = index < STATIC_MEMBERS ? `instance-${index}` : null
    const processId = `process-${dice.isOneIn(3) ? dice.below(PROCESSES) : index % PROCESSES}`
    if (groupId === 'streams') return new StreamsProtocol(link, instanceId, processId)
    const period = Math.floor((this.#nowMs() + this.#periodShiftMs) / PROTOCOL_PERIOD_MS)
    if (groupId === 'consumers' || period % 2 === 0) return new ConsumerProtocol(link, instanceId, dice)
    const classic = new ClassicProtocol(link, instanceId, dice, feeds)
    classic.onLeading = () => this.#noteKind(true)
    return classic
  }

  #assigned(protocol: GroupProtocol): void {
    this.#o.counts.assignments++
    for (const listener of this.#o.onCommit) listener()
    if (protocol instanceof ConsumerProtocol) this.#noteKind(false)
  }

  #noteKind(isClassic: boolean): void {
    if (this.#isClassic === !isClassic) this.#o.counts.migrations++
    this.#isClassic = isClassic
  }
}
