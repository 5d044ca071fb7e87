// Observes what the workers of the queue cannot see: who leads, which records may have left a log, and which brokers know
// of a pause, and which retries were scheduled by a wrong clock. Also counts how often the leaders use their mechanisms
// for large windows.

import type { Window } from '../../../../broker/features/shares/window/window.ts'
import type { Services } from '../../../../broker/handlers/base/services.ts'
import type { Partition } from '../../../../broker/partitions/partition/partition.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { Deletions } from './deleted-jobs.ts'
import type { Removals } from './deliveries.ts'
import type { Job } from './job-order.ts'

/** More than a worker's longest delay, together with the skew of right clocks. */
const AHEAD_MS = 10_000

interface SeenPartition extends Required<Removals>, Deletions {
  leaderEpoch: LeaderEpoch
  leaderId: number
  /** The current leader's. */
  window: Window | null
  /** The records that got a worker's delay while the time on which their leader relied was ahead. */
  readonly mistimed: Set<Offset>
}

export class QueueWatch {
  readonly counts = { switchesToPages: 0, switchesToBatches: 0, parkedJobs: 0, unparkedJobs: 0 }
  readonly #partitions: SeenPartition[] = []
  readonly #segments = new WeakSet<object>()
  readonly #windows = new WeakMap<Window, { readonly hasPages: boolean; readonly parked: number }>()
  readonly #pauses = new Map<number, symbol>()
  readonly #topic: string
  readonly #groupId: string

  constructor(topic: string, groupId: string) {
    this.#topic = topic
    this.#groupId = groupId
  }

  /** Called after each event on the node. */
  look(nodeId: number, { partitions, shares, health }: Services, rightTimeMs: TimestampMs): void {
    for (const each of partitions.all()) if (each.topicPartition.topic === this.#topic) this.#seeReplica(nodeId, each)
    for (const { partition, stored, deadLetters } of shares.partitions.all()) {
      const seen = this.#seen(partition.topicPartition.partition)
      if (seen.leaderId === nodeId) seen.window = stored.window
      seen.expiredEnd = Math.max(seen.expiredEnd, deadLetters.withheldEnd)
      if (stored.window === null) continue
      seen.firstOffset = Math.min(seen.firstOffset, stored.window.startOffset)
      seen.reportedEnd = Math.max(seen.reportedEnd, (stored.window.discards?.offset ?? -1) + 1)
      this.#seeWindow(stored.window)
      if (stored.window.summary.changing > 0 && health.clusterClock.now() > rightTimeMs + AHEAD_MS)
        noteDelays(stored.window, seen.mistimed)
    }
    if (!shares.partitions.settingsOf(this.#groupId).isPaused) this.#pauses.delete(nodeId)
    else if (!this.#pauses.has(nodeId)) this.#pauses.set(nodeId, Symbol('pause'))
  }

  /** Returns the leader epoch if the node is the current leader of the partition, and otherwise null. */
  leaderEpochOf(partition: number, nodeId: number): LeaderEpoch | null {
    const { leaderId, leaderEpoch } = this.#seen(partition)
    return leaderId === nodeId ? leaderEpoch : null
  }

  /** Whether the current leader still waits for the coordinator to store a change of the job. */
  isBeingStored({ partition, offset }: Job): boolean {
    const range = this.#seen(partition).window?.ranges.find(
      summary => summary.changing > 0,
      ({ first, last, status }) => status.kind === 'changing' && first <= offset && offset <= last
    )
    return range !== undefined
  }

  /**
   * The retries that still wait for a time from a wrong clock, as the manual allows. Of three brokers, one is down and one
   * is two hours ahead. No majority outvotes the latter, so it stores a delay of 300 ms as a time in two hours, and the next
   * leader obeys that time.
   */
  mistimedRetries(rightTimeMs: TimestampMs): { leaderId: number; partition: number; offset: Offset }[] {
    return this.#partitions.flatMap(({ leaderId, window, mistimed }, partition) => {
      const isFarAhead = (offset: Offset): boolean => {
        const range = window?.ranges.from(offset)
        if (range === undefined || range.first > offset) return false
        return range.status.kind === 'delayed' && range.status.notBeforeMs > rightTimeMs + AHEAD_MS
      }
      return [...mistimed].filter(isFarAhead).map(offset => ({ leaderId, partition, offset }))
    })
  }

  /** Identifies the pause that the node is in, if any. */
  pauseOf(nodeId: number): symbol | undefined {
    return this.#pauses.get(nodeId)
  }

  removalsOf(partition: number): Removals & Deletions {
    return this.#seen(partition)
  }

  /** Notes that the records below `end` may be deleted without dead letters. */
  excuse(partition: number, end: Offset): void {
    const seen = this.#seen(partition)
    seen.forcedEnd = Math.max(seen.forcedEnd, end)
  }

  #seen(partition: number): SeenPartition {
    this.#partitions[partition] ??= {
      leaderEpoch: -1,
      leaderId: -1,
      window: null,
      mistimed: new Set(),
      deletedEnd: 0,
      compactedEnd: 0,
      expiredEnd: 0,
      forcedEnd: 0,
      reportedEnd: 0,
      firstOffset: Infinity
    }
    return this.#partitions[partition]
  }

  #seeReplica(leaderId: number, { topicPartition, isLeader, leaderEpoch, log }: Partition): void {
    const seen = this.#seen(topicPartition.partition)
    if (isLeader && leaderEpoch > seen.leaderEpoch) Object.assign(seen, { leaderEpoch, leaderId, window: null })
    if (log.logStartOffset > seen.deletedEnd && log.state.options.diskSpace.wasLow)
      this.excuse(topicPartition.partition, log.logStartOffset)
    seen.deletedEnd = Math.max(seen.deletedEnd, log.logStartOffset)
    if (log.config.compacts) seen.compactedEnd = Math.max(seen.compactedEnd, this.#rewrittenEnd(log))
  }

  /** A segment that was never seen as the active one may have been written by the cleaner. */
  #rewrittenEnd(log: Partition['log']): Offset {
    let end = 0
    let followsNew = false
    for (const segment of log.state.segments) {
      if (followsNew) end = segment.baseOffset
      followsNew = !this.#segments.has(segment)
      if (followsNew) this.#segments.add(segment)
    }
    return end
  }

  #seeWindow(window: Window): void {
    const now = { hasPages: window.pages.areStored, parked: window.order?.parked.records ?? 0 }
    const before = this.#windows.get(window) ?? now
    this.#windows.set(window, now)
    if (now.hasPages !== before.hasPages) this.counts[now.hasPages ? 'switchesToPages' : 'switchesToBatches']++
    this.counts[now.parked > before.parked ? 'parkedJobs' : 'unparkedJobs'] += Math.abs(now.parked - before.parked)
  }
}

/** The group's own backoff is left out, because the next leader limits it to the group's maximum. */
function noteDelays(window: Window, offsets: Set<Offset>): void {
  window.visit(
    summary => summary.changing > 0,
    ({ first, last, status }) => {
      if (status.kind !== 'changing' || status.to?.kind !== 'delayed' || status.to.cause !== 'worker') return
      for (let offset = first; offset <= last; offset++) offsets.add(offset)
    }
  )
}
