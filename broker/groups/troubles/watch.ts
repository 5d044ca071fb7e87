// Notes the events of one shard's groups that leave no trace in their state: members that go away, members that come
// back too late, and offsets that are reset. It has no timer, and decides nothing for a group.
import { EARLIEST, INITIAL_COMMIT, LATEST } from '../../../protocol/constants.ts'
import { HANDLER_ERROR_CHARACTERS, HANDLER_FAILURES_MAX } from '../../../protocol/messages/handler-failures.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import type { CoordinatorLogger } from '../../coordination/ports.ts'
import type { Topics } from '../assigned/context.ts'
import type { AssignedGroup } from '../assigned/group.ts'
import type { ClassicGroup, Member } from '../classic/group.ts'
import type { Input } from '../classic/step-context.ts'
import { isStart, offsetOfStart } from '../start-offsets.ts'
import { type CommitRequest, isFromOutside } from '../state/offset-requests.ts'
import type { GroupRecord } from '../state/records.ts'
import type { GroupsState } from '../state/state.ts'
import { type Evidence, isOvertaken, noteKey, type Reset } from './evidence.ts'
import type { Bounds, Departure, HandlerFailure, MemberFacts } from './facts.ts'
import { DEPARTURES_MAX } from './judge.ts'
import { type AnyGroup, assignedMember, changedAtMs, classicMember, readsTopics } from './members.ts'
import { readBy } from './owners.ts'

export interface WatchParts {
  readonly evidence: Evidence
  readonly state: Pick<GroupsState, 'offset' | 'offsets' | 'isUnstable'>
  readonly topics: Topics
  readonly logger: CoordinatorLogger
  nowMs(): TimestampMs
  append(groupId: string, records: readonly GroupRecord[]): void
  /** Null if this broker has no replica of the partition. */
  localBounds(partition: TopicPartition): Bounds | null
}

/** Java consumers give this reason when max.poll.interval.ms is exceeded (AbstractCoordinator.java). */
const POLL_TIMEOUT = 'poll timeout has expired'
const LATE_MEMBERS_MAX = 64

export class GroupWatch {
  readonly parts: WatchParts
  /** When this broker became the coordinator. */
  loadedAtMs = 0

  constructor(parts: WatchParts) {
    this.parts = parts
  }

  /** Called before a step of a classic group. The result must be called after the step. */
  beforeStep(group: ClassicGroup, input: Input, monotonicMs: number): (() => void) | null {
    if (!readsTopics(group)) return null
    if (input.kind === 'stored' && group.state !== 'Stable') return () => this.#assigned(group)
    if (input.kind !== 'leave' && input.kind !== 'ticked') return null
    const { groupId, members, protocolName } = group
    const { size } = members
    const leaving = input.kind === 'leave' ? new Map(input.members.map(each => [each.memberId, each.reason])) : null
    const candidates = leaving ? [...leaving.keys()].flatMap(id => members.get(id) ?? []) : [...members.values()]
    for (const memberId of leaving?.keys() ?? []) {
      const removed = this.parts.evidence.late.of(groupId).get(memberId)
      if (removed?.backAtMs === null) removed.hasGivenUp = true
    }
    const dead = new Set(leaving ? [] : group.disconnected.keys())
    const limitOf = ({ memberId, deadlineMs, sessionTimeoutMs, rebalanceTimeoutMs }: Member): number => {
      if (leaving) return leaving.get(memberId)?.includes(POLL_TIMEOUT) ? rebalanceTimeoutMs : 0
      if (dead.has(memberId)) return 0
      return deadlineMs <= monotonicMs ? sessionTimeoutMs : rebalanceTimeoutMs
    }
    return () => {
      for (const member of candidates.filter(each => !members.has(each.memberId))) {
        this.#departed(groupId, member.memberId, classicMember({ protocolName }, member), size, limitOf(member))
        if (leaving) this.heardFrom(groupId, member.memberId)
      }
    }
  }

