// The consumer and streams groups of one run, and an administrator that changes the groups' topics and moves their
// offsets. These clients use only the Kafka protocol, so the soak with real processes runs them too.

import { pause } from '../../../storage/files/pause.ts'
import { demandSoon } from '../checkers/groups/settled.ts'
import type { CommitListeners } from '../faults/at-commit.ts'
import { ChangingGroup, type GroupCounts, type GroupId } from '../models/groups/changing-group.ts'
import { FEED_CHANGES, Feeds } from '../models/groups/feeds.ts'
import { HEARTBEAT_MS, SESSION_MS } from '../models/groups/group-protocol.ts'
import type { Courier } from '../world/courier.ts'
import type { Dice } from '../world/random.ts'

/** The broker settings on which the members rely. */
export const GROUP_SETTINGS: Readonly<Record<string, number>> = Object.fromEntries([
  ...['consumer', 'streams', 'share'].flatMap(kind => [
    [`group.${kind}.heartbeat.interval.ms`, HEARTBEAT_MS],
    [`group.${kind}.min.heartbeat.interval.ms`, HEARTBEAT_MS],
    [`group.${kind}.session.timeout.ms`, SESSION_MS],
    [`group.${kind}.min.session.timeout.ms`, SESSION_MS]
  ]),
  ['group.streams.num.standby.replicas', 1],
  ['group.streams.initial.rebalance.delay.ms', 300]
])

export interface GroupWorkloadOptions {
  readonly groupIds: readonly GroupId[]
  readonly dice: Dice
  readonly newCourier: (name: string) => Courier
  /** True if it is certain that the node has not been replaced as the coordinator of the group. */
  readonly isCoordinator: (groupId: string, nodeId: number) => boolean
  readonly onFailed: (error: unknown) => void
}

export class GroupWorkload {
  readonly counts: GroupCounts = { assignments: 0, migrations: 0, seeks: 0 }
  readonly onCommit: CommitListeners = new Set()
  readonly #o: GroupWorkloadOptions
  readonly #admin: Courier
  readonly #feeds: Feeds
  readonly #groups: readonly ChangingGroup[]
  #isStopping = false

  constructor(options: GroupWorkloadOptions) {
    this.#o = options
    const { groupIds, dice, newCourier } = options
    this.#admin = newCourier('feed-admin')
    this.#feeds = new Feeds(this.#admin)
    const shared = { feeds: this.#feeds, counts: this.counts, onCommit: this.onCommit, newCourier }
    this.#groups = groupIds.map(groupId => {
      const isCoordinator = (nodeId: number): boolean => options.isCoordinator(groupId, nodeId)
      return new ChangingGroup({ ...shared, groupId, dice: dice.of(groupId), isCoordinator })
    })
  }

  /** Resolves when the administrator has stopped. The members continue until `verify`. */
  async run(): Promise<void> {
    const { dice, onFailed } = this.#o
    await this.#feeds.create()
    for (const group of this.#groups) group.run().catch(onFailed)
    // Some topic changes are left for `verify`. By then no member joins and no coordinator moves, so nothing else can
    // trigger a rebalance. An unrelated rebalance would hide that the coordinator has missed a topic change.
    const changes = dice.between(1, FEED_CHANGES.length)
    while (!this.#isStopping) {
      if (this.#feeds.version < changes && dice.isOneIn(15)) await this.#feeds.change()
      if (dice.isOneIn(20)) await dice.pick(this.#groups).seek()
      await pause(this.#admin.room.clock, 1000)
    }
  }

  stop(): void {
    this.#isStopping = true
    for (const group of this.#groups) group.calm()
  }

  /** Called when the cluster has recovered from all faults. The groups must settle, and settle again after each single
   *  change. */
  async verify(): Promise<void> {
    const lack = (): string | null => this.#groups.map(group => group.lack()).find(each => each !== null) ?? null
    const settled = (): Promise<void> => demandSoon(this.#admin.room.clock, 'group-settles', lack)
    await settled()
    while (this.#feeds.version < FEED_CHANGES.length) {
      await this.#feeds.change()
      await settled()
    }
    for (const group of this.#groups) group.restartStaticMember()
    await settled()
    for (const group of this.#groups) group.stop()
  }
}
