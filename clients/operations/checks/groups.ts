// Finds groups that rebalance repeatedly, and determines why. The coordinators of both Apache Kafka and moldau store
// each generation of a group with its members in __consumer_offsets.

import { decodeOffsetsRecord } from '../../../protocol/cluster/offsets.ts'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { listed } from '../../../protocol/listing.ts'
import { isExcused } from '../group-troubles/verdicts.ts'
import { plural } from '../quantities.ts'
import { boundsOf, offsetsOf } from '../requests/places.ts'
import { readSpans } from '../requests/reader.ts'
import type { Remote } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import type { Finding } from './finding.ts'
import { type MemberChange, returningClients } from './returning-members.ts'

export interface Generation {
  readonly group: string
  readonly generation: number
  readonly protocolType?: string
  readonly members: readonly GroupMember[]
}

export interface GroupMember {
  readonly memberId: string
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeout: number
}

const MINUTES = 10
/** A group with at most this number of rebalances is not reported, because a normal deployment of a few consumers can
 *  cause that many. */
const TOLERATED = 5
const CLIENT_ADVICE =
  'check the log of that client: it may be restarting, closing its consumer, or exceeding its poll timeout'

export async function checkGroups(remote: Remote): Promise<readonly Finding[]> {
  const topics = await topicsOf(remote, null)
  const partitions = (topics.find(each => each.name === CONSUMER_OFFSETS)?.partitions ?? [])
    .filter(each => each.leader >= 0)
    .map(({ partition }) => ({ topic: CONSUMER_OFFSETS, partition }))
  if (partitions.length === 0) return []
  const bounds = await boundsOf(remote, partitions)
  const since = { kind: 'time', timestamp: Date.now() - MINUTES * 60_000 } as const
  const from = await offsetsOf(remote, since, bounds)
  const spans = bounds.map(({ topic, partition, end }, index) => ({
    topic,
    partition,
    from: from[index] ?? end,
    to: end
  }))
  const generations: Generation[] = []
  const changes: MemberChange[] = []
  // Uses read_uncommitted, because read_committed would wait for every open transaction that contains an offset commit.
  for await (const { records } of readSpans(remote, spans, { isolation: 'read_uncommitted' })) {
    for (const { key, value } of records) {
      const record = key === null ? null : decodeOffsetsRecord(key, value)
      if (record?.type === 'ConsumerGroupMemberMetadata' || record?.type === 'StreamsGroupMemberMetadata') {
        const { groupId: group, memberId } = record.key
        changes.push({ group, memberId, client: record.value === null ? null : nameOf(record.value) })
      }
      if (record?.type !== 'GroupMetadata' || record.value === null) continue
      const { generation, protocolType, members } = record.value
      generations.push({ group: record.key.group, generation, protocolType, members })
    }
  }
  const excused = new Set<string>()
  for (const group of warningsByGroup(generations, changes).keys())
    if (await isExcused(remote, group)) excused.add(group)
  return groupFindings(generations, changes, excused)
}

/** Reports the groups with many rebalances. The generations of each group must be in ascending order. */
export function groupFindings(
  generations: readonly Generation[],
  changes: readonly MemberChange[] = [],
  excused: ReadonlySet<string> = new Set()
): readonly Finding[] {
  const findings = [...warningsByGroup(generations, changes)].flatMap(([group, all]) => (excused.has(group) ? [] : all))
  return findings.length > 0 ? findings : [{ level: 'ok', text: 'no group rebalances repeatedly' }]
}

function warningsByGroup(generations: readonly Generation[], changes: readonly MemberChange[]): Map<string, Finding[]> {
  const byGroup = new Map<string, Generation[]>()
  for (const each of generations) {
    const known = byGroup.get(each.group) ?? []
    // The coordinator stores a generation again when its assignment changes. Only the last version is used.
    if (known.at(-1)?.generation === each.generation) known.pop()
    byGroup.set(each.group, [...known, each])
  }
  const findings = new Map<string, Finding[]>()
  const add = (group: string, finding: Finding) => findings.set(group, [...(findings.get(group) ?? []), finding])
  for (const [group, stored] of byGroup) {
    const rebalances = stored.length - 1
    if (rebalances <= TOLERATED || unexplainedAmong(stored) <= TOLERATED) continue
    add(group, {
      level: 'warning',
      text: `group ${group} rebalanced ${rebalances} times in the last ${MINUTES} minutes; ${reasonFor(stored)}`,
      advice: adviceFor(stored)
    })
  }
  for (const { group, client, returns } of returningClients(changes)) {
    if (returns <= TOLERATED) continue
    const text = `${client} left group ${group} and joined it again ${returns} times in the last ${MINUTES} minutes`
    add(group, { level: 'warning', text, advice: CLIENT_ADVICE })
  }
  return findings
}

/**
 * Counts the rebalances that neither scaling nor one rolling deployment explains, however large the group is: those of a
 * replacement that leaves again, and those without a change of members, except for the second round after a change.
 */
function unexplainedAmong(stored: readonly Generation[]): number {
  const [first = new Set<string>(), ...later] = stored.map(({ members }) => new Set(members.map(each => each.memberId)))
  const replacements = new Set<string>()
  // The workers of Kafka Connect rebalance for every change of a connector.
  const isConnect = stored.some(each => each.protocolType === 'connect')
  let before = first
  let hasAnyLeft = first.size === 0
  let wasChanged = false
  let count = 0
  // Once all members are replaced, a rollback and a shutdown each remove them one by one.
  let allowance = 2 * (Math.max(...stored.map(each => each.members.length)) - 1)
  for (const ids of later) {
    const left = [...before].filter(id => !ids.has(id))
    const joined = [...ids].filter(id => !before.has(id))
    const isChanged = left.length + joined.length > 0
    if (left.some(id => replacements.has(id))) {
      const areAllReplaced = [...before].every(id => replacements.has(id))
      if (areAllReplaced && allowance > 0) allowance--
      else count += 2
    }
    if (!isChanged && !wasChanged && !isConnect) count++
    hasAnyLeft ||= left.length > 0
    if (hasAnyLeft) for (const id of joined) replacements.add(id)
    before = ids
    wasChanged = isChanged
  }
  return count
}

const nameOf = ({ clientId, clientHost }: Pick<GroupMember, 'clientId' | 'clientHost'>): string =>
  `${clientId} at ${clientHost.replace(/^\//, '')}`

/** Returns, for each client, how often the client left the group or returned as a new member. */
function restlessOf(stored: readonly Generation[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const [index, { members }] of stored.entries()) {
    const before = stored[index - 1]
    if (before === undefined) continue
    const ids = new Set(members.map(each => each.memberId))
    for (const member of before.members) {
      if (!ids.has(member.memberId)) counts.set(nameOf(member), (counts.get(nameOf(member)) ?? 0) + 1)
    }
  }
  return counts
}

function reasonFor(stored: readonly Generation[]): string {
  const restless = [...restlessOf(stored)].sort((a, b) => b[1] - a[1])
  if (restless.length === 0) return 'the same members join again each time'
  return `members that left most often: ${listed(
    restless.map(([name, times]) => `${name} (${plural(times, 'time')})`),
    2
  )}`
}

function adviceFor(stored: readonly Generation[]): string {
  if (restlessOf(stored).size === 0) {
    return 'look for consumers that change their subscription, or for new topics that match a subscribed pattern'
  }
  const shortest = Math.min(...stored.flatMap(({ members }) => members.map(each => each.sessionTimeout)))
  const session = Number.isFinite(shortest) ? ` (session.timeout.ms is ${shortest})` : ''
  return CLIENT_ADVICE + session
}
