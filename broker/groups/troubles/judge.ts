// Decides which troubles a group has. A partition that does not advance gets only its most specific cause.
import type { TimestampMs } from '../../../protocol/types.ts'
import type { Departure, GroupFacts, MemberFacts, PartitionFacts, Trouble, TroubleKind, Verdict } from './facts.ts'

/** A flaw of the assignment that holds no record back is tolerated for this long, as a step of a deployment. */
const SETTLING_MS = 30_000
/** These assign the topics of the leader to all members, and their clients commit after each batch. */
const KAFKAJS_ASSIGNORS = ['RoundRobinAssigner', 'NestReplyPartitionAssigner']
/** A broker cannot see progress within a batch, so a member gets time for each record that may be in it. */
const RECORD_MS = 1000
const BATCH_MS = 300_000
/** Kafka Streams pauses a partition while it restores state, and a sink connector may commit once for each file. */
const STREAMS_MS = 3_600_000
const CONNECTOR_MS = 86_400_000
/** So many departures at one record are no deployment, however large the group is. */
export const DEPARTURES_MAX = 5
/** So many missed timeouts are reported even if the group advances between them. */
const LATECOMERS_MIN = 3
const CLIENTS_MAX = 8
/** With the default backoff, a record has then failed for 7 s. */
const REPORTED_ATTEMPTS_MIN = 3

export function judge(group: GroupFacts, nowMs: TimestampMs): Verdict {
  const unassigned = unassignedIn(group, nowMs)
  const open = new Set(group.partitions.filter(each => each.waiting !== null))
  const reported = group.partitions.filter(each => (each.failure?.attempts ?? 0) >= REPORTED_ATTEMPTS_MIN)
  for (const each of [...unassigned, ...reported]) open.delete(each)
  const take = (applies: (partition: PartitionFacts) => boolean): PartitionFacts[] =>
    [...open].filter(each => applies(each) && open.delete(each))
  const slow = take(each => hasSlowHandler(each, group))
  const failing = take(keepsFailing)
  const overdue = overdueIn(group, nowMs)
  const stalled = take(each => each.isCommitted && overdue.has(each))
  const willSkip = (each: PartitionFacts): boolean => group.members.length === 0 && !each.knowsStart
  const uncommitted = take(each => !each.isCommitted && (overdue.has(each) || willSkip(each)))
  return {
    troubles: [
      ...differentSubscriptions(group, unassigned, nowMs),
      ...troubleIn('unassigned', unassigned),
      ...slowHandler(slow, group),
      ...reportedFailure(reported),
      ...failingRecord(failing),
      ...standstill('stalled', stalled, nowMs),
      ...deletedUnread(group),
      ...standstill('uncommitted', uncommitted, nowMs)
    ],
    uncommitted: group.partitions.filter(each => !each.isCommitted && each.waiting !== null).map(backlogOf)
  }
}

function backlogOf({ topic, partition, waiting, end }: PartitionFacts): Trouble['partitions'][number] {
  const offset = waiting?.offset ?? end
  return { topic, partition, offset, records: end - offset, skipped: 0 }
}

function trouble(kind: TroubleKind, details: Partial<Trouble>): Trouble {
  return { kind, partitions: [], clients: [], times: 0, forMs: 0, limitMs: 0, ...details }
}

function troubleIn(kind: TroubleKind, partitions: readonly PartitionFacts[], details?: Partial<Trouble>): Trouble[] {
  return partitions.length === 0 ? [] : [trouble(kind, { partitions: partitions.map(backlogOf), ...details })]
}

function clientsOf(members: readonly (MemberFacts | Departure)[]): Trouble['clients'] {
  return [...new Set(members.map(each => each.name))].slice(0, CLIENTS_MAX).map(name => ({ name, topics: [] }))
}

const isSettled = ({ stableSinceMs }: GroupFacts, nowMs: TimestampMs): boolean =>
  stableSinceMs !== null && nowMs - stableSinceMs >= SETTLING_MS

const isStreams = ({ type, assignor }: GroupFacts): boolean => type === 'streams' || assignor === 'stream'

/** Only a classic group can leave partitions out: for the others, the coordinator assigns them. */
function unassignedIn(group: GroupFacts, nowMs: TimestampMs): readonly PartitionFacts[] {
  if (group.type !== 'classic' || group.stableSinceMs === null || isStreams(group)) return []
  const subscribed = new Set(group.members.flatMap(each => each.topics))
  const found = group.partitions.filter(each => each.owner === undefined && subscribed.has(each.topic))
  // Between the two rounds of a cooperative rebalance, the partitions that move have no owner.
  const isUrgent = !group.assignor.includes('cooperative') && found.some(each => each.waiting !== null)
  return isUrgent || isSettled(group, nowMs) ? found : []
}

/** The assignors of Java and librdkafka respect each subscription, so a difference alone is no trouble. */
function differentSubscriptions(group: GroupFacts, unassigned: readonly PartitionFacts[], nowMs: number): Trouble[] {
  const ignoresThem =
    KAFKAJS_ASSIGNORS.includes(group.assignor) ||
    group.members.some(({ partitions, topics }) => partitions.some(each => !topics.includes(each.topic)))
  if (group.type !== 'classic' || !ignoresThem || (unassigned.length === 0 && !isSettled(group, nowMs))) return []
  const sorted = group.members.map(({ name, topics }) => ({ name, topics: [...new Set(topics)].sort() }))
  const distinct = [...new Map(sorted.map(each => [each.topics.join(), each])).values()]
  return distinct.length < 2 ? [] : [trouble('different-subscriptions', { clients: distinct.slice(0, CLIENTS_MAX) })]
}