  /** Called before a member of a consumer or streams group is removed. */
  removing(group: AssignedGroup, memberId: string, monotonicMs: number): void {
    const member = assignedMember(group, memberId, this.parts.topics)
    if (member === null) return
    const isDue = (atMs = Infinity): boolean => atMs <= monotonicMs
    const sessionMs = isDue(group.sessions.get(memberId)) ? member.sessionTimeoutMs : 0
    const limitMs = isDue(group.duties.get(memberId)?.atMs) ? member.rebalanceTimeoutMs : sessionMs
    this.#departed(group.groupId, memberId, member, group.size, limitMs)
  }

  /** A request with the id of a removed member shows that the member was busy, and not dead. */
  heardFrom(groupId: string, memberId: string): void {
    const departure = this.parts.evidence.late.of(groupId).get(memberId)
    if (departure && !departure.hasGivenUp) departure.backAtMs ??= this.parts.nowMs()
  }

  /** Each heartbeat replaces what its member has reported. `id` is that of `MemberFacts`. */
  reported(groupId: string, id: string, failures: readonly HandlerFailure[]): void {
    const { evidence, topics } = this.parts
    const kept = failures
      .slice(0, HANDLER_FAILURES_MAX)
      .filter(each => each.error.length <= HANDLER_ERROR_CHARACTERS && topics.byName.get(each.topic) !== undefined)
    if (kept.length > 0) evidence.failures.set(groupId, id, kept)
    else evidence.failures.delete(groupId, id)
  }

  /** Takes the offsets at which a member is known to have begun partitions without a commit. */
  began(groupId: string, starts: readonly (TopicPartition & { readonly offset: Offset })[]): void {
    const { evidence, topics, state } = this.parts
    for (const { topic, partition, offset } of starts) {
      const found = topics.byName.get(topic)
      if (found === undefined || (state.offset(groupId, topic, partition)?.offset ?? -1) >= 0) continue
      const key = noteKey(found.topicId, partition)
      const known = evidence.beginnings.of(groupId).get(key)
      evidence.beginnings.set(groupId, key, {
        offset: known?.isExact ? Math.min(known.offset, offset) : offset,
        isExact: true
      })
    }
  }

  /** Called before the offsets of an accepted commit are stored. */
  committing(group: AnyGroup, request: CommitRequest): void {
    const { evidence, state } = this.parts
    const { groupId } = request
    const isSeek = isFromOutside(request)
    for (const { name: topic, topicId, partitions } of request.topics) {
      for (const { partitionIndex: partition, committedOffset: to, committedMetadata } of partitions) {
        const key = noteKey(topicId, partition)
        const before = state.offset(groupId, topic, partition)
        evidence.beginnings.delete(groupId, key)
        if (isSeek || before?.offset !== to) evidence.attempts.delete(groupId, key)
        // A reader that withdraws or replaces its initial commit may have read far beyond it.
        if (!isSeek && before?.metadata === INITIAL_COMMIT && (to === -1 || committedMetadata === INITIAL_COMMIT))
          continue
        if (isSeek) {
          evidence.resets.delete(groupId, key)
          evidence.sightings.delete(groupId, key)
        } else if (before && before.offset >= 0 && before.offset !== to) {
          const isFirst = before.commitTimestamp <= changedAtMs(group)
          this.#moved(groupId, { topic, partition, key }, before.offset, to, isFirst)
        } else if (before && to < 0 && isStart(before)) {
          this.#moved(groupId, { topic, partition, key }, offsetOfStart(before), to, true)
        }
      }
    }
  }

