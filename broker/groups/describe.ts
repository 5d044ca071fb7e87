// DescribeGroups and ListGroups. The results are those of Kafka's ClassicGroup and GroupMetadataManager.
import { ErrorCode } from '../../protocol/errors.ts'
import type { AssignedGroup } from './assigned/group.ts'
import { type ClassicGroup, metadataOf, NO_ASSIGNMENT } from './classic/group.ts'
import type { GroupsState } from './state/state.ts'

export interface DescribedGroup {
  errorCode: number
  errorMessage: string | null
  groupId: string
  groupState: string
  protocolType: string
  protocolData: string
  members: {
    memberId: string
    groupInstanceId: string | null
    clientId: string
    clientHost: string
    memberMetadata: Buffer
    memberAssignment: Buffer
  }[]
}

export interface ListedGroup {
  groupId: string
  protocolType: string
  groupState: string
  groupType: string
}

/** The first version in which a group that does not exist is an error. In earlier versions, a missing group is
 *  described with the state "Dead" (KIP-1043). */
const NOT_FOUND_SINCE = 6

export function undescribed(groupId: string, errorCode: number): DescribedGroup {
  return { errorCode, errorMessage: null, groupId, groupState: '', protocolType: '', protocolData: '', members: [] }
}

export function describeGroup(
  state: GroupsState,
  group: ClassicGroup | undefined,
  groupId: string,
  apiVersion: number
): DescribedGroup {
  if (!group) {
    if (state.hasOffsets(groupId) && !state.assigned.has(groupId)) {
      return { ...undescribed(groupId, ErrorCode.NONE), groupState: 'Empty' }
    }
    const dead = { ...undescribed(groupId, ErrorCode.NONE), groupState: 'Dead' }
    if (apiVersion < NOT_FOUND_SINCE) return dead
    const isOfOtherType = state.assigned.has(groupId)
    const errorMessage = isOfOtherType ? `Group ${groupId} is not a classic group.` : `Group ${groupId} not found.`
    return { ...dead, errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
  }
  const isStable = group.state === 'Stable'
  return {
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    groupId,
    groupState: group.state,
    protocolType: group.protocolType ?? '',
    protocolData: isStable ? (group.protocolName ?? '') : '',
    members: [...group.members.values()].map(member => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      memberMetadata: isStable ? metadataOf(member, group.protocolName) : NO_ASSIGNMENT,
      memberAssignment: isStable ? member.assignment : NO_ASSIGNMENT
    }))
  }
}

/** The filters contain Kafka's names of states and types, in upper or lower case. An unknown type matches no group. */
export function listGroups(
  state: GroupsState,
  live: ReadonlyMap<string, ClassicGroup>,
  assigned: Iterable<AssignedGroup>,
  filters: { readonly statesFilter: readonly string[]; readonly typesFilter: readonly string[] }
): ListedGroup[] {
  const states = new Set(filters.statesFilter.map(each => each.trim().toLowerCase()))
  const types = new Set(filters.typesFilter.map(each => each.trim().toLowerCase()))
  const listed: ListedGroup[] = []
  const add = (groupId: string, protocolType: string, groupState: string, groupType = 'classic'): void => {
    if (types.size > 0 && !types.has(groupType)) return
    if (states.size > 0 && !states.has(groupState.toLowerCase())) return
    listed.push({ groupId, protocolType, groupState, groupType })
  }
  for (const group of live.values()) add(group.groupId, group.protocolType ?? '', group.state)
  for (const groupId of state.offsets.keys()) {
    if (!live.has(groupId) && !state.assigned.has(groupId)) add(groupId, '', 'Empty')
  }
  for (const group of assigned) add(group.groupId, group.type, group.state, group.type)
  return listed
}