/** A silent member that has not come back may have died. That matters only if no other member takes over. */
function hasSlowHandler({ departures }: PartitionFacts, { members }: GroupFacts): boolean {
  if (departures.some(each => each.backAtMs !== null)) return true
  return members.length === 0 && departures.length > 0 && departures.every(each => each.limitMs > 0 && !each.hasGivenUp)
}

function slowHandler(partitions: readonly PartitionFacts[], { latecomers, members }: GroupFacts): Trouble[] {
  // One outage of the network makes all members late once.
  const isHabit = members.length > 0 && latecomers.length >= Math.max(LATECOMERS_MIN, members.length + 1)
  const all = new Set([...partitions.flatMap(each => each.departures), ...(isHabit ? latecomers : [])])
  const late = [...all].filter(each => each.limitMs > 0)
  const back = late.filter(each => each.backAtMs !== null)
  const last = back.at(-1) ?? late.at(-1)
  if (last === undefined) return []
  const { limitMs, atMs, backAtMs } = last
  const forMs = backAtMs === null ? 0 : limitMs + backAtMs - atMs
  const details = { clients: clientsOf(late), times: back.length, limitMs, forMs }
  return [trouble('slow-handler', { partitions: partitions.map(backlogOf), ...details })]
}

/** In a deployment each member leaves once, so a partition cannot lose more owners than the group had members. */
function keepsFailing({ departures }: PartitionFacts): boolean {
  if (departures.some(each => each.hasGivenUp)) return true
  const [first] = departures
  return first !== undefined && departures.length >= Math.min(first.groupSize + 1, DEPARTURES_MAX)
}

/** Unlike departures, a report names the record itself, which may lie beyond the committed offset. */
function reportedFailure(failing: readonly PartitionFacts[]): Trouble[] {
  const first = failing[0]?.failure
  if (first === undefined) return []
  const partitions = failing.map(({ topic, partition, end, failure }) => {
    const { offset } = failure!
    return { topic, partition, offset, records: Math.max(1, end - offset), skipped: 0 }
  })
  const clients = clientsOf(failing.flatMap(each => each.owner ?? []))
  const details = { partitions, clients, times: first.attempts, isReported: true, error: first.error }
  return [trouble('failing-record', details)]
}

function failingRecord(partitions: readonly PartitionFacts[]): Trouble[] {
  return troubleIn('failing-record', partitions, {
    clients: clientsOf(partitions.flatMap(each => each.departures)),
    times: partitions.reduce((most, each) => Math.max(most, each.departures.length), 0)
  })
}

/** The partitions whose owner should have committed by now. */
function overdueIn(group: GroupFacts, nowMs: TimestampMs): ReadonlySet<PartitionFacts> {
  const owned = new Map<MemberFacts, PartitionFacts[]>(group.members.map(each => [each, []]))
  for (const each of group.partitions) if (each.owner) owned.get(each.owner)?.push(each)
  return new Set([...owned].flatMap(([owner, all]) => overdueAmong(all, patienceWith(owner, group), nowMs)))
}

/** A member handles one batch after another, so a partition may wait for one turn of each of the others. */
function overdueAmong(owned: readonly PartitionFacts[], patienceMs: number, nowMs: TimestampMs): PartitionFacts[] {
  let workMs = 0
  let advancedAtMs = 0
  for (const { waiting, committedAtMs } of owned) {
    workMs += Math.min(BATCH_MS, (waiting?.records ?? 0) * RECORD_MS)
    // A commit after the wait began has only repeated the offset.
    advancedAtMs = Math.max(advancedAtMs, Math.min(committedAtMs, waiting?.sinceMs ?? nowMs))
  }
  const turnMs = Math.max(patienceMs, Math.min(BATCH_MS, workMs))
  const roundMs = Math.max(workMs, turnMs + Math.min(BATCH_MS, (owned.length - 1) * turnMs))
  const limitMs = nowMs - advancedAtMs >= turnMs ? turnMs : roundMs
  return owned.filter(({ waiting }) => waiting !== null && nowMs - waiting.sinceMs >= limitMs)
}

/** The time within which the member has promised to handle a record. In Java, the rebalance timeout is
 *  max.poll.interval.ms. */
function patienceWith({ name, sessionTimeoutMs, rebalanceTimeoutMs }: MemberFacts, group: GroupFacts): number {
  if (KAFKAJS_ASSIGNORS.includes(group.assignor)) return sessionTimeoutMs
  if (name.startsWith('connector-consumer-')) return CONNECTOR_MS
  return Math.max(sessionTimeoutMs, rebalanceTimeoutMs, isStreams(group) ? STREAMS_MS : SETTLING_MS)
}

function standstill(kind: TroubleKind, partitions: readonly PartitionFacts[], nowMs: TimestampMs): Trouble[] {
  return troubleIn(kind, partitions, {
    clients: clientsOf(partitions.flatMap(each => each.owner ?? [])),
    forMs: partitions.reduce((most, each) => Math.max(most, nowMs - (each.waiting?.sinceMs ?? nowMs)), 0)
  })
}

/** Partitions in which the group has gone on are reported apart from the others, because the remedy differs. */
function deletedUnread(group: GroupFacts): Trouble[] {
  return [false, true].flatMap(hasResumed => {
    const partitions = group.partitions.flatMap(({ topic, partition, start, loss }) => {
      if (loss === null || (loss.resumedAt !== null) !== hasResumed) return []
      const skipped = Math.max(0, (loss.resumedAt ?? 0) - start)
      return { topic, partition, offset: loss.from, records: loss.start - loss.from, skipped }
    })
    return partitions.length === 0 ? [] : trouble('deleted-unread', { partitions, times: hasResumed ? 1 : 0 })
  })
}
