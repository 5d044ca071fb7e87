// Joins a group: FindCoordinator, JoinGroup, and SyncGroup. If the member is the leader of the group, it assigns the
// partitions of the single topic by range, and sends the assignment with SyncGroup.

import { decodeAssignment, encodeAssignment, encodeSubscription } from '../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { type MemberAssignment, RawMember } from '../../operations/requests/raw-member.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import type { Courier } from '../world/courier.ts'
import { coordinatorOf } from './coordinator-link.ts'
import type { Group } from './group.ts'

const VERSIONS = { joinGroup: 7, syncGroup: 5 }
const REBALANCE_MS = 12_000
const RESPONSE_TIMEOUT_MS = 4000
const SETTINGS = { strategies: ['range'], sessionTimeoutMs: 10_000, rebalanceTimeoutMs: REBALANCE_MS }

export interface MemberOptions {
  readonly name: string
  readonly courier: Courier
  readonly group: Group
  readonly topic: string
  readonly ledgers: readonly Ledger[]
  /** Returns true if the node is the coordinator of the group, according to committed metadata. */
  readonly isCoordinator: (nodeId: number) => boolean
}

export interface Membership {
  readonly nodeId: number
  readonly memberId: string
  /** If this is -1, the member has to join again with this member id. */
  readonly generationId: number
  readonly partitions: readonly number[]
}

/** Joins the group. Returns null after an error that can be retried. */
export async function memberOf(o: MemberOptions, memberId: string): Promise<Membership | null> {
  const { courier, group } = o
  const nodeId = await coordinatorOf(courier, { kind: 'group', key: group.groupId }, RESPONSE_TIMEOUT_MS)
  if (nodeId === null) return null
  const member = new RawMember({ ...SETTINGS, groupId: group.groupId })
  member.memberId = memberId
  const request = member.joinRequest(encodeSubscription(1, { topics: [o.topic], ownedPartitions: [] }))
  const joined = await courier.ask(nodeId, joinGroup, VERSIONS.joinGroup, request, REBALANCE_MS + RESPONSE_TIMEOUT_MS)
  if (joined.kind !== 'answered') return null
  member.onJoinResponse(joined.response)
  const { errorCode } = joined.response
  const { generationId, memberId: mine } = member
  const again = { nodeId, generationId: -1, partitions: [] }
  if (errorCode === ErrorCode.MEMBER_ID_REQUIRED) return { ...again, memberId: mine }
  if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID && memberId !== '') return { ...again, memberId: '' }
  if (errorCode !== ErrorCode.NONE) return null
  const sync = member.syncRequest(assign(o, member.members))
  const synced = await courier.ask(nodeId, syncGroup, VERSIONS.syncGroup, sync, REBALANCE_MS + RESPONSE_TIMEOUT_MS)
  if (synced.kind !== 'answered') return { ...again, memberId: mine }
  const { errorCode: syncError, assignment } = synced.response
  if (syncError === ErrorCode.UNKNOWN_MEMBER_ID) return { ...again, memberId: '' }
  if (syncError !== ErrorCode.NONE) return { ...again, memberId: mine }
  const partitions =
    assignment.length === 0 ? [] : (decodeAssignment(assignment).assignment.assignedPartitions[0]?.partitions ?? [])
  return { nodeId, memberId: mine, generationId, partitions }
}

function assign(o: MemberOptions, members: RawMember['members']): MemberAssignment[] {
  const sorted = members.map(each => each.memberId).sort()
  const count = o.ledgers.length
  const each = Math.ceil(count / sorted.length)
  return sorted.map((memberId, index) => {
    const partitions = Array.from({ length: count }, (_, at) => at).slice(index * each, (index + 1) * each)
    const assignedPartitions = partitions.length === 0 ? [] : [{ topic: o.topic, partitions }]
    return { memberId, assignment: encodeAssignment(1, { assignedPartitions }) }
  })
}
