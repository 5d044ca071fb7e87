// Decides whether a Fetch makes its consumer join again after the loss of a broker. Pure.
//
// A Fetch names no group, so it may come from any member with its client id and its partitions. kafkajs discards its
// positions when it joins. Only offsets decide whether that is safe for a member; timing decides whether it is useful.
import type { findConsumers } from '../../../../protocol/cluster/kafkajs-messages.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { keyOf } from '../clients/surroundings.ts'

export type Report = ResponseOf<typeof findConsumers>
export type Position = Report['positions'][number]
type Reported = Report['members'][number]
type Assigned = Reported['partitions'][number]

/** With stale metadata, kafkajs needs up to this many retries to fetch from the new leaders. */
const RETRIES_FOR_LEADERS = 3
/** The last retry of kafkajs comes about 9 s after its first failure, or later. */
const LAST_RETRY_MS = 7000

export interface Member extends Omit<Reported, 'partitions'> {
  /** True if no live broker has the connection on which the member sends its heartbeats. */
  readonly isLost: boolean
  /** Infinite if it has not joined on its current connection. */
  readonly joinedAgoMs: number
  readonly partitions: ReadonlyMap<string, Assigned>
}

/** What all brokers know about the consumers with one client id. The maps have the keys of `keyOf`. */
export interface Consumers {
  readonly members: readonly Member[]
  /** A consumer that has left its group owns no partition, so its last positions would pass for those of a member. */
  readonly hasFormerMembers: boolean
  readonly owners: ReadonlyMap<string, readonly Member[]>
  readonly positions: ReadonlyMap<string, readonly Position[]>
}

export interface FetchFacts {
  readonly positions: readonly Position[]
  /** The connection was silent for as long as kafkajs waits before a retry. */
  readonly hasPaused: boolean
  /** The number of such pauses since the loss. */
  readonly pauseCount: number
  readonly lossAgoMs: number
  /** The connection has got 'join-now'. */
  readonly wasLost: boolean
  /** The age of the consumer's last failure, or infinite. A later join has reset its retries. */
  readonly failedAgoMs: number
}

/** 'join-now' interrupts the consumer. With 'finish-and-join', it first finishes and commits its batches. */
export type Verdict = 'unneeded' | 'undecided' | 'join-now' | 'finish-and-join'

export function consumersOf(reports: readonly Report[]): Consumers {
  const connected = new Map(reports.flatMap(report => report.connected).map(each => [each.memberId, each.joinedAgoMs]))
  const members = reports
    .flatMap(report => report.members)
    .map(member => ({
      ...member,
      isLost: !connected.has(member.memberId),
      joinedAgoMs: connected.get(member.memberId) ?? Number.POSITIVE_INFINITY,
      partitions: new Map(member.partitions.map(each => [keyOf(each), each]))
    }))
  const hasFormerMembers = members.filter(each => !each.isLost).length < connected.size
  const positions = reports.flatMap(report => report.positions)
  const owners = new Map<string, Member[]>()
  for (const member of members) {
    for (const key of member.partitions.keys()) owners.set(key, [...(owners.get(key) ?? []), member])
  }
  return { members, hasFormerMembers, owners, positions: groupedBy(positions, keyOf) }
}

export function verdictOf(fetch: FetchFacts, consumers: Consumers): Verdict {
  const senders = possibleSenders(fetch, consumers)
  const lost = senders.filter(each => each.isLost)
  if (lost.length === 0) return 'unneeded'
  if (lost.some(each => mustWait(each, fetch, consumers))) return 'undecided'
  const bystanders = senders.filter(each => !each.isLost)
  if (bystanders.length === 0) return 'join-now'
  const isUnharmed = (member: Member) => isCommitted(member, fetch, consumers) && isIdle(member, fetch, consumers)
  if (!fetch.hasPaused || !bystanders.every(isUnharmed)) return 'undecided'
  // A consumer that fetches all its partitions here has no batch in progress.
  return bystanders.every(each => each.partitions.size === fetch.positions.length) ? 'join-now' : 'finish-and-join'
}

/** kafkajs crashes at its sixth failure, however long ago the others were, and doubles its pause with each. Only
 *  'finish-and-join' resets that count. */
