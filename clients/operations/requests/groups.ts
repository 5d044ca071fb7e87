// Groups of all types with their members and positions, as their coordinators describe them.

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, Offset, TopicPartition } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { flattenNamed } from '../../cluster/by-topic.ts'
import { Coordinator } from '../../cluster/coordinator.ts'
import { isTransient, throwIfError } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'
import type { Bounds } from '../ranges.ts'
import { unlessDenied, unlessFailure } from './denied.ts'
import { storedOffsets } from './group-offsets.ts'
import { describeAs, GROUP_TYPES, type GroupInfo, type GroupType, type SendDescribe } from './group-types.ts'
import { shareOffsets } from './share-offsets.ts'
import { hintFor } from './topics.ts'

export interface CommittedOffset extends TopicPartition {
  readonly offset: Offset
  readonly metadata: string | null
}

/** A committed offset, or the start offset of a share group. */
export interface Position extends TopicPartition {
  readonly offset: Offset
  /** Only set for share groups. A share group's lag cannot be computed from `offset`, because some later records may be
   *  finished. */
  readonly lag?: number | null
}

export interface ListedGroup {
  readonly group: string
  readonly state: string
  /** classic, consumer, share or streams. */
  readonly type: string
  /** Null if the group cannot be described. */
  readonly members: number | null
  /** The partitions that the members read. A group may read a partition without committing. */
  readonly assigned: readonly TopicPartition[]
  readonly committed: readonly Position[]
}

/** OffsetFetch takes several groups since version 8, and topic ids instead of names since version 10. */
const OFFSETS_BY_NAME = { from: 8, upTo: 9 }
const NOT_OF_THIS_TYPE: readonly number[] = [ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION]
/** Keeps a request and its response within the broker's limits of time and size. */
export const GROUPS_AT_ONCE = 200
/** For requests that name one share group each. */
export const QUEUES_AT_ONCE = 32
const NONE = { groups: [] }

export async function committedOffsets(remote: Requests, groupId: string): Promise<readonly CommittedOffset[]> {
  const stored = await storedOffsets(remote, groupId)
  return stored.filter(each => each.offset >= 0).map(each => ({ ...each, offset: Number(each.offset) }))
}

export async function positionsOf(
  remote: Requests,
  { group, type }: Pick<GroupInfo, 'group' | 'type'>
): Promise<readonly Position[]> {
  if (type !== 'share') return await committedOffsets(remote, group)
  return (await shareOffsets(remote, group)).filter(each => each.offset >= 0)
}

/** The number of records that a group has not finished in a partition. Deleted records do not count. */
export function lagOf({ offset, lag }: Position, { start, end }: Pick<Bounds, 'start' | 'end'>): number {
  return Math.max(0, Math.min(lag ?? end - offset, end - start))
}

/** Describes a group of any type. If it does not exist, the result has the state Dead and no members. */
export async function groupInfo(remote: Requests, groupId: string): Promise<GroupInfo> {
  const send: SendDescribe = (api, request) => remote.toCoordinator(groupId, api, request, firstCode)
  for (const type of GROUP_TYPES) {
    const described = describeAs(type, send, { groupIds: [groupId], includeHistory: true })
    const [found] = await unlessFailure('ERR_UNSUPPORTED_VERSION', described, [])
    if (found === undefined || NOT_OF_THIS_TYPE.includes(found.errorCode)) continue
    throwIfError(found.errorCode, `group ${groupId}`, found.errorMessage)
    // Before version 6, DescribeGroups reports a missing group without an error.
    if (found.info.state !== 'Dead') return found.info
  }
  return { group: groupId, type: 'classic', state: 'Dead', protocol: '', members: [], history: [] }
}

/** Like `groupInfo`, but throws if the group does not exist. The message suggests a similar name if a group with a
 *  similar name exists. `withoutGroups` ends the message in a cluster that has no group at all. */
export async function knownGroup(
  remote: Requests,
  groupId: string,
  withoutGroups = '; start a consumer with this group id first'
): Promise<GroupInfo> {
  const info = await groupInfo(remote, groupId)
  if (info.state !== 'Dead') return info
  const names = await groupNames(remote)
  const hint = names.length === 0 ? withoutGroups : hintFor(groupId, names) || "; 'moldau group list' shows all groups"
  throw new MoldauError('ERR_UNKNOWN_NAME', `there is no group '${groupId}'${hint}`)
}

/** Returns the groups of all brokers, ordered by name. */
export async function listedGroups(remote: Requests): Promise<readonly ListedGroup[]> {
  return await remote.persist(async () => (await detailedGroups(remote, await groupsByBroker(remote))).sort(byName))
}

export const byName = (a: Pick<ListedGroup, 'group'>, b: Pick<ListedGroup, 'group'>): number =>
  a.group < b.group ? -1 : 1

/** One attempt. */
export function detailedGroups(remote: Requests, lists: readonly BrokerGroups[]): Promise<ListedGroup[]> {
  return askInSlices(lists, (broker, groups) => detailsOf(remote, broker, groups))
}

