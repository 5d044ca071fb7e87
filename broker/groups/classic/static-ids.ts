// A static member learns its member id only when no stored generation has its instance id under another member id.
//
// Generation 1 is stored with the member a-1. During a rebalance, a new process replaces it as a-2, and joins generation 2.
// That generation is stored only with its assignment. A coordinator that takes over before then would know a-1, and respond
// to a-2 with FENCED_INSTANCE_ID, which is fatal. Apache Kafka stores the new id only in a stable group.
import type { GroupMetadata } from '../state/records.ts'
import type { ClassicGroup } from './group.ts'

/** The stored generation with the current ids of the static members. Undefined if that is committed already. */
export function withCurrentIds(stored: GroupMetadata, group: ClassicGroup): GroupMetadata | undefined {
  const successors = new Map<string | null, string>()
  for (const { memberId, groupInstanceId } of stored.members) {
    const holder = groupInstanceId === null ? undefined : group.instances.get(groupInstanceId)
    if (holder !== undefined && holder !== memberId) successors.set(memberId, holder)
  }
  const isCommitted = group.stores.size === 0
  if (successors.size === 0 && isCommitted) return undefined
  return {
    ...stored,
    leader: successors.get(stored.leader) ?? stored.leader,
    members: stored.members.map(each => ({ ...each, memberId: successors.get(each.memberId) ?? each.memberId }))
  }
}
