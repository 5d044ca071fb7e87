// One examination of a group: joins its state, the evidence, and what the caller has read from the logs into the facts
// that are judged. The caller passes the bounds of `places` to `searches`, runs these, and asks for the `verdict`.
import { EARLIEST, INITIAL_COMMIT } from '../../../protocol/constants.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { isDeferredStart, isStart, offsetOfStart } from '../start-offsets.ts'
import type { GroupRecord } from '../state/records.ts'
import { DEPARTURE_KEPT_MS, isOvertaken, noteKey, type Sighting } from './evidence.ts'
import type { Bounds, Departure, Loss, MemberFacts, Membership, NextRecord, PartitionFacts, Verdict } from './facts.ts'
import { DEPARTURES_MAX, judge } from './judge.ts'
import { type AnyGroup, membershipOf } from './members.ts'
import { ownersAmong } from './owners.ts'
import type { GroupWatch } from './watch.ts'

const RESET_KEPT_MS = 86_400_000
/** No record is read for a partition that has advanced within this time. */
const ADVANCING_MS = 3000

interface Place extends TopicPartition {
  readonly key: string
  readonly committed: Offset
  readonly committedAtMs: TimestampMs
  /** True if the commit only records where `moldau/kafkajs` has started. */
  readonly isInitial: boolean
  readonly storedStart: Offset | null
  /** As stored with the commit; otherwise 0. */
  readonly emptyUntil: Offset
  readonly owner: MemberFacts | undefined
}

interface Seen {
  readonly place: Place
  readonly bounds: Bounds
  sighting: Sighting
}

/** Asks for the first record of an application from `from` on and below `end`. */
export interface Search extends TopicPartition {
  readonly from: Offset
  readonly end: Offset
  /** The earliest time since which the group may stand there. */
  readonly sinceMs: TimestampMs
  /** Takes the record, or the offset up to which there is none. */
  found(result: NextRecord | Offset): void
}

export class Examination {
  readonly groupId: string
  readonly places: readonly Place[]
  readonly #watch: GroupWatch
  readonly #membership: Membership
  readonly #nowMs: TimestampMs
  readonly #committedTopics: ReadonlySet<string>
  readonly #lastCommitMs: TimestampMs
  readonly #seen: Seen[] = []