  /** Keeps a reset if the log start offset shows that it has passed over deleted records, and warns of it. */
  settle(groupId: string, place: TopicPartition & { key: string }, reset: Reset, { start, end }: Bounds): void {
    const { evidence, logger } = this.parts
    const { topic, partition, key } = place
    const { from } = reset
    const resumedAt = reset.resumedAt === LATEST ? end : start
    const hasSkipped = from < start && resumedAt > start
    const hasLost = start > reset.emptyUntil && isOvertaken(from, start, evidence.sightings.of(groupId).get(key))
    if (!hasSkipped && !hasLost) {
      if (evidence.resets.of(groupId).get(key) === reset) evidence.resets.delete(groupId, key)
      return
    }
    evidence.resets.set(groupId, key, { ...reset, start, resumedAt })
    const counts = { deleted: start - from, skipped: resumedAt - start }
    logger.warn({ groupId, topic, partition, offset: from, ...counts }, 'group-records-deleted-unread')
  }

  /**
   * kafkajs commits LATEST or EARLIEST when its offset is out of range. Other clients just commit a later offset. So
   * does a member that had fetched the records before they were deleted, so that counts only for the first commit of
   * an assignment, or if an examination has found the group overtaken.
   */
  #moved(groupId: string, place: TopicPartition & { key: string }, from: Offset, to: Offset, isFirst: boolean): void {
    const { evidence, localBounds, nowMs, state } = this.parts
    const seen = evidence.sightings.of(groupId).get(place.key)
    const overtaken = seen?.position === from && seen.start > from ? { start: seen.start, end: to } : null
    if (to >= 0 && !isFirst && overtaken === null) return
    const emptyUntil = state.offset(groupId, place.topic, place.partition)?.emptyUntil ?? from
    const reset = { atMs: nowMs(), from, emptyUntil, start: null, resumedAt: to === LATEST ? LATEST : EARLIEST }
    const bounds = localBounds(place) ?? (to >= 0 ? overtaken : null)
    // A follower may not know the new log start offset yet.
    if (to < 0 && (bounds === null || bounds.start <= from)) evidence.resets.set(groupId, place.key, reset)
    else if (bounds && (to < 0 || to >= bounds.start)) this.settle(groupId, place, reset, bounds)
  }

  #assigned(group: ClassicGroup): void {
    const { evidence, localBounds } = this.parts
    const { groupId } = group
    if (group.state !== 'Stable') return
    for (const member of group.members.values()) {
      for (const place of this.#placesOf(groupId, classicMember(group, member))) {
        if (place.committed >= 0 || evidence.beginnings.of(groupId).has(place.key)) continue
        const bounds = localBounds(place)
        if (bounds) evidence.beginnings.set(groupId, place.key, { offset: bounds.end, isExact: false })
      }
    }
  }

  #departed(groupId: string, memberId: string, member: MemberFacts, groupSize: number, limitMs: number): void {
    const { evidence, localBounds, nowMs } = this.parts
    const departure: Departure = {
      name: member.name,
      atMs: nowMs(),
      groupSize,
      limitMs,
      backAtMs: null,
      hasGivenUp: false
    }
    if (limitMs > 0) {
      const [oldest = ''] = evidence.late.of(groupId).keys()
      if (evidence.late.of(groupId).size >= LATE_MEMBERS_MAX) evidence.late.delete(groupId, oldest)
      evidence.late.set(groupId, memberId, departure)
    }
    for (const { key, committed, ...place } of this.#placesOf(groupId, member)) {
      const end = localBounds(place)?.end ?? null
      if (end !== null && end <= Math.max(0, committed)) continue
      const known = evidence.attempts.of(groupId).get(key)
      const earlier = known?.committed === committed ? known.departures.slice(1 - DEPARTURES_MAX) : []
      evidence.attempts.set(groupId, key, {
        topic: place.topic,
        committed,
        departures: [...earlier, { departure, end }]
      })
    }
  }

  #placesOf(groupId: string, member: MemberFacts): (TopicPartition & { key: string; committed: Offset })[] {
    const { topics, state } = this.parts
    return readBy(member).flatMap(({ topic, partition }) => {
      const found = topics.byName.get(topic)
      if (found === undefined || partition < 0 || partition >= found.partitions.length) return []
      const committed = state.offset(groupId, topic, partition)?.offset ?? -1
      return { topic, partition, key: noteKey(found.topicId, partition), committed }
    })
  }
}
