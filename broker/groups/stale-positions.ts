// Removes the members of groups when a name that they read passes to another topic. They would otherwise apply their
// positions to that topic, and overwrite its offsets. As after a seek, they join again and fetch the committed offsets.
import { seek } from './assigned/commits.ts'
import { CommittingGroup, MemberState } from './assigned/group.ts'
import type { AssignedGroups } from './assigned/groups.ts'
import type { LiveGroups } from './classic/live-groups.ts'
import { isRead } from './offsets.ts'

interface Groups {
  live(): LiveGroups
  assigned(): AssignedGroups
}

export class StalePositions {
  readonly #groups: Groups

  constructor(groups: Groups) {
    this.#groups = groups
  }

  removeAllReaders(topic: string): void {
    const { live, assigned } = this.#groups
    for (const groupId of [...live().all.keys(), ...assigned().all.keys()]) this.removeReaders(groupId, topic)
  }

  /** Removes all members of the group if one of them reads the topic. */
  removeReaders(groupId: string, topic: string): void {
    const { live, assigned } = this.#groups
    const classic = live().get(groupId)
    if (classic && classic.members.size > 0 && isRead(classic, topic))
      void live().ask(groupId, token => ({ kind: 'seek', token, offsets: [] }))
    const group = assigned().all.get(groupId)
    if (group instanceof CommittingGroup && isRead(group, topic))
      void assigned().run(group, (_, context) => seek(group, context, []))
  }

  /** Whether a removed member that has read the topic may not know of its removal yet. */
  awaitsMembers(topic: string): boolean {
    const { live, assigned } = this.#groups
    // The subscriptions of a classic group have left with its members.
    if ([...live().all.values()].some(group => (group.returning?.count ?? 0) > 0)) return true
    return [...assigned().all.values()].some(
      group =>
        group instanceof CommittingGroup &&
        isRead(group, topic) &&
        [...group.currents.all.values()].some(each => each.state === MemberState.MUST_REJOIN)
    )
  }
}
