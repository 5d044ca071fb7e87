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
  readonly owners: ReadonlyMap<string, readonly Member[]>
  readonly positions: ReadonlyMap<string, readonly Position[]>
}

export interface FetchFacts {
  readonly positions: readonly Position[]
  /** The connection was silent for as long as kafkajs waits before a retry. */
  readonly hasPaused: boolean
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
  const positions = reports.flatMap(report => report.positions)
  const owners = new Map<string, Member[]>()
  for (const member of members) {
    for (const key of member.partitions.keys()) owners.set(key, [...(owners.get(key) ?? []), member])
  }
  return { members, owners, positions: groupedBy(positions, keyOf) }
}

export function verdictOf(fetch: FetchFacts, consumers: Consumers): Verdict {
  const senders = possibleSenders(fetch, consumers)
  const lost = senders.filter(each => each.isLost)
  if (lost.length === 0) return 'unneeded'
  if (lost.some(each => lacksPositions(each, consumers))) return 'undecided'
  const bystanders = senders.filter(each => !each.isLost)
  if (bystanders.length === 0) return 'join-now'
  if (!fetch.hasPaused || !bystanders.every(each => isCommitted(each, fetch, consumers))) return 'undecided'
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
  const isRestorable = ({ memberId, partitions }: Member) =>
    fetch.wasLost && [...partitions.keys()].every(key => positionOf(memberId, key, consumers) !== null)
  return senders.every(each => isCommitted(each, fetch, consumers) || isRestorable(each))
    ? 'finish-and-join'
    : 'undecided'
}

/** The position that a member gets back after its join: if its group commits nothing, or if it replays records before
 *  its commit. Null if it continues at its commit, or if the Fetch may have been that of another member. */
export function positionOf(memberId: string, key: string, { owners, positions }: Consumers): Offset | null {
  const [owner, ...others] = owners.get(key) ?? []
  const assigned = owner?.partitions.get(key)
  if (owner?.memberId !== memberId || assigned === undefined || others.length > 0) return null
  const isReplay = (position: Position) => position.offset < assigned.offset && !hasPassed(assigned, position)
  const kept = (positions.get(key) ?? []).filter(each => !owner.hasCommits || isReplay(each))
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

/** A member that is to get its positions back must first have shown them to the new leaders. */
function lacksPositions({ memberId, hasCommits, partitions }: Member, consumers: Consumers): boolean {
  const keys = [...partitions.keys()]
  if (keys.every(key => consumers.positions.has(key))) return false
  return !hasCommits || keys.some(key => positionOf(memberId, key, consumers) !== null)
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