  constructor(groupId: string, group: AnyGroup, watch: GroupWatch, idleTopics: ReadonlySet<string>) {
    const { topics, state, nowMs } = watch.parts
    this.groupId = groupId
    this.#watch = watch
    this.#nowMs = nowMs()
    this.#membership = membershipOf(group, topics, watch.loadedAtMs)
    const { members, stableSinceMs } = this.#membership
    const ownerOf = ownersAmong(members)
    const names = new Set(members.flatMap(each => each.topics))
    // A running group may have offsets of topics that it no longer reads.
    if (names.size === 0 && stableSinceMs === null)
      for (const name of this.#formerTopics()) if (!idleTopics.has(name)) names.add(name)
    this.places = [...names].sort().flatMap(topic => {
      const { topicId, partitions } = topics.byName.get(topic) ?? { topicId: '', partitions: [] }
      const first = state.offset(groupId, topic, 0)
      const deferred = isDeferredStart(first) ? first : undefined
      return Array.from({ length: partitions.length }, (_, partition) => {
        const stored = state.offset(groupId, topic, partition) ?? deferred
        const { offset: committed = -1, commitTimestamp: committedAtMs = 0, emptyUntil = 0 } = stored ?? {}
        const storedStart = stored && isStart(stored) ? offsetOfStart(stored) : null
        const owner = ownerOf({ topic, partition })
        const key = noteKey(topicId, partition)
        const isInitial = stored?.metadata === INITIAL_COMMIT
        return { topic, partition, key, committed, committedAtMs, isInitial, storedStart, emptyUntil, owner }
      })
    })
    const commits = this.places.filter(each => each.committed >= 0 && !each.isInitial)
    this.#committedTopics = new Set(commits.map(each => each.topic))
    this.#lastCommitMs = commits.reduce((last, each) => Math.max(last, each.committedAtMs), 0)
  }

  /** A partition whose bounds are unknown, for example without a leader, is not judged. */
  searches(boundsOf: (partition: TopicPartition) => Bounds | null, isCompacted: (topic: string) => boolean): Search[] {
    const searches: Search[] = []
    for (const place of this.places) {
      const bounds = boundsOf(place)
      if (bounds === null || (this.#mayBeChangelog(place) && isCompacted(place.topic))) continue
      const seen = { place, bounds, sighting: this.#sight(place, bounds) }
      this.#seen.push(seen)
      const { emptyUntil, next, seenAtMs, notBeforeMs: sinceMs } = seen.sighting
      const from = Math.max(emptyUntil, bounds.start)
      const isFresh = seenAtMs === this.#nowMs && this.#nowMs - place.committedAtMs < ADVANCING_MS
      if (next !== null || from >= bounds.end) continue
      if (isFresh && place.committed >= 0 && place.owner && this.#attempts(place).length === 0) continue
      const found = (result: NextRecord | Offset): void => {
        const [record, until] = typeof result === 'number' ? [null, result] : [result, result.offset]
        seen.sighting = { ...seen.sighting, next: record, emptyUntil: from > emptyUntil ? emptyUntil : until }
      }
      searches.push({ topic: place.topic, partition: place.partition, from, end: bounds.end, sinceMs, found })
    }
    return searches
  }

  verdict(): Verdict {
    const { groupId } = this
    const { sightings, examined, late } = this.#watch.parts.evidence
    const partitions = this.#seen.map(each => this.#factsOf(each))
    sightings.forget(groupId)
    for (const { place, bounds, sighting } of this.#seen) {
      if (sighting.position < bounds.end) sightings.set(groupId, place.key, sighting)
    }
    examined.set(groupId, '', this.#nowMs)
    const latecomers = [...late.of(groupId).values()].filter(each => each.backAtMs !== null && this.#isRecent(each))
    const records = this.#seen.flatMap(each => this.#emptyRangeRecord(each) ?? [])
    if (records.length > 0) this.#watch.parts.append(groupId, records)
    const verdict = judge({ ...this.#membership, partitions, latecomers }, this.#nowMs)
    return { ...verdict, ignoredTopics: this.#leftTopics() }
  }

  /** Once retention has deleted the range, the next coordinator could not find out that it was empty. */
  #emptyRangeRecord({
    place: { topic, partition, key },
    sighting: { position, emptyUntil }
  }: Seen): GroupRecord | null {
    if (emptyUntil - position <= 1) return null
    const { state } = this.#watch.parts
    const stored = state.offset(this.groupId, topic, partition)
    if (stored?.offset !== position || stored.emptyUntil === emptyUntil) return null
    // The record would supersede the commit of an open transaction.
    if (state.isUnstable(this.groupId, topic, partition) || noteKey(stored.topicId, partition) !== key) return null
    return { kind: 'offset', group: this.groupId, topic, partition, value: { ...stored, emptyUntil } }
  }

  /** The topics with offsets that no member reads. Outside classic groups, only a complete assignment shows that. */
  #leftTopics(): string[] {
    const { members, stableSinceMs, type } = this.#membership
    const read = new Set(members.flatMap(each => each.topics))
    if (read.size === 0 || (type !== 'classic' && stableSinceMs === null)) return []
    return [...(this.#watch.parts.state.offsets.get(this.groupId)?.keys() ?? [])].filter(each => !read.has(each))
  }

  /** The group commits, but has never done so in this topic. */
  #isSideTopic(topic: string): boolean {
    return this.#committedTopics.size > 0 && !this.#committedTopics.has(topic)
  }

  /** Stream processors subscribe to their changelogs only to restore state, and keep them paused otherwise. */
  #mayBeChangelog(place: Place): boolean {
    const isUnassigned = place.owner === undefined && this.#membership.stableSinceMs !== null
    if (isUnassigned || !this.#isSideTopic(place.topic)) return false
    const fruitless = this.#attempts(place).filter(({ departure }) => departure.atMs > this.#lastCommitMs)
    return fruitless.length < DEPARTURES_MAX && !fruitless.some(({ departure }) => departure.hasGivenUp)
  }

  #formerTopics(): string[] {
    const { state, evidence } = this.#watch.parts
    const attempted = [...evidence.attempts.of(this.groupId).values()].map(each => each.topic)
    return [...(state.offsets.get(this.groupId)?.keys() ?? []), ...attempted]
  }

  #isRecent({ atMs, backAtMs, limitMs }: Departure): boolean {
    return this.#nowMs - (backAtMs ?? atMs) < DEPARTURE_KEPT_MS + limitMs
  }

  /** A group whose last member fell silent stays as it is, so that departure does not grow old. */
  #attempts({ key, committed, topic }: Place): readonly { departure: Departure; end: Offset | null }[] {
    const attempts = this.#watch.parts.evidence.attempts.of(this.groupId).get(key)
    if (attempts?.committed !== committed) return []
    const isAbandoned = this.#membership.members.length === 0
    const recent = attempts.departures.filter(
      ({ departure: each }) => this.#isRecent(each) || (isAbandoned && each.limitMs > 0)
    )
    if (!this.#isSideTopic(topic) || recent.length >= DEPARTURES_MAX) return recent
    // The topic may be paused, so a few orderly restarts of a group that advances elsewhere are no failures.
    return recent.filter(({ departure: each }) => each.limitMs > 0 || each.atMs >= this.#lastCommitMs)
  }

  /**
   * Without a commit, only the client knows whether it began at the start or at the end. In doubt the end is assumed,
   * so that a new group on an old topic has no lag, unless nobody reads the partition or a handler has been at work.
   */
  #positionIn(place: Place, { start, end }: Bounds): Offset {
    const { evidence } = this.#watch.parts
    const { members, stableSinceMs, type } = this.#membership
    const { committed, key, owner, topic } = place
    if (committed >= 0) return committed
    if (place.storedStart !== null) return Math.max(start, place.storedStart)
    if (committed === EARLIEST) return start
    const beginning = evidence.beginnings.of(this.groupId).get(key)
    const departures = this.#attempts(place).map(each => each.departure)
    const hasCommits = this.#committedTopics.has(topic)
    const wasBusy = departures.some(each => each.backAtMs !== null || each.hasGivenUp)
    if (wasBusy && !beginning?.isExact && (beginning?.offset ?? end) >= end && !hasCommits) return start
    if (beginning !== undefined) {
      // A reader that has never committed and has left, such as a console consumer, is not behind.
      const isOneStop = departures.length <= (departures[0]?.groupSize ?? 0)
      const hasLeft = members.length === 0 && isOneStop && departures.every(each => each.limitMs === 0)
      return hasLeft && !hasCommits ? end : Math.max(start, beginning.offset)
    }
    if (owner) evidence.beginnings.set(this.groupId, key, { offset: end, isExact: false })
    return !owner && stableSinceMs !== null && type === 'classic' ? start : end
  }

  #sight(place: Place, bounds: Bounds): Sighting {
    const { sightings, examined } = this.#watch.parts.evidence
    const position = this.#positionIn(place, bounds)
    const last = sightings.of(this.groupId).get(place.key)
    const known = last?.position === position && last.emptyUntil <= bounds.end ? last : undefined
    const ownerId = place.owner?.id
    const { start } = bounds
    const wasWaiting =
      known !== undefined && (known.next !== null || (known.emptyUntil === position && known.start <= position))
    // The members of a classic group do not read while it rebalances.
    const isPaused = this.#membership.type === 'classic' && this.#membership.stableSinceMs === null
    if (wasWaiting && !isPaused && known.ownerId === ownerId) return { ...known, start }
    const examinedAtMs = examined.of(this.groupId).get('') ?? 0
    return {
      position,
      ownerId,
      notBeforeMs: Math.max(examinedAtMs, place.committedAtMs, this.#membership.stableSinceMs ?? this.#nowMs),
      seenAtMs: this.#nowMs,
      records: bounds.end - position,
      start,
      emptyUntil: known?.emptyUntil ?? Math.max(position, place.emptyUntil <= bounds.end ? place.emptyUntil : 0),
      next: known?.next ?? null
    }
  }

  #factsOf({ place, bounds, sighting }: Seen): PartitionFacts {
    const { topic, partition, owner, committed, committedAtMs } = place
    const { next, notBeforeMs, seenAtMs, records } = sighting
    const loss = this.#lossIn(place, bounds, sighting)
    const knowsStart =
      place.storedStart !== null ||
      this.#watch.parts.evidence.beginnings.of(this.groupId).get(place.key)?.isExact === true
    const reported = owner && this.#watch.parts.evidence.failures.of(this.groupId).get(owner.id)
    const failure = reported?.find(each => each.topic === topic && each.partition === partition)
    const facts = {
      topic,
      partition,
      ...bounds,
      isCommitted: committed >= 0,
      knowsStart,
      committedAtMs,
      owner,
      loss,
      failure
    }
    const offset = Math.max(next?.offset ?? Infinity, bounds.start)
    if (next === null || offset >= bounds.end) return { ...facts, waiting: null, departures: [] }
    // Producers choose timestamps, so one counts only within the time in which the record can have arrived.
    const sinceMs = Math.max(notBeforeMs, Math.min(next.timestamp, seenAtMs))
    const departures = this.#attempts(place)
      .filter(({ departure, end }) => (end === null ? next.timestamp <= departure.atMs : next.offset < end))
      .map(each => each.departure)
    return { ...facts, waiting: { offset, sinceMs, records }, departures }
  }

  #lossIn(place: Place, bounds: Bounds, sighting: Sighting): Loss | null {
    const { evidence, state } = this.#watch.parts
    const { topic, partition, key, committed } = place
    // The bounds are newer than `committed`, and Kafka Streams deletes records as soon as it has committed them.
    const isCurrent = state.offset(this.groupId, topic, partition)?.offset === committed
    // A group that commits nothing may have read far beyond its start.
    const from = this.#committedTopics.has(topic) ? (place.storedStart ?? committed) : -1
    if (isCurrent && isOvertaken(from, bounds.start, sighting)) return { from, start: bounds.start, resumedAt: null }
    const noted = evidence.resets.of(this.groupId).get(key)
    if (noted?.start === null && noted.atMs <= this.#nowMs) this.#watch.settle(this.groupId, place, noted, bounds)
    const reset = evidence.resets.of(this.groupId).get(key)
    if (reset === undefined || reset.start === null || this.#nowMs - reset.atMs >= RESET_KEPT_MS) return null
    return { from: reset.from, start: reset.start, resumedAt: reset.resumedAt }
  }
}
