// Judges the groups of an Apache Kafka coordinator, which does not do so itself. One look shows flaws
// of the assignment and offsets that were deleted, but nothing that takes time to see.
import { subscribedTopicsOf } from '../../../broker/groups/classic/subscription.ts'
import { isOvertaken } from '../../../broker/groups/troubles/evidence.ts'
import type { MemberFacts, PartitionFacts, Verdict } from '../../../broker/groups/troubles/facts.ts'
import { judge } from '../../../broker/groups/troubles/judge.ts'
import { clientName, ownersAmong } from '../../../broker/groups/troubles/owners.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { Bounds } from '../ranges.ts'
import { unlessDenied } from '../requests/denied.ts'
import { classicPartitions } from '../requests/group-types.ts'
import { committedOffsets, listedGroups, type Position } from '../requests/groups.ts'
import { boundsOf } from '../requests/places.ts'
import type { Remote } from '../requests/remote.ts'
import { allPartitions, keyOf, topicsOf } from '../requests/topics.ts'

export type DescribedEntry = ResponseOf<typeof describeGroups>['groups'][number]

interface Group {
  readonly entry: DescribedEntry
  readonly members: readonly MemberFacts[]
  readonly committed: readonly Position[]
  readonly topics: ReadonlySet<string>
}

export async function judgeFromOutside(remote: Remote, all: readonly DescribedEntry[]): Promise<Map<string, Verdict>> {
  const entries = all.filter(
    ({ errorCode, groupState, protocolType }) =>
      errorCode === ErrorCode.NONE &&
      ['Stable', 'Empty'].includes(groupState) &&
      ['consumer', ''].includes(protocolType)
  )
  if (entries.length === 0) return new Map()
  const offsets = await offsetsOf(remote, entries)
  const groups = entries.map((entry): Group => {
    const members = entry.members.map(memberOf)
    const committed = offsets.get(entry.groupId) ?? []
    const topics = members.length > 0 ? members.flatMap(each => each.topics) : committed.map(each => each.topic)
    return { entry, members, committed, topics: new Set(topics) }
  })
  const names = new Set(groups.flatMap(each => [...each.topics]))
  const led = allPartitions(await topicsOf(remote, null)).filter(each => names.has(each.topic) && each.leader >= 0)
  const bounds = await boundsOf(remote, led, 'read_committed')
  return new Map(groups.map(each => [each.entry.groupId, verdictOn(each, bounds)]))
}

async function offsetsOf(
  remote: Remote,
  entries: readonly DescribedEntry[]
): Promise<Map<string, readonly Position[]>> {
  const [only, second] = entries
  if (only && !second) return new Map([[only.groupId, await unlessDenied(committedOffsets(remote, only.groupId), [])]])
  return new Map((await listedGroups(remote)).map(each => [each.group, each.committed]))
}

function memberOf(member: DescribedEntry['members'][number]): MemberFacts {
  return {
    id: member.memberId,
    name: clientName(member),
    topics: subscribedTopicsOf(member.memberMetadata) ?? [],
    partitions: classicPartitions(member.memberAssignment),
    sessionTimeoutMs: Infinity,
    rebalanceTimeoutMs: Infinity
  }
}

function verdictOn({ entry, members, committed, topics }: Group, bounds: readonly Bounds[]): Verdict {
  const nowMs = Date.now()
  const ownerOf = ownersAmong(members)
  const offsets = new Map(committed.map(each => [keyOf(each), each.offset]))
  const partitions = bounds
    .filter(each => topics.has(each.topic))
    .map((each): PartitionFacts => {
      const { start, end } = each
      const owner = ownerOf(each)
      const from = offsets.get(keyOf(each)) ?? -1
      const offset = Math.max(from, start)
      const isLeftOut = owner === undefined && members.length > 0 && offset < end
      return {
        ...each,
        owner,
        isCommitted: from >= 0,
        knowsStart: false,
        committedAtMs: 0,
        waiting: isLeftOut ? { offset, sinceMs: nowMs, records: end - offset } : null,
        departures: [],
        loss: isOvertaken(from, start) ? { from, start, resumedAt: null } : null
      }
    })
  const stableSinceMs = entry.groupState === 'Stable' ? nowMs : null
  const group = { type: 'classic', assignor: entry.protocolData, members, stableSinceMs, partitions, latecomers: [] }
  return judge(group, nowMs)
}
