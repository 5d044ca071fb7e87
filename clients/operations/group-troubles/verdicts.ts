// Asks coordinators for the troubles of their groups.
import { TROUBLE_KINDS, type Trouble, type Verdict } from '../../../broker/groups/troubles/facts.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { unlessDenied } from '../requests/denied.ts'
import { firstCode, groupsByBroker, type ListedGroup, listedGroups } from '../requests/groups.ts'
import type { Remote } from '../requests/remote.ts'
import { keyOf } from '../requests/topics.ts'
import { type DescribedEntry, judgeFromOutside } from './from-outside.ts'
import { type NamedTrouble, worded } from './wording.ts'

export interface GroupVerdict extends Omit<Verdict, 'troubles'> {
  readonly troubles: readonly NamedTrouble[]
}

export interface ExaminedGroup extends Omit<ListedGroup, 'assigned'>, Pick<Verdict, 'isExcused' | 'ignoredTopics'> {
  readonly troubles?: readonly NamedTrouble[]
}

const HEALTHY: GroupVerdict = { troubles: [], uncommitted: [] }
/** Keeps a response within the broker's limits of time and size. */
const GROUPS_AT_ONCE = 200

export async function verdictOf(remote: Remote, group: string): Promise<GroupVerdict> {
  const request = { groups: [group], includeVerdict: true }
  const { groups } = await remote.toCoordinator(group, describeGroups, request, firstCode)
  return (await verdictsIn(remote, groups)).get(group) ?? HEALTHY
}

/** Whether the group has `moldau.alerts.enable=false`. Unlike reading the setting, this needs only Describe. */
export async function isExcused(remote: Remote, group: string): Promise<boolean> {
  return (await unlessDenied(verdictOf(remote, group), HEALTHY)).isExcused === true
}

/** The verdicts on all groups that the user may describe. */
export async function allVerdicts(remote: Remote): Promise<ReadonlyMap<string, GroupVerdict>> {
  const described = await remote.persist(async () => {
    const asking = (await groupsByBroker(remote)).map(async ({ broker, groups }) => {
      const entries: DescribedEntry[] = []
      for (let at = 0; at < groups.length; at += GROUPS_AT_ONCE) {
        const ids = groups.slice(at, at + GROUPS_AT_ONCE).map(each => each.groupId)
        entries.push(...(await remote.to(broker, describeGroups, { groups: ids, includeVerdict: true })).groups)
      }
      return entries
    })
    return (await Promise.all(asking)).flat()
  })
  return await verdictsIn(remote, described)
}

/** Like `listedGroups`, with troubles. The positions include those of partitions that are behind without a commit. */
export async function examinedGroups(remote: Remote): Promise<readonly ExaminedGroup[]> {
  const [listed, verdicts] = await Promise.all([listedGroups(remote), allVerdicts(remote)])
  return listed.map(each => {
    const { uncommitted, ...verdict } = verdicts.get(each.group) ?? HEALTHY
    const known = new Set(each.committed.map(keyOf))
    return { ...each, ...verdict, committed: [...each.committed, ...uncommitted.filter(one => !known.has(keyOf(one)))] }
  })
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
