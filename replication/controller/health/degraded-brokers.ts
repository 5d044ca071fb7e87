// Which brokers are degraded, and when each returns. The state is not stored: brokers repeat it to a new controller.
// Invariant: no broker becomes degraded unless fewer than half of the live brokers, or only one, are degraded afterwards.
import assert from 'node:assert/strict'
import type { Degradation } from '../../../protocol/health.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { degradedMax, type Found } from './causes.ts'

/** How long a broker has to be well before it returns. The time doubles whenever it is degraded again. */
const FIRST_WAIT_MS = 5000
const LONGEST_WAIT_MS = 120_000
/** After this time in service, a broker's earlier failures do not count. */
const FORGET_MS = 600_000
/** Longer than the time limit of a ping. */
const ENDING_MS = 5000

export interface Judgement {
  readonly nowMs: number
  /** The epochs of all registered brokers. */
  readonly epochs: ReadonlyMap<BrokerId, number>
  /** The brokers that were judged, and whether each sends its heartbeats in time. */
  readonly live: ReadonlyMap<BrokerId, boolean>
  readonly found: ReadonlyMap<BrokerId, Found>
  /** False if the operator has set how long a follower may lag. */
  readonly mayShrinkIsr: boolean
}

export interface Change {
  readonly kind: 'degraded' | 'returned'
  readonly degradation: Degradation
}

interface Entry extends Omit<Degradation, 'returnsInMs'> {
  /** When the cause was last found. */
  readonly foundMs: number
  /** Null while the broker is not known to be well. */
  readonly wellSinceMs: number | null
}

export class DegradedBrokers {
  readonly #entries = new Map<BrokerId, Entry>()
  /** Brokers that have returned lately. */
  readonly #returned = new Map<BrokerId, { readonly count: number; readonly atMs: number }>()
  /** The brokers that a graceful shutdown is waiting for. */
  awaited: ReadonlySet<BrokerId> = new Set()

  has(brokerId: BrokerId): boolean {
    return this.#entries.has(brokerId)
  }

  /** An awaited broker may join the in-sync sets if it makes progress. */
  leavesIsr(brokerId: BrokerId): boolean {
    const entry = this.#entries.get(brokerId)
    if (!entry?.leavesIsr) return false
    return !this.awaited.has(brokerId) || (entry.wellSinceMs === null && !isOnlySlow(entry.cause))
  }

  peersOf(brokerId: BrokerId): readonly BrokerId[] {
    return this.#entries.get(brokerId)?.peers ?? []
  }

  list(nowMs: number): Degradation[] {
    return [...this.#entries.values()].map(entry => ({
      ...shown(entry, nowMs),
      leavesIsr: this.leavesIsr(entry.brokerId)
    }))
  }

  /** Takes over what an earlier controller has decided. */
  inherit(degradations: readonly Degradation[], nowMs: number): void {
    for (const { returnsInMs, ...rest } of degradations) {
      const wellSinceMs = returnsInMs < 0 ? null : nowMs + Math.min(0, returnsInMs - waitMs(rest.count))
      if (!this.has(rest.brokerId)) this.#entries.set(rest.brokerId, { ...rest, foundMs: nowMs, wellSinceMs })
    }
  }

  judge(judgement: Judgement): Change[] {
    const { nowMs, live } = judgement
    const max = degradedMax(live.size)
    const found = mostUrgent(judgement.found, max)
    const changes: Change[] = []
    const release = (entry: Entry): void => {
      this.#entries.delete(entry.brokerId)
      this.#returned.set(entry.brokerId, { count: entry.count, atMs: nowMs })
      changes.push({ kind: 'returned', degradation: shown(entry, nowMs) })
    }
    for (const [brokerId, { atMs }] of this.#returned) if (nowMs - atMs >= FORGET_MS) this.#returned.delete(brokerId)
    for (const before of this.#entries.values()) {
      const entry = renewed(before, judgement)
      if (entry === null || shown(entry, nowMs).returnsInMs === 0) release(before)
      else this.#entries.set(entry.brokerId, entry)
    }
    const fresh = [...found].filter(([brokerId]) => !this.has(brokerId))
    if (fresh.length === 0 || found.size > max) return changes
    // A broker that only waits for its return, or is only slow, makes room for one that stops its partitions. None makes
    // room for a slow one, which may be slow because of the work that it has taken over.
    const waiting = [...this.#entries.values()].filter(({ brokerId }) => live.has(brokerId) && !found.has(brokerId))
    const hasRoom = waiting.length + found.size <= max
    const admitted = fresh.filter(([, { cause }]) => hasRoom || !isOnlySlow(cause))
    const failingCount = found.size - fresh.length + admitted.length
    if (admitted.length === 0) return changes
    for (const entry of waiting.slice(max - failingCount)) release(entry)
    for (const [brokerId, why] of admitted) {
      const count = (this.#returned.get(brokerId)?.count ?? 0) + 1
      const entry = failing({ brokerId, brokerEpoch: judgement.epochs.get(brokerId) ?? -1, count }, why, judgement)
      this.#entries.set(brokerId, entry)
      changes.push({ kind: 'degraded', degradation: shown(entry, nowMs) })
    }
    assert([...live.keys()].filter(id => this.has(id)).length <= max, 'most brokers are never degraded')
    return changes
  }
}

function isOnlySlow(cause: string): boolean {
  return cause === 'slow' || cause === 'disk-slow'
}

/** If there are too many, a broker that stops its partitions goes before those that only slow them. */
function mostUrgent(found: Judgement['found'], max: number): Judgement['found'] {
  const stopping = [...found].filter(([, { cause }]) => !isOnlySlow(cause))
  return found.size > max && stopping.length > 0 ? new Map(stopping) : found
}

/** Returns null if the broker has restarted or is removed. A restart is how an operator mends most causes. */
function renewed(entry: Entry, judgement: Judgement): Entry | null {
  const { brokerId } = entry
  if (judgement.epochs.get(brokerId) !== entry.brokerEpoch) return null
  const why = judgement.found.get(brokerId)
  // When a cut ends, the broker's own pings may succeed a moment before those of the others.
  const isEnding = why?.cause === 'unreachable' && judgement.nowMs - entry.foundMs < ENDING_MS
  if (isEnding && entry.cause !== why.cause) return { ...entry, wellSinceMs: null }
  if (why !== undefined) return failing(entry, why, judgement)
  const isHeard = judgement.live.get(brokerId) === true
  return { ...entry, wellSinceMs: isHeard ? (entry.wellSinceMs ?? judgement.nowMs) : null }
}

/** A broker that reaches all others can still follow them, and is one more copy. */
function failing(
  { brokerId, brokerEpoch, count }: Pick<Entry, 'brokerId' | 'brokerEpoch' | 'count'>,
  { cause, peers }: Found,
  { mayShrinkIsr, nowMs }: Judgement
): Entry {
  const leavesIsr = mayShrinkIsr && cause !== 'unreachable'
  return { brokerId, brokerEpoch, count, cause, peers, leavesIsr, foundMs: nowMs, wellSinceMs: null }
}

function waitMs(count: number): number {
  return Math.min(LONGEST_WAIT_MS, FIRST_WAIT_MS * 2 ** Math.max(0, count - 1))
}

function shown({ wellSinceMs, foundMs: _, ...rest }: Entry, nowMs: number): Degradation {
  const leftMs = wellSinceMs === null ? -1 : Math.max(0, Math.ceil(wellSinceMs + waitMs(rest.count) - nowMs))
  return { ...rest, returnsInMs: leftMs }
}