/** What the list alone says about a group without members. */
export function withoutDetails(listed: Listed): ListedGroup {
  return {
    group: listed.groupId,
    state: listed.groupState,
    type: typeOf(listed),
    members: 0,
    assigned: [],
    committed: []
  }
}

/** Asks all brokers at once, and each about one slice of its groups after the other. */
export async function askInSlices<T>(
  lists: readonly BrokerGroups[],
  ask: (broker: BrokerId, groups: readonly Listed[]) => Promise<readonly T[]>,
  size = GROUPS_AT_ONCE
): Promise<T[]> {
  const answers: T[] = []
  const asking = lists.map(async ({ broker, groups }) => {
    for (let at = 0; at < groups.length; at += size) answers.push(...(await ask(broker, groups.slice(at, at + size))))
  })
  await Promise.all(asking)
  return answers
}

export interface BrokerGroups {
  readonly broker: BrokerId
  readonly groups: readonly Listed[]
}

type Listed = ResponseOf<typeof listGroups>['groups'][number]

const typeOf = ({ groupType }: Listed): string => groupType.toLowerCase() || 'classic'

export async function groupNames(remote: Requests, type?: GroupType): Promise<readonly string[]> {
  const groups = (await groupsByBroker(remote)).flatMap(each => each.groups)
  return groups.filter(each => type === undefined || typeOf(each) === type).map(each => each.groupId)
}

export async function groupsByBroker(remote: Requests, { marksIdle = false } = {}): Promise<readonly BrokerGroups[]> {
  return await remote.persist(async () => {
    const { brokers } = await remote.metadata([])
    return await Promise.all(
      brokers.map(async ({ nodeId: broker }) => {
        const { errorCode, groups } = await remote.to(broker, listGroups, { marksIdle })
        throwIfError(errorCode, `the groups of broker ${broker}`)
        return { broker, groups }
      })
    )
  })
}

/** Describes the given groups of one broker. The requests are batched, except for the offsets of share groups, which
 *  need one request per group. */
async function detailsOf(
  remote: Requests,
  broker: BrokerId,
  groups: readonly Listed[]
): Promise<readonly ListedGroup[]> {
  const idsOf = (type: GroupType): string[] => groups.filter(each => typeOf(each) === type).map(each => each.groupId)
  const send: SendDescribe = (api, request) => remote.to(broker, api, request)
  const types = GROUP_TYPES.filter(type => idsOf(type).length > 0)
  const offsets = groups.filter(each => typeOf(each) !== 'share').map(({ groupId }) => ({ groupId, topics: null }))
  const [described, fetched] = await Promise.all([
    Promise.all(types.map(type => describeAs(type, send, { groupIds: idsOf(type), includeHistory: false }))),
    offsets.length === 0 ? NONE : remote.to(broker, offsetFetch, { groups: offsets }, OFFSETS_BY_NAME)
  ])
  const known = described.flat().filter(each => each.errorCode === ErrorCode.NONE)
  const members = new Map(known.map(({ info }) => [info.group, info.members]))
  const committed = new Map<string, readonly Position[]>(fetched.groups.map(each => [each.groupId, offsetsIn(each)]))
  await severalAtOnce(QUEUES_AT_ONCE, idsOf('share'), async group => {
    committed.set(group, await unlessDenied(positionsOf(remote, { group, type: 'share' }), []))
  })
  return groups.map(each => ({
    group: each.groupId,
    state: each.groupState,
    type: typeOf(each),
    members: members.get(each.groupId)?.length ?? null,
    assigned: members.get(each.groupId)?.flatMap(member => member.partitions) ?? [],
    committed: committed.get(each.groupId) ?? []
  }))
}

/** If a response was lost, a group that is gone counts as deleted. */
export function requestGroupDeletion(remote: Requests, groupId: string) {
  const coordinator = new Coordinator(remote.cluster, 'group', groupId, remote.persist)
  let unanswered = 0
  return coordinator.ask(async connection => {
    unanswered++
    const result = (await connection.send(deleteGroups, { groupsNames: [groupId] })).results[0]!
    unanswered--
    if (isTransient(result.errorCode)) coordinator.check(result.errorCode)
    const isRepeated = unanswered > 0 && result.errorCode === ErrorCode.GROUP_ID_NOT_FOUND
    return isRepeated ? { ...result, errorCode: ErrorCode.NONE } : result
  })
}

export function firstCode(response: { readonly groups: readonly { readonly errorCode: number }[] }): number {
  return response.groups[0]?.errorCode ?? ErrorCode.NONE
}

function offsetsIn({ topics }: ResponseOf<typeof offsetFetch>['groups'][number]): readonly CommittedOffset[] {
  return flattenNamed(topics)
    .filter(each => each.committedOffset >= 0)
    .map(({ topic, partition, committedOffset, metadata }) => ({ topic, partition, offset: committedOffset, metadata }))
}