export function resetVerdictOf(fetch: FetchFacts, consumers: Consumers): Verdict {
  const senders = possibleSenders(fetch, consumers)
  // This includes a member that has had to connect again, because its coordinator was restarted.
  const hasFailed = ({ joinedAgoMs }: Member) => joinedAgoMs >= fetch.failedAgoMs
  if (!senders.some(hasFailed)) return 'unneeded'
  const isRestored = ({ memberId, partitions }: Member) =>
    fetch.wasLost && [...partitions.keys()].every(key => positionOf(memberId, key, consumers) !== null)
  if (senders.every(each => isCommitted(each, fetch, consumers) || isRestored(each))) return 'finish-and-join'
  // A consumer that fetches ahead of its commit would not commit its running batches either.
  const isAtCommit = ({ partitions }: Member) =>
    fetch.positions.every(each => partitions.get(keyOf(each))?.offset === each.offset)
  return senders.some(isAtCommit) ? 'undecided' : 'unneeded'
}

/** The position that a member gets back after its join: if its group commits nothing, or if it replays records before
 *  its commit. Null if it continues at its commit, or if the Fetch may have been that of another member. */
export function positionOf(
  memberId: string,
  key: string,
  { hasFormerMembers, owners, positions }: Consumers
): Offset | null {
  const [owner, ...others] = owners.get(key) ?? []
  if (owner?.memberId !== memberId || hasFormerMembers || others.length > 0) return null
  const kept = (positions.get(key) ?? []).filter(each => !owner.hasCommits || isReplay(owner, each))
  return kept.length === 0 ? null : Math.min(...kept.map(each => each.offset))
}

/** The members of one group and one `Kafka` object share a cache of offsets, which a join clears. A lost member would
 *  then ask its dead coordinator for them, and never fetch again. */
export function hasLostSibling(memberId: string, { members }: Consumers): boolean {
  const own = members.find(each => each.memberId === memberId)
  const siblings = members.filter(each => each.groupId === own?.groupId && each.clientHost === own.clientHost)
  return siblings.some(each => each !== own && each.isLost && each.partitions.size > 0)
}

function possibleSenders({ positions }: FetchFacts, { members }: Consumers): Member[] {
  return members.filter(member =>
    positions.every(position => {
      const assigned = member.partitions.get(keyOf(position))
      return assigned !== undefined && !hasPassed(assigned, position)
    })
  )
}

/** A member that could lose a position joins late. It may yet show that position to a new leader, or its coordinator
 *  may return, which needs no join. */
function mustWait({ memberId, hasCommits, partitions }: Member, fetch: FetchFacts, consumers: Consumers): boolean {
  const { owners, positions } = consumers
  const isAtRisk = ([key, assigned]: [string, Assigned]): boolean => {
    const known = positions.get(key)
    if (known === undefined) return !hasCommits
    if (positionOf(memberId, key, consumers) !== null) return false
    if (!hasCommits) return known.some(each => each.offset !== assigned.offset)
    return known.some(each => owners.get(key)!.every(owner => isReplay(owner, each)))
  }
  const mayBeStale = fetch.pauseCount < RETRIES_FOR_LEADERS
  if (mayBeStale && [...partitions.keys()].some(key => !positions.has(key))) return true
  return fetch.lossAgoMs < LAST_RETRY_MS && [...partitions].some(isAtRisk)
}

function isReplay({ partitions }: Member, position: Position): boolean {
  const assigned = partitions.get(keyOf(position))!
  return position.offset < assigned.offset && !hasPassed(assigned, position)
}

/** Whether the member's other fetchers have no records that a handler could finish without a commit. */
function isIdle({ partitions }: Member, fetch: FetchFacts, { positions }: Consumers): boolean {
  const fetched = new Set(fetch.positions.map(keyOf))
  return [...partitions.keys()].every(key => fetched.has(key) || positions.get(key)?.every(each => !each.hasRecords))
}

/** Whether the member would continue exactly where it is, if it has sent this Fetch. In its other partitions, any
 *  position may be its own. */
function isCommitted({ partitions }: Member, fetch: FetchFacts, { owners, positions }: Consumers): boolean {
  const fetched = new Map(fetch.positions.map(each => [keyOf(each), each.offset]))
  return [...partitions].every(([key, assigned]) => {
    if (fetched.has(key)) return fetched.get(key) === assigned.offset
    const all = positions.get(key) ?? []
    if (all.length < owners.get(key)!.length) return false
    return all.every(each => each.offset === assigned.offset || hasPassed(assigned, each))
  })
}

/** A member can be behind its own commit only after a seek. */
function hasPassed({ offset, committedAgoMs }: Assigned, position: Position): boolean {
  return offset > position.offset && committedAgoMs < position.forwardForMs
}
