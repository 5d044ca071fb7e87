// Asks coordinators for the troubles of their groups.
import { TROUBLE_KINDS, type Trouble, type Verdict } from '../../../broker/groups/troubles/facts.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { unlessDenied } from '../requests/denied.ts'
import {
  askInSlices,
  type BrokerGroups,
  byName,
  detailedGroups,
  firstCode,
  GROUPS_AT_ONCE,
  groupsByBroker,
  type ListedGroup,
  withoutDetails
} from '../requests/groups.ts'
import type { Remote } from '../requests/remote.ts'
import { keyOf } from '../requests/topics.ts'
import { type DescribedEntry, judgeFromOutside } from './from-outside.ts'
import { type NamedTrouble, worded } from './wording.ts'

export interface GroupVerdict extends Omit<Verdict, 'troubles'> {
  readonly troubles: readonly NamedTrouble[]
}

export interface ExaminedGroup extends Omit<ListedGroup, 'assigned'>, Pick<Verdict, 'isExcused' | 'ignoredTopics'> {
  readonly troubles?: readonly NamedTrouble[]
  /** Unused for so long that it raises no alerts. */
  readonly isIdle?: boolean
}

const HEALTHY: GroupVerdict = { troubles: [], uncommitted: [] }
/** A broker keeps idle groups by the hundred thousand, and their positions would take longer than all else. */
export const DETAILED_IDLE_MAX = 1000
/** A broker reads a limited number of records for each request. Very many groups are asked for in larger slices, so that
 *  these reads stay bounded too. */
const VERDICT_REQUESTS = 50
const VERDICTS_AT_ONCE_MAX = 4000

export async function verdictOf(remote: Remote, group: string): Promise<GroupVerdict> {
  const request = { groups: [group], includeVerdict: true }
  const { groups } = await remote.toCoordinator(group, describeGroups, request, firstCode)
  return (await verdictsIn(remote, groups)).get(group) ?? HEALTHY
}

/** Whether the group has `moldau.alerts.enable=false`. Unlike reading the setting, this needs only Describe. */
export async function isExcused(remote: Remote, group: string): Promise<boolean> {
  return (await unlessDenied(verdictOf(remote, group), HEALTHY)).isExcused === true
}

/** The verdicts on all groups that the user may describe. Idle groups have none. */
export async function allVerdicts(remote: Remote): Promise<ReadonlyMap<string, GroupVerdict>> {
  const describe = async () => await describedForVerdicts(remote, await groupsByBroker(remote, { marksIdle: true }))
  return await verdictsIn(remote, await remote.persist(describe))
}

/** Like `listedGroups`, with troubles. The positions include those of partitions that are behind without a commit. Idle
 *  groups have no positions if there are many of them. */
export async function examinedGroups(remote: Remote): Promise<readonly ExaminedGroup[]> {
  const { listed, described, idle } = await remote.persist(async () => {
    const lists = await groupsByBroker(remote, { marksIdle: true })
    const idle = lists.flatMap(each => each.groups.filter(group => group.isIdle))
    const isDetailed = idle.length <= DETAILED_IDLE_MAX
    const [detailed, described] = await Promise.all([
      detailedGroups(remote, isDetailed ? lists : withoutIdle(lists)),
      describedForVerdicts(remote, lists)
    ])
    const listed = isDetailed ? detailed : [...detailed, ...idle.map(withoutDetails)]
    return { listed, described, idle: new Set(idle.map(each => each.groupId)) }
  })
  const verdicts = await verdictsIn(remote, described)
  return listed.sort(byName).map(each => {
    if (idle.has(each.group)) return { ...each, troubles: [], isIdle: true }
    const { uncommitted, ...verdict } = verdicts.get(each.group) ?? HEALTHY
    const known = new Set(each.committed.map(keyOf))
    return { ...each, ...verdict, committed: [...each.committed, ...uncommitted.filter(one => !known.has(keyOf(one)))] }
  })
}

function withoutIdle(lists: readonly BrokerGroups[]): BrokerGroups[] {
  return lists.map(({ broker, groups }) => ({ broker, groups: groups.filter(each => !each.isIdle) }))
}

function describedForVerdicts(remote: Remote, lists: readonly BrokerGroups[]): Promise<DescribedEntry[]> {
  const used = withoutIdle(lists)
  const most = Math.max(0, ...used.map(each => each.groups.length))
  const size = Math.min(Math.max(GROUPS_AT_ONCE, Math.ceil(most / VERDICT_REQUESTS)), VERDICTS_AT_ONCE_MAX)
  const describe = async (broker: number, groups: BrokerGroups['groups']): Promise<readonly DescribedEntry[]> => {
    const request = { groups: groups.map(each => each.groupId), includeVerdict: true }
    return (await remote.to(broker, describeGroups, request)).groups
  }
  return askInSlices(used, describe, size)
}

async function verdictsIn(remote: Remote, entries: readonly DescribedEntry[]): Promise<Map<string, GroupVerdict>> {
  const unjudged = entries.filter(each => each.verdict.length === 0)
  const fromOutside = await judgeFromOutside(remote, unjudged)
  const verdicts = new Map<string, GroupVerdict>()
  for (const { groupId, verdict } of entries) {
    const found = verdict[0] ?? fromOutside.get(groupId)
    if (found === undefined) continue
    const troubles = found.troubles.flatMap(each => (isKnown(each) ? worded(groupId, each) : []))
    verdicts.set(groupId, { ...found, troubles })
  }
  return verdicts
}

/** A newer broker may know more kinds. */
function isKnown(trouble: Omit<Trouble, 'kind'> & { readonly kind: string }): trouble is Trouble {
  return TROUBLE_KINDS.some(each => each === trouble.kind)
}
